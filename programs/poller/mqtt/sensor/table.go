package sensor

import (
	"strings"
	"time"

	"warren/programs/poller/kind"
)

// Table holds the sensors of one source.
type Table struct {
	devices *kind.Devices
	limit   int
	// silentAfter is the limit of silence that the source sets for all sensors, or 0.
	silentAfter time.Duration

	sensors map[string]*Sensor
	// removed holds the keys of removed sensors, which neither a retained message nor a controller
	// may bring back.
	removed map[string]bool
	// byMAC finds the device that two dialects announce.
	byMAC map[string]*Sensor
	// names counts the sensors that have each name.
	names map[string]int
	// left holds the sensors that have left and may return, by their keys.
	left map[string]*Sensor
	// departures counts the sensors that have left since TakeEvents, and departed holds the names
	// of the first of them.
	departures int
	departed   []string

	listening bool
	// connection counts how often listening has begun.
	connection uint32
	// started is when the table was made.
	started time.Time
	// listeningChangedAt is when listening last began or ended. deaf is the total time without
	// listening up to that moment.
	listeningChangedAt time.Time
	deaf               time.Duration
}

// NewTable returns an empty table that marks all changes in devices. limit is the number of sensors
// that devices has room for. silentAfter, unless it is 0, replaces the limit of silence that would
// be learnt for each sensor.
func NewTable(devices *kind.Devices, limit int, silentAfter time.Duration) *Table {
	return &Table{
		devices: devices, limit: limit, silentAfter: silentAfter, started: time.Now(), listeningChangedAt: time.Now(),
		sensors: map[string]*Sensor{}, removed: map[string]bool{}, byMAC: map[string]*Sensor{},
		names: map[string]int{}, left: map[string]*Sensor{},
	}
}

// Limit returns how many sensors the table can hold.
func (t *Table) Limit() int { return t.limit }

// Get returns the sensor with a key, or nil.
func (t *Table) Get(key string) *Sensor { return t.sensors[key] }

// Claim assigns the sensor with a key to a dialect, and adds the sensor if it is new. fresh means
// that the dialect has yet to describe it. Claim returns nil if the table is full, and if the
// sensor has been removed and the message at hand is not live.
func (t *Table) Claim(key, dialect string, live bool) (s *Sensor, fresh bool) {
	s = t.sensors[key]
	if s == nil {
		if t.removed[key] && !live {
			return nil, false
		}
		s = t.add(key)
		if s == nil {
			return nil, false
		}
	}
	fresh = !s.claimed || s.dialect != dialect
	if fresh {
		if s.claimed { // by another dialect, whose description no longer applies
			s.values = nil
			s.Traits = Traits{}
			s.Undeclare(func(string) bool { return true })
		}
		s.claimed = true
		s.dialect = dialect
		s.notifyChanged()
	}
	s.live = s.live || live
	return s, fresh
}

// add lists a new sensor, or one that had left. It returns nil if the device set refuses the key.
func (t *Table) add(key string) *Sensor {
	key = strings.Clone(key)
	if accepted := t.devices.MarkChanged(key, kind.Urgent); !accepted {
		return nil
	}
	s := t.left[key]
	if s == nil {
		s = &Sensor{table: t, key: key, waitingSince: time.Now(), tableDeaf: t.deafTime()}
	} else {
		s.resetForReturn()
	}
	t.sensors[key] = s
	t.countName(s.Fact(Name), 1)
	delete(t.removed, key)
	delete(t.left, key)
	return s
}

// Remove takes a sensor off all lists, until a live message brings it back.
func (t *Table) Remove(key string) {
	s := t.sensors[key]
	if s == nil {
		return
	}
	t.markRemoved(key)
	t.unlist(s)
	t.devices.Remove(key)
}

func (t *Table) unlist(s *Sensor) {
	delete(t.sensors, s.key)
	if t.byMAC[s.mac] == s {
		delete(t.byMAC, s.mac)
	}
	t.countName(s.Fact(Name), -1)
	s.wake()
}

func (t *Table) countName(name string, change int) {
	t.names[name] += change
	if name == "" || t.names[name] <= 0 {
		delete(t.names, name)
	}
}

// markRemoved adds a key to t.removed, which is emptied when it grows too large.
func (t *Table) markRemoved(key string) {
	if len(t.removed) >= 2*t.limit {
		clear(t.removed)
	}
	t.removed[key] = true
}

// ByMAC returns the sensor that was last given this address, or nil.
func (t *Table) ByMAC(mac string) *Sensor { return t.byMAC[mac] }

// SetListening records that the connection to the broker has come up or gone down.
func (t *Table) SetListening(listening bool) {
	if listening != t.listening {
		t.deaf = t.deafTime()
		t.listening = listening
		t.listeningChangedAt = time.Now()
		if listening {
			t.connection++
		}
	}
}

// WakeAll wakes all who Await any sensor.
func (t *Table) WakeAll() {
	for _, s := range t.sensors {
		s.wake()
	}
}

// deafTime returns the total time for which the table has not been listening.
func (t *Table) deafTime() time.Duration {
	if t.listening {
		return t.deaf
	}
	return t.deaf + time.Since(t.listeningChangedAt)
}

// Sweep finds the sensors that have fallen silent, and the values that have expired.
func (t *Table) Sweep() {
	now := time.Now()
	second := toSeconds(now)
	for _, s := range t.sensors {
		s.updateState(now)
		s.expire(second)
	}
	t.forgetLeft(now)
}

// Count returns the number of sensors by dialect, and how many sensors have never been heard.
func (t *Table) Count() (byDialect map[string]int, unheard int) {
	byDialect = map[string]int{}
	for _, s := range t.sensors {
		byDialect[s.dialect]++
		if s.heard.IsZero() {
			unheard++
		}
	}
	return byDialect, unheard
}
