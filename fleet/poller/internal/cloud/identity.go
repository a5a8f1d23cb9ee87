package cloud

import (
	"cmp"
	"errors"
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
)

// errReplaced is wrapped by the error of an order whose reference has passed to another machine.
var errReplaced = errors.New("another machine has taken its place")

// identity is what tells a machine from others. What is empty is not known.
type identity struct{ name, serial, fingerprint string }

func (i Instance) identity() identity {
	return identity{name: kind.Text(i.Name), serial: kind.Text(i.Serial), fingerprint: i.Fingerprint}
}

func (e *entry) identity() identity {
	return identity{name: e.name, serial: e.inventory.GetHardware().GetSerial(), fingerprint: e.fingerprint}
}

func differ(a, b string) bool { return a != "" && b != "" && a != b }

// confirm checks that the machine which was just read is the one of the order, and adds what was
// not known of it. A new name counts until a command has gone out, and after that only where
// nothing else tells.
func (id *identity) confirm(now identity, commanded bool) error {
	mayRename := commanded && id.serial+id.fingerprint != ""
	switch {
	case differ(id.name, now.name) && !mayRename:
		return fmt.Errorf("it has been renamed or %w, since the provider now calls it %.60q", errReplaced, now.name)
	case differ(id.serial, now.serial), differ(id.fingerprint, now.fingerprint):
		return fmt.Errorf("%w, since its UUID or MAC address has changed", errReplaced)
	}
	id.serial = cmp.Or(id.serial, now.serial)
	id.fingerprint = cmp.Or(id.fingerprint, now.fingerprint)
	return nil
}

// isSame tells whether two machines that have had the same reference are one.
func (id identity) isSame(other identity) bool {
	if id.serial+other.serial != "" {
		return id.serial == other.serial
	}
	return id.name == other.name || id.fingerprint != "" && id.fingerprint == other.fingerprint
}

// reference is empty unless the machine is copyable. e may be nil.
func (e *entry) reference() string {
	if e == nil {
		return ""
	}
	return e.inventory.GetVm().GetReference()
}

// settleKeys gives each copy in a list its reference as its key, for as long as it exists. Of
// machines that are new and share a key, the first counts as the original. a.mu is held.
func (a *Account) settleKeys(list []Instance) {
	if len(list) == 0 || !list[0].Copyable {
		return
	}
	before := make(map[string]string, len(a.entries))
	for key, e := range a.entries {
		if before[e.reference()] == "" || e.missing.IsZero() {
			before[e.reference()] = key
		}
	}
	keys := make(map[string]string, len(list))
	taken := make(map[string]bool, len(list))
	for _, i := range list {
		switch asCopy := a.entries[i.Ref]; {
		case asCopy != nil && asCopy.identity().isSame(i.identity()):
			keys[i.Ref] = i.Ref
		case a.entries[i.Key].reference() == i.Ref:
			keys[i.Ref] = i.Key
		case i.Key == i.Ref: // its UUID cannot be read now
			keys[i.Ref] = cmp.Or(before[i.Ref], i.Ref)
		}
		taken[keys[i.Ref]] = true
	}
	for n, i := range list {
		if keys[i.Ref] == "" {
			keys[i.Ref] = i.Key
			// A machine that is registered again gets a new reference, and keeps its name.
			if owner := a.entries[i.Key]; taken[i.Key] || owner.reference() != "" && owner.name != kind.Text(i.Name) {
				keys[i.Ref] = i.Ref
			}
			taken[keys[i.Ref]] = true
		}
		list[n].Key = keys[i.Ref]
	}
	a.keyByRef = keys
}

// unmaskCopy corrects a first poll that was quicker than the recall of a device, and so has taken
// a copy for its original. a.mu is held.
func (a *Account) unmaskCopy(known *fleetv1.Inventory) {
	key := known.GetOrigin().GetKey()
	recalled := identity{name: known.GetOrigin().GetName(), serial: known.GetHardware().GetSerial()}
	if e := a.entries[key]; e != nil { // the original is recalled
		if !e.informed && e.ref != "" && differ(e.reference(), known.GetVm().GetReference()) && e.name != recalled.name {
			a.keyByReference(key)
		}
		return
	}
	wrong := a.keyByRef[key] // the copy is recalled
	if e := a.entries[wrong]; e != nil && e.identity().isSame(recalled) && a.keyByReference(wrong) {
		a.devices.Remove(wrong)
	}
}

// keyByReference moves an entry, unless the source is full.
func (a *Account) keyByReference(key string) bool {
	e := a.entries[key]
	if !a.devices.Changed(e.ref, kind.Urgent) {
		return false
	}
	delete(a.entries, key)
	a.entries[e.ref] = e
	a.keyByRef[e.ref] = e.ref
	return true
}
