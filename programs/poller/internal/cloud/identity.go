package cloud

import (
	"cmp"
	"errors"
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// errReplaced is wrapped by the error of an order whose reference has passed to another machine.
var errReplaced = errors.New("another machine has taken its place")

// identity holds what distinguishes a machine from others. An empty field is not known.
type identity struct{ name, serial, fingerprint string }

func (i Instance) identity() identity {
	return identity{name: kind.Text(i.Name), serial: kind.Text(i.Serial), fingerprint: i.Fingerprint}
}

func (e *entry) identity() identity {
	return identity{name: e.name, serial: e.inventory.GetHardware().GetSerial(), fingerprint: e.fingerprint}
}

// differ reports whether two values are both known and not equal.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// confirmAndLearn checks that the machine which was just read is the one that the order is for, and
// fills in the serial and the fingerprint if they were not known. A different name fails the check
// until a command has gone out, and after that only if neither serial nor fingerprint is known.
func (id *identity) confirmAndLearn(now identity, commanded bool) error {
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

// isSame reports whether two machines that have had the same reference are the same machine.
func (id identity) isSame(other identity) bool {
	if id.serial+other.serial != "" {
		return id.serial == other.serial
	}
	sameFingerprint := id.fingerprint != "" && id.fingerprint == other.fingerprint
	return id.name == other.name || sameFingerprint
}

// reference returns the provider's reference as the inventory has it. It is empty unless the
// machine is Copyable. e may be nil.
func (e *entry) reference() string {
	if e == nil {
		return ""
	}
	return e.inventory.GetVm().GetReference()
}

// assignKeys makes the keys in a list unique, for providers whose copies of a machine can have the
// key of their original. A copy gets its reference as its key, for as long as it exists. Of new
// machines that share a key, the first counts as the original. The caller holds a.mu.
func (a *Account) assignKeys(list []Instance) {
	if len(list) == 0 || !list[0].Copyable {
		return
	}
	previousKeys := make(map[string]string, len(a.entries))
	for key, e := range a.entries {
		if previousKeys[e.reference()] == "" || e.missingSince.IsZero() {
			previousKeys[e.reference()] = key
		}
	}
	keys := make(map[string]string, len(list))
	taken := make(map[string]bool, len(list))
	// First, machines that are known keep their keys.
	for _, instance := range list {
		switch asCopy := a.entries[instance.Ref]; {
		case asCopy != nil && asCopy.identity().isSame(instance.identity()):
			keys[instance.Ref] = instance.Ref
		case a.entries[instance.Key].reference() == instance.Ref:
			keys[instance.Ref] = instance.Key
		case instance.Key == instance.Ref: // its UUID cannot be read now
			keys[instance.Ref] = cmp.Or(previousKeys[instance.Ref], instance.Ref)
		}
		taken[keys[instance.Ref]] = true
	}
	// Then each new machine gets its own key, unless that belongs to another machine.
	for n, instance := range list {
		if keys[instance.Ref] == "" {
			keys[instance.Ref] = instance.Key
			// A machine that is registered again gets a new reference, and keeps its name.
			owner := a.entries[instance.Key]
			ownedByOther := owner.reference() != "" && owner.name != kind.Text(instance.Name)
			if taken[instance.Key] || ownedByOther {
				keys[instance.Ref] = instance.Ref
			}
			taken[keys[instance.Ref]] = true
		}
		list[n].Key = keys[instance.Ref]
	}
	a.keyByRef = keys
}

// rekeyMistakenCopy corrects a first poll that came before the recall of a device, and has
// therefore given a copy the key of its original. The caller holds a.mu.
func (a *Account) rekeyMistakenCopy(known *fleetv1.Inventory) {
	key := known.GetOrigin().GetKey()
	recalled := identity{name: known.GetOrigin().GetName(), serial: known.GetHardware().GetSerial()}
	if e := a.entries[key]; e != nil { // the original is recalled
		hasReference := !e.ignoreRecall && e.ref != ""
		if hasReference && differ(e.reference(), known.GetVm().GetReference()) && e.name != recalled.name {
			a.moveToReference(key)
		}
		return
	}
	mistakenKey := a.keyByRef[key] // the copy is recalled
	e := a.entries[mistakenKey]
	if e == nil || !e.identity().isSame(recalled) {
		return
	}
	if moved := a.moveToReference(mistakenKey); moved {
		a.devices.Remove(mistakenKey)
	}
}

// moveToReference makes an entry's reference its key. It returns false if the device set is full.
func (a *Account) moveToReference(key string) bool {
	e := a.entries[key]
	if !a.devices.MarkChanged(e.ref, kind.Urgent) {
		return false
	}
	delete(a.entries, key)
	a.entries[e.ref] = e
	a.keyByRef[e.ref] = e.ref
	return true
}
