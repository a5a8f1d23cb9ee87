package identity

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxName is the longest name of a mesh, machine, technician or tag: one DNS
// label (RFC 1035, 2.3.4).
const MaxName = 63

// ValidName reports whether s may name a mesh, a machine, a technician or a
// tag: 1 to 63 of a-z, 0-9 and '-', with no '-' at either end.
func ValidName(s string) bool {
	if len(s) == 0 || len(s) > MaxName {
		return false
	}
	if s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}

	for _, c := range []byte(s) {
		isLower := 'a' <= c && c <= 'z'
		isDigit := '0' <= c && c <= '9'
		if !isLower && !isDigit && c != '-' {
			return false
		}
	}
	return true
}

// ValidText reports whether s is at most max bytes of printable Unicode and
// plain spaces, so that it can neither move a terminal's cursor nor reverse the direction of text.
func ValidText(s string, max int) bool {
	return len(s) <= max && !strings.ContainsFunc(s, func(r rune) bool {
		return r == utf8.RuneError || !unicode.IsPrint(r)
	})
}

// maxHostPort is the length of the longest DNS name with a colon and a port.
const maxHostPort = 253 + 6

// isHostName reports whether s has only letters, digits, dashes and dots. None of these has a
// special meaning in a shell into which a link is pasted.
func isHostName(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		isDigit := '0' <= r && r <= '9'
		isAlphanumeric := isLower || isUpper || isDigit
		return !isAlphanumeric && r != '-' && r != '.'
	})
}

// ValidHostPort reports whether s is "host:port": an IP address or a DNS name,
// and a port number other than 0.
func ValidHostPort(s string) bool {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || len(s) > maxHostPort {
		return false
	}
	if _, err := netip.ParseAddr(host); err != nil && !isHostName(host) {
		return false
	}

	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n != 0
}
