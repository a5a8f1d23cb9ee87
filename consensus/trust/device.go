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

// This file looks up machines and technicians. The log stores the original record that a machine
// joined with, and a look-up applies the later signed edits ("changes") and revocations to it. If
// Log.unfiltered is set, the log is one viewer's filtered copy, and its look-ups also leave out the
// customers that this viewer may not see.

// The roles of a device record.
const (
	RoleDevice     = "device"
	RoleGateway    = "gateway"
	RoleController = "controller"
	RoleTechnician = "technician"
	RoleRelay      = "rendezvous"
)

// Device is a machine's record in the trust log. Its slices are shared and must not be modified.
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
	// Routes has, for a gateway, two prefixes for each LAN of its site: the real one, and its alias
	// that is unique in the mesh.
	Routes    []netip.Prefix
	NotBefore time.Time
	// NotAfter is zero for a record that never expires.
	NotAfter time.Time
	// Final means that the record ends exactly at NotAfter, and cannot be renewed.
	Final bool
	// Removed means that the manager of the machine's customer has ended the record. The record is
	// then final, and counts as ended whatever the clock shows.
	Removed bool
	// Unconfirmed means that a long-lived invite link has admitted the machine, and nobody has
	// confirmed it yet.
	Unconfirmed bool
	// Support caps what the policy can allow on a privately owned machine.
	Support warrenv1.Support
	// Epoch rises by one with each renewal of the record.
	Epoch uint64
	// Invite is the ID of the invite that the machine joined with: 8 bytes, or nil.
	Invite []byte
	// Sequence is the position in the log of the entry that admitted the machine.
	Sequence uint64
	Revoked  bool
	// Approver is the technician who signed or confirmed the record, or whose invite needed no
	// approval.
	Approver string
	// Client is set for a stock WireGuard client, and nil for a machine that runs warren.
	Client *Client

	// originalRoles are the roles that the machine joined with, which determine how its record is
	// renewed. The field is set only if a change has altered the roles.
	originalRoles []string
}

// Role returns the machine's most significant role: controller, gateway, technician or device.
func (d Device) Role() string {
	for _, role := range []string{RoleController, RoleGateway, RoleTechnician} {
		if slices.Contains(d.Roles, role) {
			return role
		}
	}
	return RoleDevice
}

// IsGateway reports whether the machine has the gateway role, which a controller can have too.
func (d Device) IsGateway() bool { return slices.Contains(d.Roles, RoleGateway) }

// Technician is a person who may sign.
type Technician struct {
	Name  string
	Key   ed25519.PublicKey
	Admin bool
	// ServiceAccount marks software. It is never an admin or a manager, and has no verb under any policy.
	ServiceAccount bool
	// Node is the machine that the technician works from.
	Node      identity.NodeID
	NotBefore time.Time
	// NotAfter is zero for a record that never expires.
	NotAfter time.Time
	Invite   []byte
	Sequence uint64
	Revoked  bool
	// Mandates each make the technician the manager of one customer's devices. They are sorted by
	// customer. A revoked technician has none.
	Mandates []Mandate
}

// Device finds a machine, revoked or not, and returns its record with all changes applied. The
// record lacks the controller role if that role has been revoked.
func (l *Log) Device(id identity.NodeID) (Device, bool) {
	if l.unfiltered != nil {
		if d, ok := l.unfiltered.Device(id); ok {
			return l.filterDevice(d)
		}
		return Device{}, false
	}

	d, ok := l.devices.get(id[:])
	if !ok {
		return Device{}, false
	}
	return l.currentDevice(d)
}

// currentDevice applies changes and revocations to an original record. It returns false if the log
// is damaged.
func (l *Log) currentDevice(d Device) (Device, bool) {
	d = l.applyChanges(d)
	d.Revoked = l.Revoked(kindNode, d.ID[:])
	if slices.Contains(d.Roles, RoleController) && l.Revoked(kindController, d.ID[:]) {
		d.Roles = slices.DeleteFunc(slices.Clone(d.Roles), func(r string) bool { return r == RoleController })
	}

	if l.Err() != nil {
		return Device{}, false
	}
	return d, true
}

// DevicesByID yields the same machines as Devices, sorted by NodeID. That is their order on disk,
// so it is several times as fast.
func (l *Log) DevicesByID() iter.Seq[Device] {
	return func(yield func(Device) bool) {
		for original := range valuesUnder(l.devices, nil) {
			d, ok := l.currentDevice(original)
			if ok && l.unfiltered != nil {
				d, ok = l.filterDevice(d)
			}
			if ok && !yield(d) {
				return
			}
		}
	}
}

// DeviceByName finds the machine that most recently had a name, ignoring case. It prefers a machine
// that is not revoked.
func (l *Log) DeviceByName(name string) (Device, bool) {
	name = strings.ToLower(name)
	id, ok := l.names.get([]byte(name))
	// A machine that was renamed to this name wins over one that joined under it, unless revoked.
	if renamedID, isAssigned := l.changes.names.get([]byte(name)); isAssigned && (!ok || !l.Revoked(kindNode, renamedID[:])) {
		id = renamedID
		ok = true
	}
	if !ok {
		return Device{}, false
	}

	// The machine may have been renamed since.
	if d, found := l.Device(id); found && d.Name == name {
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

// Devices yields all machines sorted by name, including the revoked ones.
func (l *Log) Devices() iter.Seq[Device] {
	return func(yield func(Device) bool) {
		// l.listing is sorted by original name, so the few renamed machines are merged in from
		// their own sorted list.
		renamed := slices.Collect(valuesUnder(l.changes.names, nil))
		for id := range valuesUnder(l.listing, nil) {
			d, ok := l.Device(id)
			if !ok {
				continue
			}
			if l.changes.names.len() != 0 && l.changes.isRenamed(id) {
				continue
			}

			// Yield the renamed machines that sort before d.
			for len(renamed) != 0 {
				r, found := l.Device(renamed[0])
				if r.Name >= d.Name {
					break
				}
				if found && !yield(r) {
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

// currentTechnician fills in whether t is revoked, and t's current mandates.
func (l *Log) currentTechnician(t Technician) Technician {
	t.Revoked = l.Revoked(kindTechnician, t.Key)
	if !t.Revoked {
		t.Mandates = l.Mandates(t.Key)
	}
	if l.unfiltered != nil {
		t.Mandates = slices.DeleteFunc(t.Mandates, func(m Mandate) bool { return !l.visible.Customer(m.Customer) })
	}
	return t
}

// TechnicianByName finds the technician who most recently had a name, ignoring case.
func (l *Log) TechnicianByName(name string) (Technician, bool) {
	key, ok := l.technicianNames.get([]byte(strings.ToLower(name)))
	if !ok {
		return Technician{}, false
	}
	return l.Technician([]byte(key))
}

// HasID reports whether id is the technician's key in hex, or at least its first eight digits.
func (t Technician) HasID(id string) bool {
	return len(id) >= 8 && strings.HasPrefix(hex.EncodeToString(t.Key), id)
}

// GoesWith reports whether revoking d, the machine that t works from, revokes t too. The exception is
// an admin who joined without an invite, such as the founder when the first controller is revoked.
func (t Technician) GoesWith(d Device) bool { return t.Name == d.Name || len(t.Invite) > 0 }

// NameOrID returns how to refer to a technician in a command: by name, or by ID once somebody else
// has joined under that name.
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

// Technicians returns all technicians sorted by name, including the revoked ones.
func (l *Log) Technicians() []Technician {
	var out []Technician
	for t := range valuesUnder(l.technicians, nil) {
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

// Controllers returns the current controllers, sorted by NodeID.
func (l *Log) Controllers() []identity.NodeID {
	var out []identity.NodeID
	for id := range valuesUnder(l.controllers, nil) {
		if l.IsController(id) {
			out = append(out, id)
		}
	}
	return out
}

// IsController reports whether a machine is a controller, and neither the machine nor its
// controller role is revoked.
func (l *Log) IsController(id identity.NodeID) bool {
	return l.controllers.has(id[:]) && !l.Revoked(kindNode, id[:]) && !l.Revoked(kindController, id[:])
}

// InviteUses returns the machines that joined with an invite, in the order in which they joined.
func (l *Log) InviteUses(invite []byte) []identity.NodeID {
	if len(invite) != inviteSize {
		return nil
	}
	return slices.Collect(valuesUnder(l.inviteUses, invite))
}

// HasNewerRecords reports whether any record sets Final or Support. Such a log needs format 9.
func (l *Log) HasNewerRecords() bool { return l.newerRecords }
