package trust

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// The roles of a device record.
const (
	RoleDevice     = "device"
	RoleGateway    = "gateway"
	RoleController = "controller"
	RoleTechnician = "technician"
	RoleRelay      = "rendezvous"
)

// Device is a machine's record. Its slices are shared: not to be changed.
type Device struct {
	ID        identity.NodeID
	Key       ed25519.PublicKey
	Name      string
	Roles     []string
	Tags      []string
	Site      string
	Customer  string
	Ownership warrenv1.Ownership
	Owner     string
	IPv4      netip.Addr
	// Routes of a gateway are the own and the virtual prefix of each route of its site.
	Routes    []netip.Prefix
	NotBefore time.Time
	// NotAfter is zero for a record without end.
	NotAfter time.Time
	// Final says that the record ends at NotAfter to the second, and cannot be renewed.
	Final bool
	// Removed says that a manager has ended the record. It is final then, and has ended by any clock.
	Removed bool
	// Unconfirmed says that a long link has admitted the machine, and nobody has confirmed it.
	Unconfirmed bool
	// Support is the level of a private machine.
	Support warrenv1.Support
	Epoch   uint64
	// Invite is the invite that led here: 8 bytes or nil.
	Invite   []byte
	Sequence uint64
	Revoked  bool
	// Approver is the technician who signed or confirmed, or whose invite needed nobody.
	Approver string
	// Client is nil for a machine that runs warren.
	Client *Client

	// first are the roles of the first record, by which it is renewed, where a
	// change made others of them.
	first []string
}

// Role is the one that says most: controller, gateway, technician or device.
func (d Device) Role() string {
	for _, role := range []string{RoleController, RoleGateway, RoleTechnician} {
		if slices.Contains(d.Roles, role) {
			return role
		}
	}
	return RoleDevice
}

// IsGateway reports whether it has the role gateway, which a controller can have too.
func (d Device) IsGateway() bool { return slices.Contains(d.Roles, RoleGateway) }

// Technician is a person who may sign.
type Technician struct {
	Name  string
	Key   ed25519.PublicKey
	Admin bool
	// Node is the machine he works from.
	Node      identity.NodeID
	NotBefore time.Time
	// NotAfter is zero for a record without end.
	NotAfter time.Time
	Invite   []byte
	Sequence uint64
	Revoked  bool
	// Mandates are those in force, by customer. A revoked technician has none.
	Mandates []Mandate
}

// Device finds a machine, revoked or not, as its first record and all changes
// make it. One whose right to order was revoked has no longer the role
// controller.
func (l *Log) Device(id identity.NodeID) (Device, bool) {
	if l.whole != nil {
		if d, ok := l.whole.Device(id); ok {
			return l.show(d)
		}
		return Device{}, false
	}
	d, ok := l.devices.get(id[:])
	if !ok {
		return Device{}, false
	}
	return l.current(d)
}

// current is a first record as it is now.
func (l *Log) current(d Device) (Device, bool) {
	d = l.amended(d)
	d.Revoked = l.Revoked(kindNode, d.ID[:])
	if slices.Contains(d.Roles, RoleController) && l.Revoked(kindController, d.ID[:]) {
		d.Roles = slices.DeleteFunc(slices.Clone(d.Roles), func(r string) bool { return r == RoleController })
	}
	if l.Err() != nil {
		return Device{}, false
	}
	return d, true
}

// DevicesByID yields what Devices does in the order of NodeIDs, which is the order of a packed
// log's file and several times as fast.
func (l *Log) DevicesByID() iter.Seq[Device] {
	return func(yield func(Device) bool) {
		for first := range l.devices.all(nil) {
			d, ok := l.current(first)
			if ok && l.whole != nil {
				d, ok = l.show(d)
			}
			if ok && !yield(d) {
				return
			}
		}
	}
}

// DeviceByName finds the last machine of that name in any case; the one in
// force, where there is one.
func (l *Log) DeviceByName(name string) (Device, bool) {
	name = strings.ToLower(name)
	id, ok := l.names.get([]byte(name))
	if given, changed := l.changes.names.get([]byte(name)); changed && (!ok || !l.Revoked(kindNode, given[:])) {
		id = given
		ok = true
	}
	if !ok {
		return Device{}, false
	}
	if d, shown := l.Device(id); shown && d.Name == name {
		return d, true
	}
	return Device{}, false
}

// DeviceByKey finds a machine by its node key.
func (l *Log) DeviceByKey(key []byte) (Device, bool) {
	d, ok := l.Device(identity.NodeIDOf(key))
	if !ok || !bytes.Equal(d.Key, key) {
		return Device{}, false
	}
	return d, true
}

// Devices yields all machines by name, the revoked included.
func (l *Log) Devices() iter.Seq[Device] {
	return func(yield func(Device) bool) {
		renamed := slices.Collect(l.changes.names.all(nil)) // by name, and few
		for id := range l.listing.all(nil) {
			d, ok := l.Device(id)
			if !ok || l.changes.names.len() != 0 && l.changes.renames(id) {
				continue
			}
			for len(renamed) != 0 {
				r, shown := l.Device(renamed[0])
				if r.Name >= d.Name {
					break
				}
				if shown && !yield(r) {
					return
				}
				renamed = renamed[1:]
			}
			if !yield(d) {
				return
			}
		}
		for _, id := range renamed {
			if r, ok := l.Device(id); ok && !yield(r) {
				return
			}
		}
	}
}

// Technician finds a technician by key, revoked or not.
func (l *Log) Technician(key []byte) (Technician, bool) {
	t, ok := l.technicians.get(key)
	if ok && l.hidesMachine(t.Node) {
		return Technician{}, false
	}
	if ok {
		t = l.currentTechnician(t)
	}
	return t, ok
}

// currentTechnician is a technician's record as it is now.
func (l *Log) currentTechnician(t Technician) Technician {
	t.Revoked = l.Revoked(kindTechnician, t.Key)
	if !t.Revoked {
		t.Mandates = l.Mandates(t.Key)
	}
	if l.whole != nil {
		t.Mandates = slices.DeleteFunc(t.Mandates, func(m Mandate) bool { return !l.visible.Customer(m.Customer) })
	}
	return t
}

// TechnicianByName finds the last technician of that name in any case.
func (l *Log) TechnicianByName(name string) (Technician, bool) {
	key, ok := l.technicianNames.get([]byte(strings.ToLower(name)))
	if !ok {
		return Technician{}, false
	}
	return l.Technician([]byte(key))
}

// HasID tells that a word is the technician's key in hex, or at least its first eight digits.
func (t Technician) HasID(word string) bool {
	return len(word) >= 8 && strings.HasPrefix(hex.EncodeToString(t.Key), word)
}

// NameOrID is the word for a technician in a command: their name, or their ID once a namesake has joined.
func (l *Log) NameOrID(t Technician) string {
	if newest, _ := l.TechnicianByName(t.Name); newest.Key.Equal(t.Key) {
		return t.Name
	}
	return hex.EncodeToString(t.Key[:8])
}

// TechnicianOfNode finds the last technician who works from a machine.
func (l *Log) TechnicianOfNode(id identity.NodeID) (Technician, bool) {
	key, ok := l.technicianNodes.get(id[:])
	if !ok {
		return Technician{}, false
	}
	return l.Technician([]byte(key))
}

// Technicians are all technicians by name, the revoked included.
func (l *Log) Technicians() []Technician {
	var out []Technician
	for t := range l.technicians.all(nil) {
		if l.hidesMachine(t.Node) {
			continue
		}
		out = append(out, l.currentTechnician(t))
	}
	slices.SortFunc(out, func(a, b Technician) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), bytes.Compare(a.Key, b.Key))
	})
	return out
}

// Controllers are the machines that order what all agree on, by NodeID.
func (l *Log) Controllers() []identity.NodeID {
	var out []identity.NodeID
	for id := range l.controllers.all(nil) {
		if l.IsController(id) {
			out = append(out, id)
		}
	}
	return out
}

// IsController reports whether a machine is a controller and neither it nor its
// right to order is revoked.
func (l *Log) IsController(id identity.NodeID) bool {
	return l.controllers.has(id[:]) && !l.Revoked(kindNode, id[:]) && !l.Revoked(kindController, id[:])
}

// InviteUses are the machines an invite let in, the first one first.
func (l *Log) InviteUses(invite []byte) []identity.NodeID {
	if len(invite) != inviteSize {
		return nil
	}
	return slices.Collect(l.uses.all(invite))
}

// HasNewerRecords tells that some record is final or has a level of support. Versions before
// format 9 refuse the log from that entry on.
func (l *Log) HasNewerRecords() bool { return l.newerRecords }
