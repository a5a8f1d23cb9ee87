package outbound

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Client gives up on a request after timeout, and keeps a connection for idle; with
// zero it keeps none. A redirect would turn a POST into a GET that seems to succeed.
func Client(timeout, idle time.Duration) *http.Client {
	dialer := &net.Dialer{Timeout: 10 * time.Second, Control: checkResolved}
	return &http.Client{
		Timeout: timeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, IdleConnTimeout: idle, DisableKeepAlives: idle == 0,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// ParseURL reads a URL that a Client may be given. Its errors quote no part of it.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("expected a URL that starts with https:// or http://")
	}
	// An empty port is what "host:$UNSET" leaves.
	if u.Port() != "" || strings.HasSuffix(u.Host, ":") {
		if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
			return nil, errors.New("the URL needs a port from 1 to 65535 after the colon")
		}
	}
	return u, CheckHost(u.Hostname())
}

var errMetadataAddress = errors.New("link-local and cloud metadata addresses are refused")

// CheckHost refuses the addresses at which clouds hand out a machine's credentials.
// It resolves no name.
func CheckHost(host string) error {
	ip, _ := netip.ParseAddr(host)
	switch ip = ip.Unmap().WithZone(""); ip.String() {
	case "fd00:ec2::254", "fd20:ce::254", "100.100.100.200", "168.63.129.16":
		return errMetadataAddress
	}
	if ip.IsLinkLocalUnicast() {
		return errMetadataAddress
	}
	return nil
}

func checkResolved(_, address string, _ syscall.RawConn) error {
	host, _, _ := net.SplitHostPort(address)
	return CheckHost(host)
}
