package sensor

import (
	"strings"
	"time"

	"warren/fleet/poller/kind"
)

// Table has the sensors of a source by their keys.
type Table struct {
	devices *kind.Devices
	limit   int
	// silentAfter is the source's own limit, or 0.
	silentAfter time.Duration

	sensors map[string]*Sensor
	// removed are keys that neither a retained message nor a controller brings back.
	removed map[string]bool
	// byMAC finds the device that two dialects announce.
	byMAC map[string]*Sensor
	// names counts the sensors that have each name.
	names map[string]int
	// left are the sensors that may return, by their keys.
	left map[string]*Sensor
	// departures counts those that have left since TakeEvents, and departed names the first of them.
	departures int
	departed   []string

	listening bool
	// connection counts how often listening has begun.
	connection uint32
	// started is when the table was made.
	started time.Time
	// since is when listening last began or ended, and deaf the time without it until then.
	since time.Time
	deaf  time.Duration
}

// NewTable tells devices of all news. limit is the number that devices has room for, and
// silentAfter replaces what would be learnt of each sensor, unless it is 0.
func NewTable(devices *kind.Devices, limit int, silentAfter time.Duration) *Table {
	return &Table{
		devices: devices, limit: limit, silentAfter: silentAfter, started: time.Now(), since: time.Now(),
		sensors: map[string]*Sensor{}, removed: map[string]bool{}, byMAC: map[string]*Sensor{},
		names: map[string]int{}, left: map[string]*Sensor{},
	}
}

// Limit is how many sensors the table takes.
func (t *Table) Limit() int { return t.limit }

// Get returns nil where there is no such sensor.
func (t *Table) Get(key string) *Sensor { return t.sensors[key] }

// Claim gives a dialect the sensor with a key, and adds it if it is new. It is fresh if the
// dialect has yet to describe it. It is nil where the table is full, and where the sensor has been
// removed and the message at hand is not live.
func (t *Table) Claim(key, dialect string, live bool) (s *Sensor, fresh bool) {
	if s = t.sensors[key]; s == nil {
		if t.removed[key] && !live {
			return nil, false
		}
		if s = t.add(key); s == nil {
			return nil, false
		}
	}
	if fresh = !s.claimed || s.dialect != dialect; fresh {
		if s.claimed {
			s.values, s.Traits = nil, Traits{}
			s.Undeclare(func(string) bool { return true })
		}
		s.claimed, s.dialect = true, dialect
		s.changed()
	}
	s.live = s.live || live
	return s, fresh
}

func (t *Table) add(key string) *Sensor {
	if key = strings.Clone(key); !t.devices.MarkChanged(key, kind.Urgent) {
		return nil
	}
	s := t.left[key]
	if s == nil {
		s = &Sensor{table: t, key: key, since: time.Now(), deaf: t.deafTime()}
	} else {
		s.welcome()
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
	t.bury(key)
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

func (t *Table) bury(key string) {
	if len(t.removed) >= 2*t.limit {
		clear(t.removed)
	}
	t.removed[key] = true
}

// ByMAC is the sensor that was last given this address, or nil.
func (t *Table) ByMAC(mac string) *Sensor { return t.byMAC[mac] }

// Listening notes that the connection to the broker has come or gone.
func (t *Table) Listening(listening bool) {
	if listening != t.listening {
		t.deaf = t.deafTime()
		t.listening = listening
		t.since = time.Now()
		if listening {
			t.connection++
		}
	}
}

// WakeAll is news for all that Await a sensor.
func (t *Table) WakeAll() {
	for _, s := range t.sensors {
		s.wake()
	}
}

// deafTime is how long the table has not listened, in all.
func (t *Table) deafTime() time.Duration {
	if t.listening {
		return t.deaf
	}
	return t.deaf + time.Since(t.since)
}

// Sweep finds the sensors that have fallen silent, and the values that have ended.
func (t *Table) Sweep() {
	now := time.Now()
	second := at(now)
	for _, s := range t.sensors {
		s.judge(now)
		s.expire(second)
	}
	t.forgetLeft(now)
}

// Count gives the number of sensors by dialect, and how many of all have never been heard.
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
