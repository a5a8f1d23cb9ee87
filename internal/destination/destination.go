package destination

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
)

// ParseURL reads a URL that may be dialled. Its errors quote no part of it.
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

// ErrMetadata refuses an address.
var ErrMetadata = errors.New("link-local and cloud metadata addresses are refused")

// CheckHost refuses the addresses at which clouds hand out a machine's credentials.
// It resolves no name.
func CheckHost(host string) error {
	ip, _ := netip.ParseAddr(host)
	switch ip = ip.Unmap().WithZone(""); ip.String() {
	case "fd00:ec2::254", "fd20:ce::254", "100.100.100.200", "168.63.129.16":
		return ErrMetadata
	}
	if ip.IsLinkLocalUnicast() {
		return ErrMetadata
	}
	return nil
}

// Control is for a net.Dialer, and refuses what a name has resolved to.
func Control(_, address string, _ syscall.RawConn) error {
	host, _, _ := net.SplitHostPort(address)
	return CheckHost(host)
}
