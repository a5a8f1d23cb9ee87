package trust

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// UnvouchedSigner returns the signer of the newest change if they are revoked and no admin has
// vouched for it. A machine that lacks that change does not accept it; see Amend.
func (l *Log) UnvouchedSigner() (Technician, bool) {
	last, ok := l.changes.list.get(sequenceKey(l.Changed() - 1))
	if !ok || l.vouchedChanges.has(last.hash[:]) {
		return Technician{}, false
	}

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
