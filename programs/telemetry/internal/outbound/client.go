package outbound

import (
	"net"
	"net/http"
	"time"

	"warren/internal/destination"
)

// Client gives up on a request after timeout, and keeps a connection for idle; with
// zero it keeps none. A redirect would turn a POST into a GET that seems to succeed.
func Client(timeout, idle time.Duration) *http.Client {
	dialer := &net.Dialer{Timeout: 10 * time.Second, Control: destination.Control}
	return &http.Client{
		Timeout: timeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, IdleConnTimeout: idle, DisableKeepAlives: idle == 0,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
