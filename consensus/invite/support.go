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

// Service is a TCP port that a private machine may reach.
type Service struct {
	// Name is a name in the mesh. Several sites can each have a host of that name.
	Name string
	// Site is the label of the one site whose host is meant, or empty for all that has the name.
	Site string
	Port uint16
}

// ParseService reads "NAME:PORT" or "HOST.SITE:PORT".
func ParseService(text string) (s Service, ok bool) {
	target, digits, _ := strings.Cut(text, ":")
	name, site, hasSite := strings.Cut(target, ".")
	n, err := strconv.ParseUint(digits, 10, 16)
	validPort := err == nil && n != 0 && digits[0] != '0'
	validSite := !hasSite || identity.ValidName(site)
	return Service{Name: name, Site: site, Port: uint16(n)}, validPort && validSite && identity.ValidName(name)
}

// Target returns "NAME" or "HOST.SITE".
func (s Service) Target() string { return strings.TrimSuffix(s.Name+"."+s.Site, ".") }

// String is the reverse of ParseService.
func (s Service) String() string { return fmt.Sprintf("%s:%d", s.Target(), s.Port) }

// Label returns the target as one word, such as "printer-at-paris".
func (s Service) Label() string { return strings.Replace(s.Target(), ".", "-at-", 1) }

// Tag returns the tag of the machines that may reach the service.
func (s Service) Tag() string { return fmt.Sprintf("to-%s-%d", s.Label(), s.Port) }

// AddTo puts the service into an invite. The signed list of services has no sites, so the site is
// only in the tag, from which ServiceNames reads it.
func (s Service) AddTo(m *warrenv1.Invite) {
	if listed := (Service{Name: s.Name, Port: s.Port}).String(); !slices.Contains(m.GetServices(), listed) {
		m.Services = append(m.Services, listed)
	}
	if !slices.Contains(m.GetTags(), s.Tag()) {
		m.Tags = append(m.Tags, s.Tag())
	}
}

// ServiceNames returns the invite's services as the inviter named them, with their sites.
func (i Invite) ServiceNames() (out []string) {
	for _, text := range i.Services {
		listed, _ := ParseService(text)
		var inSites []string
		for _, tag := range i.Tags {
			s := listed
			s.Site = strings.TrimSuffix(strings.TrimPrefix(tag, "to-"+s.Name+"-at-"), fmt.Sprintf("-%d", s.Port))
			if s.Tag() == tag {
				inSites = append(inSites, s.String())
			}
		}

		if inSites == nil || slices.Contains(i.Tags, listed.Tag()) {
			out = append(out, text)
		}
		out = append(out, inSites...)
	}
	return out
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
		if s, ok := ParseService(service); !ok || s.Site != "" || slices.Contains(inv.Services[:i], service) {
			return fmt.Errorf("%w: service %.80q", ErrInvalid, service)
		}
	}
	return nil
}
