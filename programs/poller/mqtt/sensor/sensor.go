package sensor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// A fact may change changeBurst times at once, and then once in changeEvery. Further changes
// are held back, and the last of them is published when its turn comes.
const (
	changeBurst = 10
	changeEvery = 5 * time.Minute
)

// The kinds of the events for changes.
const (
	firmwareChanged = "firmware.changed"
	settingChanged  = "setting.changed"
)

// maxEvents bounds the events that wait to be read.
const maxEvents = 64

// Sensor is one device of a broker.
type Sensor struct {
	Traits
	// Update is the firmware update that a job is working on, or nil.
	Update *Update

	table *Table
	// claimed means that the sensor's dialect has described it.
	claimed bool
	// live means that a live message has been about it.
	live bool
	// recalled means that a controller has described it.
	recalled     bool
	key, dialect string
	// build is another name for the version of its firmware.
	mac, build string
	// nameFromBroker is the last name that came from the broker, and not from a controller.
	nameFromBroker string
	facts          [Address + 1]fact
	values         []value
	omitted        *omissions
	// problems are the errors that it reports itself.
	problems []problem
	// settings are sorted by name.
	settings []*setting
	// usual holds the usual range of each value as the inventory gives it, and usualAt is when one
	// last changed.
	usual   map[string][2]float64
	usualAt unixSeconds
	events  []*fleetv1.Event

	// heard is when the sensor last sent something, to this or another poller. It is zero if that
	// is not known.
	heard time.Time
	// waitingSince is when this poller last heard the sensor or began to wait for it. tableDeaf is
	// what Table.deafTime was at that moment.
	waitingSince time.Time
	tableDeaf    time.Duration
	// absence is why the sensor is offline, and doubt is why its state cannot be known. Either may
	// be empty.
	absence, doubt string
	// unconfirmed means that the sensor was offline, and only a retained message says otherwise.
	unconfirmed bool
	// unanswered means that the sensor is silent because it has not answered questions.
	unanswered bool
	// confirmedOn is the number of the connection on which the sensor or its bridge was last heard.
	confirmedOn uint32
	// No value expires or is reset before nextExpiry, which is 0 if none will.
	nextExpiry unixSeconds
	state      agentlessv1.PollState
	rhythm     rhythm
	// leftAt is when the sensor last left its source, or zero.
	leftAt time.Time
	// waiters are called once, when the sensor is next heard or changes.
	waiters []*func()
}

// Traits are what a dialect knows of a sensor's habits.
type Traits struct {
	// Expiry is how long the sensor says that it may be silent, or 0.
	Expiry time.Duration
	// Sleeps means that the sensor may listen only just after it has sent something.
	Sleeps bool
	// HasWill means that a last will or a bridge will say when the sensor is gone. A broker that
	// loses power sends no wills, so the sensor has to be heard again on each connection.
	HasWill bool
	// Watched means that the sensor has such a will and reports only changes, so its silence means
	// nothing.
	Watched bool
}

// Fact names a part of a sensor's inventory.
type Fact int

// The facts. Offered is the firmware version that the sensor could update to, and Address is its IP
// address.
const (
	Name Fact = iota
	Vendor
	Model
	Serial
	Firmware
	Offered
	Area
	Address
)

// Trust ranks how current a statement about a sensor is. A statement replaces only those of the
// same or a lower rank.
type Trust uint8

const (
	// Stored is a retained or cached state, which can be older than what is known. It only fills gaps.
	Stored Trust = iota
	// recalled is what a controller has stored.
	recalled
	// Current is a live message, or a description that is replaced whenever the device changes.
	Current
)

// TrustOf returns the Trust of a live or a retained message with a sensor's state.
func TrustOf(live bool) Trust {
	if live {
		return Current
	}
	return Stored
}

// unixSeconds is a point in time. It takes 4 bytes where a time.Time takes 24, which matters for
// what each value of each sensor holds.
type unixSeconds uint32

func toSeconds(t time.Time) unixSeconds { return unixSeconds(t.Unix()) }

func (s unixSeconds) add(d time.Duration) unixSeconds { return s + unixSeconds(d/time.Second) }

func (s unixSeconds) since(earlier unixSeconds) time.Duration {
	return (time.Duration(s) - time.Duration(earlier)) * time.Second
}

// fact is a text about a sensor. value is what was last reported, and published is what inventories
// and events have said, which lags behind while changes are held back.
type fact struct {
	value, published string
	// limitedUntil limits the rate of changes: each change moves it on by changeEvery. It is 0
	// before the first change.
	limitedUntil unixSeconds
	trust        Trust
}

// set stores a value, unless the present one is more trusted.
func (f *fact) set(value string, trust Trust) {
	if trust < f.trust {
		return
	}
	f.trust = trust
	if value != f.value {
		f.value = strings.Clone(kind.Text(value))
	}
}

// publish brings published up to date, unless the fact changes too often. before is the old text if
// the change deserves an event, and otherwise "".
func (f *fact) publish() (before string, changed bool) {
	if f.published == f.value {
		return "", false
	}
	if f.published != "" && f.trust == Current {
		now := toSeconds(time.Now())
		if f.limitedUntil.since(now) >= changeBurst*changeEvery {
			return "", false
		}
		before = f.published
		f.limitedUntil = max(f.limitedUntil, now) + unixSeconds(changeEvery/time.Second)
	}
	f.published = f.value
	return before, true
}

// Key returns the sensor's lasting key, which is unique within the source.
func (s *Sensor) Key() string { return s.key }

// Dialect returns the name of the dialect that the sensor speaks.
func (s *Sensor) Dialect() string { return s.dialect }

// Fact returns a fact as it was last reported.
func (s *Sensor) Fact(which Fact) string { return s.facts[which].value }

// HasNamesake reports whether another sensor of the source has the same name.
func (s *Sensor) HasNamesake() bool { return s.table.names[s.Fact(Name)] > 1 }

// ReportFact records a part of the inventory. An empty text is ignored, except for Offered, where
// it means that no update is offered.
func (s *Sensor) ReportFact(which Fact, text string, trust Trust) {
	text = strings.TrimSpace(text)
	if text == "" && which != Offered {
		return
	}
	oldName := s.Fact(Name)
	s.facts[which].set(text, trust)
	if which == Name && trust != recalled {
		s.nameFromBroker = strings.Clone(kind.Text(text))
	}
	if oldName != s.Fact(Name) && s.listed() {
		s.table.countName(oldName, -1)
		s.table.countName(s.Fact(Name), 1)
	}
	s.publishFact(which)
}

// publishFact publishes a fact if it may, and adds the event for a change of firmware.
func (s *Sensor) publishFact(which Fact) {
	before, changed := s.facts[which].publish()
	if changed {
		s.notifyChanged()
	}
	if which == Firmware {
		s.addChangeEvent(firmwareChanged, "", before, s.facts[which].published)
	}
}

// SetMAC records the sensor's hardware address, in the form "00:11:22:aa:bb:cc". The first address
// that it gets stays.
func (s *Sensor) SetMAC(mac string) {
	s.mac = cmp.Or(s.mac, mac)
	if s.mac != "" {
		s.table.byMAC[s.mac] = s
	}
}

// addChangeEvent adds an event for a change from before to after. It does nothing if before is
// empty or too many events wait.
func (s *Sensor) addChangeEvent(eventKind, subject, before, after string) {
	if before != "" && before != after && len(s.events) < maxEvents {
		summary := kind.Text(fmt.Sprintf("%s %s -> %s", cmp.Or(subject, "firmware"), before, after))
		s.events = append(s.events, &fleetv1.Event{Kind: eventKind, Subject: subject, Before: before, After: after, Summary: summary})
	}
}

// notifyChanged has the sensor reported at once, and wakes the orders that wait for it.
func (s *Sensor) notifyChanged() {
	s.markChanged(kind.Urgent)
	s.wake()
}

// listed reports whether the sensor is in its table, and has not left or been removed.
func (s *Sensor) listed() bool { return s.table.sensors[s.key] == s }

// markChanged tells the scheduler that a listed sensor has changed.
func (s *Sensor) markChanged(change kind.Change) {
	if s.listed() {
		s.table.devices.MarkChanged(s.key, change)
	}
}

// Await arranges for wake to be called once: when the sensor is next heard, changes or is removed,
// or at WakeAll. With wanted false it cancels that. The pointer identifies the waiter.
func (s *Sensor) Await(wake *func(), wanted bool) {
	s.waiters = slices.DeleteFunc(s.waiters, func(other *func()) bool { return other == wake })
	if wanted {
		s.waiters = append(s.waiters, wake)
	}
}

func (s *Sensor) wake() {
	for _, wake := range s.waiters {
		(*wake)()
	}
	s.waiters = nil
}
