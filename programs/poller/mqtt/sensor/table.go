package sensor

import (
	"strings"
	"time"

	"warren/programs/poller/kind"
)

// Table holds the sensors of one source.
type Table struct {
	devices    *kind.Devices
	maxSensors int
	// silentAfter is the silence limit that the source sets for all sensors, or 0 if it sets none.
	silentAfter time.Duration

	// sensors holds the listed sensors by their keys.
	sensors map[string]*Sensor
	// removed holds the keys of removed sensors, which neither a retained message nor a controller
	// may bring back.
	removed map[string]bool
	// byMAC maps a MAC address to its sensor. It reveals when two dialects announce the same
	// device.
	byMAC map[string]*Sensor
	// countByName maps a name to the number of sensors that have it.
	countByName map[string]int
	// departed holds the sensors that have left and may return, by their keys.
	departed map[string]*Sensor
	// newDepartures counts the sensors that have left since the last call of TakeEvents.
	// newDepartureNames holds the names of up to maxEvents of these sensors.
	newDepartures     int
	newDepartureNames []string

	// listening is true while the poller is connected to the broker.
	listening bool
	// connectionNumber identifies the latest connection. It rises each time listening begins.
	connectionNumber uint32
	createdAt        time.Time
	// listeningChangedAt is when listening last began or ended. pastDowntime is the total time
	// without a connection up to that moment.
	listeningChangedAt time.Time
	pastDowntime       time.Duration
}

// NewTable returns an empty table that marks all changes in devices. maxSensors is the number of
// sensors that devices has room for. Unless silentAfter is 0, it replaces the silence limit that
// would be learnt for each sensor.
func NewTable(devices *kind.Devices, maxSensors int, silentAfter time.Duration) *Table {
	return &Table{
		devices: devices, maxSensors: maxSensors, silentAfter: silentAfter, createdAt: time.Now(), listeningChangedAt: time.Now(),
		sensors: map[string]*Sensor{}, removed: map[string]bool{}, byMAC: map[string]*Sensor{},
		countByName: map[string]int{}, departed: map[string]*Sensor{},
	}
}

// MaxSensors returns how many sensors the table can hold.
func (t *Table) MaxSensors() int { return t.maxSensors }

// Get returns the listed sensor with the given key, or nil.
func (t *Table) Get(key string) *Sensor { return t.sensors[key] }

// Claim assigns the sensor with the given key to a dialect, and adds the sensor if it is new. live
// is true if the dialect is acting on a live message. needsDescription is true if the dialect has
// yet to give the sensor its facts, traits and settings.
//
// Claim returns nil if the table is full, or if the sensor has been removed and live is false.
func (t *Table) Claim(key, dialect string, live bool) (s *Sensor, needsDescription bool) {
	s = t.sensors[key]
	if s == nil {
		if t.removed[key] && !live {
			return nil, false
		}
		s = t.addSensor(key)
		if s == nil {
			return nil, false
		}
	}

	needsDescription = !s.claimed || s.dialect != dialect
	if needsDescription {
		if s.claimed { // Another dialect had claimed the sensor, and its description no longer applies.
			s.values = nil
			s.Traits = Traits{}
			s.UndeclareSettings(func(string) bool { return true })
		}
		s.claimed = true
		s.dialect = dialect
		s.notifyChanged()
	}

	s.seenLive = s.seenLive || live
	return s, needsDescription
}

// addSensor lists a new sensor, or a sensor that had left. It returns nil if the device set refuses
// the key.
func (t *Table) addSensor(key string) *Sensor {
	key = strings.Clone(key)
	if accepted := t.devices.MarkChanged(key, kind.Urgent); !accepted {
		return nil
	}

	s := t.departed[key]
	if s == nil {
		s = &Sensor{table: t, key: key, waitingSince: time.Now(), downtimeAtWaitStart: t.totalDowntime()}
	} else {
		s.resetForReturn()
	}

	t.sensors[key] = s
	t.adjustNameCount(s.Fact(Name), 1)
	delete(t.removed, key)
	delete(t.departed, key)
	return s
}

// Remove takes a sensor off all lists, until a live message brings it back.
func (t *Table) Remove(key string) {
	s := t.sensors[key]
	if s == nil {
		return
	}
	t.markRemoved(key)
	t.unlistSensor(s)
	t.devices.Remove(key)
}

func (t *Table) unlistSensor(s *Sensor) {
	delete(t.sensors, s.key)
	if t.byMAC[s.mac] == s {
		delete(t.byMAC, s.mac)
	}
	t.adjustNameCount(s.Fact(Name), -1)
	s.wakeWaiters()
}

func (t *Table) adjustNameCount(name string, delta int) {
	t.countByName[name] += delta
	if name == "" || t.countByName[name] <= 0 {
		delete(t.countByName, name)
	}
}

// markRemoved adds a key to t.removed, which is emptied when it grows too large.
func (t *Table) markRemoved(key string) {
	if len(t.removed) >= 2*t.maxSensors {
		clear(t.removed)
	}
	t.removed[key] = true
}

// ByMAC returns the sensor that was last given this MAC address, or nil.
func (t *Table) ByMAC(mac string) *Sensor { return t.byMAC[mac] }

// SetListening records that the connection to the broker has come up or gone down.
func (t *Table) SetListening(listening bool) {
	if listening != t.listening {
		t.pastDowntime = t.totalDowntime()
		t.listening = listening
		t.listeningChangedAt = time.Now()
		if listening {
			t.connectionNumber++
		}
	}
}

// WakeAll wakes the waiters of all sensors.
func (t *Table) WakeAll() {
	for _, s := range t.sensors {
		s.wakeWaiters()
	}
}

// totalDowntime returns the total time for which the table has not been listening.
func (t *Table) totalDowntime() time.Duration {
	if t.listening {
		return t.pastDowntime
	}
	return t.pastDowntime + time.Since(t.listeningChangedAt)
}

// Sweep marks the sensors that have fallen silent, expires old values, and forgets the sensors that
// left long ago.
func (t *Table) Sweep() {
	now := time.Now()
	nowSeconds := toUnixSeconds(now)
	for _, s := range t.sensors {
		s.updateState(now)
		s.expireDueValues(nowSeconds)
	}
	t.pruneDeparted(now)
}

// Count returns the number of sensors by dialect, and how many sensors have never been heard.
func (t *Table) Count() (byDialect map[string]int, unheard int) {
	byDialect = map[string]int{}
	for _, s := range t.sensors {
		byDialect[s.dialect]++
		if s.lastHeard.IsZero() {
			unheard++
		}
	}
	return byDialect, unheard
}
