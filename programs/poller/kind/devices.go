package kind

import (
	"maps"
	"slices"
	"sync"

	"warren/fleet"
)

// maxKeyBytes bounds the length of a device's key.
const maxKeyBytes = 256

// Change says what has happened to a device, and thereby how soon it has to be reported.
type Change uint8

// The kinds of change. If a device changes several times before it is reported, the highest value
// counts.
const (
	// NoChange means that the device is only reported again at the usual pace.
	NoChange Change = iota
	// ValuesChanged means that readings have changed. They are reported within the source's
	// interval.
	ValuesChanged
	// Urgent means that the state or the inventory has changed, or that there is an event.
	Urgent
	// Gone means that the device has been removed.
	Gone
	// Left means that the device has been removed and may return. The scheduler reads it one last
	// time.
	Left
)

// Devices lists the devices of one device set. The kind marks the devices that have changed, and
// the scheduler collects these marks. A device's key is the string by which the kind identifies it
// within the source.
//
// The methods may be called from any goroutine. They call no other code, so the caller may hold
// locks.
type Devices struct {
	sourceID   string
	maxDevices int
	// Changes is signalled when TakeChanges has something to return.
	Changes chan struct{}
	// PollRequested is signalled when the source should be polled at once.
	PollRequested chan struct{}

	// mu guards the following fields.
	mu               sync.Mutex
	idByKey, keyByID map[string]string
	// changes maps a device's key to its change since the last call of TakeChanges.
	changes map[string]Change
	// refused holds the keys that MarkChanged has rejected, at most maxDevices of them.
	refused map[string]bool
}

func newDevices(sourceID string, maxDevices int) *Devices {
	return &Devices{
		sourceID: sourceID, maxDevices: maxDevices, Changes: make(chan struct{}, 1), PollRequested: make(chan struct{}, 1),
		idByKey: map[string]string{}, keyByID: map[string]string{}, changes: map[string]Change{}, refused: map[string]bool{},
	}
}

// MarkChanged records a change of a device, and adds the device if it is new. It returns false if
// the set is full, or if the key is empty, too long or not printable text. The kind must then keep
// nothing about the device.
func (d *Devices) MarkChanged(key string, change Change) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	if _, known := d.idByKey[key]; !known {
		if len(d.idByKey) >= d.maxDevices || key == "" || len(key) > maxKeyBytes || Text(key) != key {
			if len(d.refused) < d.maxDevices {
				d.refused[key[:min(len(key), maxKeyBytes)]] = true
			}
			return false
		}

		id := fleet.DeviceID(d.sourceID, key)
		d.idByKey[key] = id
		d.keyByID[id] = key
		d.changes[key] = NoChange
		delete(d.refused, key)
		change = Urgent
	}

	if change > d.changes[key] {
		d.changes[key] = change
		wakeReader(d.Changes)
	}
	return true
}

// Remove takes a device out of the set, and has it removed from the controllers' lists.
func (d *Devices) Remove(key string) { d.removeDevice(key, Gone) }

// Leave is like Remove, but the controllers keep the device's desired settings and events in case
// it returns.
func (d *Devices) Leave(key string) { d.removeDevice(key, Left) }

func (d *Devices) removeDevice(key string, change Change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.keyByID, d.idByKey[key])
	delete(d.idByKey, key)
	d.changes[key] = change
	wakeReader(d.Changes)
}

// PollAgain asks for the source to be polled at once. A kind calls it when its connection has come
// up or gone down.
func (d *Devices) PollAgain() { wakeReader(d.PollRequested) }

// TakeChanges returns the changes since the last call, by key, and forgets them.
func (d *Devices) TakeChanges() map[string]Change {
	d.mu.Lock()
	defer d.mu.Unlock()
	changes := d.changes
	d.changes = map[string]Change{}
	return changes
}

// Keys returns the keys of all devices, sorted.
func (d *Devices) Keys() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.idByKey))
}

// Key returns the key of the device with the given ID.
func (d *Devices) Key(id string) (key string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key, known = d.keyByID[id]
	return key, known
}

// Count returns how many devices the set has, and how many more were refused.
func (d *Devices) Count() (kept, refused int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.idByKey), len(d.refused)
}

// wakeReader signals the reader of c, which has a buffer of one. It never blocks.
func wakeReader(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
