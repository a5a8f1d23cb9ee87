package session

import (
	"bytes"
	"crypto/ed25519"
	"runtime"
	"slices"
	"strings"

	"warren/mesh/identity"
	"warren/mesh/identity/osuser"
)

// Any in a grant's verbs means every verb; in its users every user but those below.
const Any = "*"

// These users must be named in a grant: see package osuser.
const (
	Root           = osuser.Root
	LocalService   = osuser.LocalService
	NetworkService = osuser.NetworkService
)

// sameUser ignores case on Windows, where both spellings are one account. The users
// above have one spelling.
func sameUser(granted, asked string) bool {
	return granted == asked ||
		runtime.GOOS == "windows" && osuser.CoveredByAny(granted) && osuser.CoveredByAny(asked) && SameWindowsName(granted, asked)
}

// SameWindowsName ignores case. Simple folding alone would also take the Kelvin sign
// for a K and a long s for an s, which Windows tells apart.
func SameWindowsName(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

// Plan is what this device accepts, from the signed policy it holds itself.
// The zero Plan accepts nothing.
type Plan struct {
	Mesh        identity.MeshID
	Self        identity.NodeID
	Technicians []Technician
	Grants      []Grant
	// Hosts are those of this device's site, if it is a gateway.
	Hosts []Host
}

// Technician is a person whose key is in the trust log, valid now and not
// revoked.
type Technician struct {
	Key  ed25519.PublicKey
	Name string
	// Node is the machine the technician works from.
	Node identity.NodeID
}

// Grant lets a technician do verbs as users on this device.
type Grant struct {
	Technician ed25519.PublicKey
	Verbs      []string
	Users      []string
	// Host makes it a grant on an adopted host behind this device, and on nothing else.
	Host string
	Rights
}

// Rights are how a verb may be done.
type Rights struct {
	// Consent: the person at the device is asked first, each time.
	Consent bool
	// ClipboardIn is from the technician to the device, ClipboardOut back.
	ClipboardIn, ClipboardOut bool
	// Ports are those that a forward may connect to or listen on.
	Ports Ports
	// Record is no right but a duty: the strictest grant that matches counts.
	Record Record
}

// Within reports whether r allows nothing that o does not. It ignores Record.
func (r Rights) Within(o Rights) bool {
	return (r.Consent || !o.Consent) && (!r.ClipboardIn || o.ClipboardIn) && (!r.ClipboardOut || o.ClipboardOut) &&
		r.Ports.Within(o.Ports)
}

// Technician finds the technician of a key.
func (p Plan) Technician(key []byte) (Technician, bool) {
	for _, t := range p.Technicians {
		if len(key) == ed25519.PublicKeySize && bytes.Equal(t.Key, key) {
			return t, true
		}
	}
	return Technician{}, false
}

// Authorise tells whether the technician with key may do verb as osUser on an
// adopted host, or on this device if host is empty, and how: grants add up, so
// nobody is asked where one of them asks nobody. A no is a *Refusal. It reads
// nothing but the Plan.
func (p Plan) Authorise(key []byte, host, verb, osUser string) (Rights, error) {
	if _, known := p.Technician(key); !known {
		return Rights{}, &Refusal{Cause: CauseTechnician, Host: host, Verb: verb, User: osUser}
	}
	if _, known := p.Host(host); host != "" && !known {
		return Rights{}, &Refusal{Cause: CauseNoHost, Host: host, Verb: verb, User: osUser}
	}
	cause := CauseTechnician
	granted := false
	sum := Rights{Consent: true}
	for _, g := range p.Grants {
		if g.Host != host || !bytes.Equal(g.Technician, key) {
			continue
		}
		if host != "" && verb == Wake && len(g.Verbs) > 0 {
			return Rights{}, nil
		}
		cause = max(cause, CauseVerb)
		if !slices.Contains(g.Verbs, verb) && !slices.Contains(g.Verbs, Any) {
			continue
		}
		cause = max(cause, CauseUser)
		if slices.ContainsFunc(g.Users, func(u string) bool { return sameUser(u, osUser) }) || osuser.CoveredByAny(osUser) && slices.Contains(g.Users, Any) {
			granted = true
			sum.Consent = sum.Consent && g.Consent
			sum.ClipboardIn = sum.ClipboardIn || g.ClipboardIn
			sum.ClipboardOut = sum.ClipboardOut || g.ClipboardOut
			sum.Record = max(sum.Record, g.Record)
			sum.Ports = append(sum.Ports, g.Ports...)
		}
	}
	if granted {
		return sum, nil
	}
	return Rights{}, &Refusal{Cause: cause, Host: host, Verb: verb, User: osUser}
}
