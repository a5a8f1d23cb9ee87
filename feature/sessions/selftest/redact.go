package selftest

import (
	"net/netip"
	"regexp"
	"strings"
)

// withoutAddresses puts text on one line, and replaces IP addresses, hosts with a port, and URLs,
// which may hold a password.
func withoutAddresses(text string) string {
	const mask = "ADDRESS"
	text = strings.Join(strings.Fields(text), " ")
	text = regexp.MustCompile(`\w+://\S+|[\w-]+(\.[\w-]+)+:\d+|\b\d{1,3}(\.\d{1,3}){3}\b`).ReplaceAllString(text, mask)
	return regexp.MustCompile(`[[:xdigit:]]*:[[:xdigit:]:]*([[:xdigit:]]|::)`).ReplaceAllStringFunc(text, func(word string) string {
		if _, err := netip.ParseAddr(word); err != nil {
			return word
		}
		return mask
	})
}
