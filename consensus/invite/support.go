package invite

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// MaxServices bounds the services of one invite.
const MaxServices = 16

// supportWords returns the names of the support levels, in the order of warrenv1.Support. The level
// limits what technicians may do on a privately owned machine.
func supportWords() []string { return []string{"", "inventory", "screen", "services"} }

// SupportWord returns "inventory", "screen" or "services", or "" for no level or an unknown one.
func SupportWord(level warrenv1.Support) string {
	if words := supportWords(); level >= 0 && int(level) < len(words) {
		return words[level]
	}
	return ""
}

// ParseSupport is the reverse of SupportWord.
func ParseSupport(word string) (level warrenv1.Support, ok bool) {
	at := slices.Index(supportWords(), word)
	return warrenv1.Support(max(at, 0)), at >= 0
}

// ParseService reads "NAME:PORT": a name in the mesh and a TCP port.
func ParseService(text string) (name string, port uint16, ok bool) {
	name, digits, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(digits, 10, 16)
	validPort := err == nil && n != 0 && digits[0] != '0'
	return name, uint16(n), validPort && identity.ValidName(name)
}

// checkSupport allows a support level only for a privately owned machine, and a list of services
// only at the level "services".
func checkSupport(inv Invite) error {
	switch {
	case inv.Support != warrenv1.Support_SUPPORT_UNSPECIFIED && (SupportWord(inv.Support) == "" || inv.Ownership != warrenv1.Ownership_OWNERSHIP_BYOD):
		return fmt.Errorf("%w: level of support %d, for ownership %d", ErrInvalid, inv.Support, inv.Ownership)
	case len(inv.Services) > 0 && inv.Support != warrenv1.Support_SUPPORT_SERVICES:
		return fmt.Errorf("%w: services without their level of support", ErrInvalid)
	case len(inv.Services) > MaxServices:
		return fmt.Errorf("%w: %d services, want at most %d", ErrInvalid, len(inv.Services), MaxServices)
	}

	for i, service := range inv.Services {
		if _, _, ok := ParseService(service); !ok || slices.Contains(inv.Services[:i], service) {
			return fmt.Errorf("%w: service %.80q", ErrInvalid, service)
		}
	}
	return nil
}
