package session

import (
	"bytes"
	"crypto/ed25519"
	"net/netip"
	"runtime"
	"slices"
	"strings"

	"warren/mesh/identity"
	"warren/mesh/identity/osuser"
)

// This file decides whether a device lets a technician open a session. A request names a verb,
// which is the kind of session ("shell", "files"), and the OS user to run as. Its target is this
// device or, if the device is a site's gateway, an adopted host: a machine in the gateway's LAN
// that technicians reach through the gateway.

// Any is the wildcard of grants. Among verbs it matches every verb. Among users it matches every
// user except Root, LocalService and NetworkService.
const Any = "*"

// Rescue is the verb by which a device passes a technician's tunnel on to a machine in its LAN.
// Policies do not name this verb: a grant for a shell allows it.
const Rescue = "rescue"

// These users must be named in a grant: see package osuser.
const (
	Root           = osuser.Root
	LocalService   = osuser.LocalService
	NetworkService = osuser.NetworkService
)

// sameUser reports whether two names mean the same OS user. It ignores case on Windows, except for
// the users that a grant must name, which have only one spelling.
func sameUser(granted, requested string) bool {
	if granted == requested {
		return true
	}
	if runtime.GOOS != "windows" {
		return false
	}
	return osuser.CoveredByAny(granted) && osuser.CoveredByAny(requested) && SameWindowsName(granted, requested)
}

// SameWindowsName reports whether a and b are equal apart from case. It also compares the lengths,
// because simple folding would match the Kelvin sign with K and a long s with s, which Windows
// tells apart.
func SameWindowsName(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

// Plan says which sessions this device accepts. It comes from the device's own copy of the signed
// policy. The zero Plan accepts nothing.
type Plan struct {
	Mesh        identity.MeshID
	Self        identity.NodeID
	Technicians []Technician
	Grants      []Grant
	// Hosts lists the adopted hosts of this device's site, if the device is a gateway.
	Hosts []Host
}

// Technician is a person who may sign requests for sessions: their key is in the mesh's signed
// trust log, is valid now and is not revoked.
type Technician struct {
	Key  ed25519.PublicKey
	Name string
	// Node is the machine the technician works from.
	Node identity.NodeID
	// Address is that machine's address in the mesh, by IPv4 if it has one.
	Address netip.Addr
}

// Grant lets a technician use the listed verbs as the listed OS users on this device.
type Grant struct {
	Technician ed25519.PublicKey
	Verbs      []string
	Users      []string
	// Withheld has verbs that the grant would give if it named this device, which holds the key of
	// another. They allow no session, but Record holds for them.
	Withheld []string
	// Host, if set, makes the grant apply only to that adopted host behind this device.
	Host string
	Rights
}

// Monitors reports whether the grant lets its technician see what goes on at the device or host. Any
// verb but ping does, also a withheld one.
func (g Grant) Monitors() bool {
	return len(g.Withheld) > 0 || slices.ContainsFunc(g.Verbs, func(v string) bool { return v != "ping" })
}

// coversUser reports whether the grant lists osUser, by name or by the wildcard.
func (g Grant) coversUser(osUser string) bool {
	if slices.ContainsFunc(g.Users, func(u string) bool { return sameUser(u, osUser) }) {
		return true
	}
	return osuser.CoveredByAny(osUser) && slices.Contains(g.Users, Any)
}

// Rights are the terms on which a verb may be used.
type Rights struct {
	// Consent means that the person at the device is asked first, each time.
	Consent bool
	// NoticeOptional lets a screen be shown while the person at it sees no notice.
	NoticeOptional bool
	// ClipboardIn allows copying from the technician to the device, and ClipboardOut the reverse.
	ClipboardIn, ClipboardOut bool
	// Ports are the ports that a forward may connect to or listen on.
	Ports Ports
	// Record says whether the session is recorded. It is an obligation rather than a right, so the
	// strictest matching grant counts.
	Record Record
	// Block allows blocking the keyboard and mouse at the device.
	Block bool
}

// Within reports whether r allows nothing that o does not. It ignores Record.
func (r Rights) Within(o Rights) bool {
	consentOK := r.Consent || !o.Consent
	clipboardInOK := !r.ClipboardIn || o.ClipboardIn
	clipboardOutOK := !r.ClipboardOut || o.ClipboardOut
	clipboardOK := clipboardInOK && clipboardOutOK
	blockOK := !r.Block || o.Block
	noticeOK := !r.NoticeOptional || o.NoticeOptional
	return consentOK && noticeOK && clipboardOK && blockOK && r.Ports.Within(o.Ports)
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

// Authorise returns the rights with which the technician with key may use verb as osUser on an
// adopted host, or on this device if host is empty. Grants add up, so consent is needed only if
// every matching grant needs it. A denial is a *Refusal. Authorise reads nothing but the Plan.
func (p Plan) Authorise(key []byte, host, verb, osUser string) (Rights, error) {
	if _, known := p.Technician(key); !known {
		return Rights{}, &Refusal{Cause: CauseTechnician, Host: host, Verb: verb, User: osUser}
	}
	if _, known := p.Host(host); host != "" && !known {
		return Rights{}, &Refusal{Cause: CauseNoHost, Host: host, Verb: verb, User: osUser}
	}

	// The causes rise from technician over verb to user, so a refusal names what the closest grant
	// lacks.
	cause := CauseTechnician
	granted := false
	isWithheld := false
	combined := Rights{Consent: true}
	for _, g := range p.Grants {
		if g.Host != host || !bytes.Equal(g.Technician, key) {
			continue
		}
		if host != "" && verb == Wake && len(g.Verbs) > 0 {
			return Rights{}, nil // any grant on a host allows Wake-on-LAN
		}
		if host == "" && verb == Rescue && slices.Contains(g.Verbs, "shell") {
			return Rights{}, nil
		}

		if slices.Contains(g.Withheld, verb) {
			isWithheld = true
			if g.coversUser(osUser) {
				combined.Record = max(combined.Record, g.Record)
			}
		}

		cause = max(cause, CauseVerb)
		if !slices.Contains(g.Verbs, verb) && !slices.Contains(g.Verbs, Any) {
			continue
		}

		cause = max(cause, CauseUser)
		if g.coversUser(osUser) {
			granted = true
			combined.Consent = combined.Consent && g.Consent
			combined.NoticeOptional = combined.NoticeOptional || g.NoticeOptional
			combined.ClipboardIn = combined.ClipboardIn || g.ClipboardIn
			combined.ClipboardOut = combined.ClipboardOut || g.ClipboardOut
			combined.Block = combined.Block || g.Block
			combined.Record = max(combined.Record, g.Record)
			combined.Ports = append(combined.Ports, g.Ports...)
		}
	}

	if granted {
		return combined, nil
	}
	if isWithheld && cause != CauseUser {
		cause = CauseHoldsKeys
	}
	return Rights{}, &Refusal{Cause: cause, Host: host, Verb: verb, User: osUser}
}
