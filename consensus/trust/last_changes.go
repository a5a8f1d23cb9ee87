package trust

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A change is a signed edit of machines or sites. Once its signer is revoked, the change might be
// a backdated forgery, so machines that lack it accept it only if an admin vouches for it, by
// signing a later statement that names its hash. These functions report on such changes.

// UnvouchedSigner returns the signer of the newest change if they are revoked and no admin has
// vouched for it.
func (l *Log) UnvouchedSigner() (Technician, bool) {
	changeCount := l.Changed()
	last, ok := l.changes.list.get(sequenceKey(changeCount - 1))
	if !ok || l.vouchedChanges.has(last.hash[:]) {
		return Technician{}, false
	}

	// Ignore the revocations that only this machine knows of.
	signer, _ := l.withoutKept().Technician(last.statement.GetSignatures()[0].GetKey())
	return signer, signer.Revoked
}

// LastChangedBy returns the names of the machines and sites that a key has changed since the last
// change by anybody else, newest first.
func (l *Log) LastChangedBy(key []byte) (names []string) {
	seen := map[string]bool{}
	add := func(name string) {
		if !seen[name] {
			seen[name] = true
			names = append(names, name)
		}
	}

	for _, s := range slices.Backward(l.Changes(0)) {
		var c warrenv1.Change
		if !bytes.Equal(s.GetSignatures()[0].GetKey(), key) || proto.Unmarshal(s.GetPayload(), &c) != nil {
			break
		}

		for _, member := range c.GetMembers() {
			d, _ := l.Device(identity.NodeID(member.GetNode()))
			add(d.Name)
		}
		for _, site := range c.GetSites() {
			add(site.GetSite())
		}
	}
	return names
}
