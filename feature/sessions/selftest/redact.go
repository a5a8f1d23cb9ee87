package selftest

import (
	"net/netip"
	"regexp"
	"strings"
)

// redactAddresses puts text on one line, and masks IP addresses, hosts with a port, and URLs. URLs
// may contain a password.
func redactAddresses(text string) string {
	const mask = "ADDRESS"
	text = strings.Join(strings.Fields(text), " ")
	text = regexp.MustCompile(`\w+://\S+|[\w-]+(\.[\w-]+)+:\d+|\b\d{1,3}(\.\d{1,3}){3}\b`).ReplaceAllString(text, mask)
	// Mask IPv6 addresses. The pattern also matches other text, such as times, so parse each match.
	return regexp.MustCompile(`[[:xdigit:]]*:[[:xdigit:]:]*([[:xdigit:]]|::)`).ReplaceAllStringFunc(text, func(word string) string {
		if _, err := netip.ParseAddr(word); err != nil {
			return word
		}
		return mask
	})
}
