package outbound

import (
	"net"
	"net/http"
	"time"

	"warren/internal/destination"
)

// Client returns an HTTP client that gives up on a request after timeout. It keeps idle connections
// for idleTimeout, or keeps none if that is zero. It follows no redirects, because a redirect would
// turn a POST into a GET that seems to succeed.
func Client(timeout, idleTimeout time.Duration) *http.Client {
	dialer := &net.Dialer{Timeout: 10 * time.Second, Control: destination.Control}
	return &http.Client{
		Timeout: timeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, IdleConnTimeout: idleTimeout, DisableKeepAlives: idleTimeout == 0,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
