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

// ParseURL parses an HTTP or HTTPS URL and checks that its host may be dialled. Its errors quote no
// part of the URL.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("expected a URL that starts with https:// or http://")
	}

	// An empty port is an error. It results from "host:$PORT" if the variable is not set.
	if u.Port() != "" || strings.HasSuffix(u.Host, ":") {
		if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
			return nil, errors.New("the URL needs a port from 1 to 65535 after the colon")
		}
	}

	return u, CheckHost(u.Hostname())
}

// ErrMetadata is the error for an address that CheckHost refuses.
var ErrMetadata = errors.New("link-local and cloud metadata addresses are refused")

// CheckHost returns ErrMetadata if host is a link-local address or the address of a cloud's
// metadata service. It does not resolve names, so every name passes.
func CheckHost(host string) error {
	// A name gives the zero address, which passes both checks. The four listed addresses are those
	// of metadata services that are not link-local.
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

// Control is a Control function for a net.Dialer. It applies CheckHost to the address to which a
// name has resolved.
func Control(_, address string, _ syscall.RawConn) error {
	host, _, _ := net.SplitHostPort(address)
	return CheckHost(host)
}
