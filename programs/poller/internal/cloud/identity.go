package cloud

import (
	"cmp"
	"errors"
	"fmt"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// errReplaced marks the error of an order whose Instance.Ref has come to mean another machine.
var errReplaced = errors.New("another machine has taken its place")

// identity holds the attributes that distinguish a machine from others. An empty field is not
// known.
type identity struct{ name, serial, fingerprint string }

func (i Instance) identity() identity {
	return identity{name: kind.Text(i.Name), serial: kind.Text(i.Serial), fingerprint: i.Fingerprint}
}

func (e *entry) identity() identity {
	return identity{name: e.name, serial: e.inventory.GetHardware().GetSerial(), fingerprint: e.fingerprint}
}

// knownToDiffer reports whether two values are both known and not equal.
func knownToDiffer(a, b string) bool { return a != "" && b != "" && a != b }

// verifyAndComplete checks that current, the machine that was just read, is the machine that id
// describes. It then fills in id's serial and fingerprint if they were not known.
//
// A different name fails the check, with one exception: once a command has been sent, the name may
// change if id has a serial or a fingerprint.
func (id *identity) verifyAndComplete(current identity, commandSent bool) error {
	mayRename := commandSent && id.serial+id.fingerprint != ""
	switch {
	case knownToDiffer(id.name, current.name) && !mayRename:
		return fmt.Errorf("it has been renamed or %w, since the provider now calls it %.60q", errReplaced, current.name)
	case knownToDiffer(id.serial, current.serial), knownToDiffer(id.fingerprint, current.fingerprint):
		return fmt.Errorf("%w, since its UUID or MAC address has changed", errReplaced)
	}

	id.serial = cmp.Or(id.serial, current.serial)
	id.fingerprint = cmp.Or(id.fingerprint, current.fingerprint)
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

// storedRef returns the Instance.Ref that is stored in the entry's inventory. It is empty unless
// the machine is Copyable. e may be nil.
func (e *entry) storedRef() string {
	if e == nil {
		return ""
	}
	return e.inventory.GetVm().GetReference()
}

// assignKeys makes the keys in list unique. With some providers, the copy of a machine can have the
// same key as the original. Such a copy uses its Ref as its key for as long as it exists. If
// several new machines share a key, the first counts as the original. The caller holds a.mu.
func (a *Account) assignKeys(list []Instance) {
	if len(list) == 0 || !list[0].Copyable {
		return
	}

	// Find the key that each Ref has had so far. If several entries have the same Ref, one that is
	// still listed wins.
	previousKeyByRef := make(map[string]string, len(a.entries))
	for key, e := range a.entries {
		if previousKeyByRef[e.storedRef()] == "" || e.missingSince.IsZero() {
			previousKeyByRef[e.storedRef()] = key
		}
	}

	keyByRef := make(map[string]string, len(list))
	taken := make(map[string]bool, len(list))
	// First, machines that are known keep their keys.
	for _, instance := range list {
		switch copyEntry := a.entries[instance.Ref]; {
		// The machine is a known copy, which is stored under its Ref.
		case copyEntry != nil && copyEntry.identity().isSame(instance.identity()):
			keyByRef[instance.Ref] = instance.Ref
		// The machine is the known owner of the key that the provider gives it.
		case a.entries[instance.Key].storedRef() == instance.Ref:
			keyByRef[instance.Ref] = instance.Key
		case instance.Key == instance.Ref: // the provider cannot read the machine's key at the moment
			keyByRef[instance.Ref] = cmp.Or(previousKeyByRef[instance.Ref], instance.Ref)
		}
		taken[keyByRef[instance.Ref]] = true
	}

	// Then each new machine gets the key that the provider gave it, unless another machine owns
	// that key.
	for n, instance := range list {
		if keyByRef[instance.Ref] == "" {
			keyByRef[instance.Ref] = instance.Key
			// The owner may be this same machine: a machine that is registered again gets a new
			// Ref, but keeps its name.
			owner := a.entries[instance.Key]
			ownedByOther := owner.storedRef() != "" && owner.name != kind.Text(instance.Name)
			if taken[instance.Key] || ownedByOther {
				keyByRef[instance.Ref] = instance.Ref
			}
			taken[keyByRef[instance.Ref]] = true
		}
		list[n].Key = keyByRef[instance.Ref]
	}
	a.keyByRef = keyByRef
}

// rekeyMistakenCopy corrects the key of a copied machine. If the first poll comes before the
// controllers' records are recalled, it may give a copy the key of the original. known is the
// inventory of the recalled device. The caller holds a.mu.
func (a *Account) rekeyMistakenCopy(known *fleetv1.Inventory) {
	key := known.GetOrigin().GetKey()
	recalled := identity{name: known.GetOrigin().GetName(), serial: known.GetHardware().GetSerial()}

	if e := a.entries[key]; e != nil { // The recalled device may be the original, whose key a copy has taken.
		hasReference := !e.ignoreRecall && e.ref != ""
		if hasReference && knownToDiffer(e.storedRef(), known.GetVm().GetReference()) && e.name != recalled.name {
			a.rekeyToRef(key)
		}
		return
	}

	// The recalled device may be a copy, which is stored under the key of its original.
	mistakenKey := a.keyByRef[key]
	e := a.entries[mistakenKey]
	if e == nil || !e.identity().isSame(recalled) {
		return
	}
	if moved := a.rekeyToRef(mistakenKey); moved {
		a.devices.Remove(mistakenKey)
	}
}

// rekeyToRef moves an entry from key to its Ref. It returns false if the device set is full.
func (a *Account) rekeyToRef(key string) bool {
	e := a.entries[key]
	if !a.devices.MarkChanged(e.ref, kind.Urgent) {
		return false
	}
	delete(a.entries, key)
	a.entries[e.ref] = e
	a.keyByRef[e.ref] = e.ref
	return true
}
