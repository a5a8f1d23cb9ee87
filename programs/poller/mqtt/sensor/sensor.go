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

// A fact may change changeBurst times at once, and then once per changeInterval. Further changes
// are held back, and the latest of them is published when the rate allows it.
const (
	changeBurst    = 10
	changeInterval = 5 * time.Minute
)

// The kinds of the events for changes.
const (
	firmwareChanged = "firmware.changed"
	settingChanged  = "setting.changed"
)

// maxEvents bounds the events that wait to be read.
const maxEvents = 64

// Sensor is the state of one device behind a broker.
type Sensor struct {
	Traits
	// Update is the firmware update that a job is working on, or nil.
	Update *Update

	table *Table
	// claimed is true once a dialect has claimed the sensor, and so described it.
	claimed bool
	// seenLive is true once a live message about the sensor has arrived.
	seenLive bool
	// recalled is true once a controller's record of the sensor has been merged.
	recalled     bool
	key, dialect string
	// mac is the sensor's hardware address. build is another name for its firmware version.
	mac, build string
	// nameFromBroker is the sensor's last name that came from the broker, and not from a
	// controller.
	nameFromBroker string
	facts          [Address + 1]fact
	values         []trackedValue
	// omitted records the values and settings for which there was no room. It may be nil.
	omitted *omissions
	// problems are the errors that the sensor itself reports.
	problems []problem
	// settings are sorted by name.
	settings []*setting
	// usualRanges maps a value's name to the usual range that the inventory shows for it.
	usualRanges          map[string][2]float64
	usualRangesChangedAt unixSeconds
	// events wait here until Read returns them.
	events []*fleetv1.Event

	// lastHeard is when the sensor last sent a message, to this or another poller. It is zero if
	// that is not known.
	lastHeard time.Time
	// waitingSince is when this poller last heard the sensor or began to wait for it.
	// downtimeAtWaitStart is the result of Table.totalDowntime at that moment.
	waitingSince        time.Time
	downtimeAtWaitStart time.Duration
	// offlineReason is "silent" or "disconnected" while the sensor is offline. unknownReason says
	// why the sensor's state cannot be known. Either may be empty.
	offlineReason, unknownReason string
	// unconfirmed is true if the sensor is said to be back after it was offline or had left, but
	// has not been heard yet.
	unconfirmed bool
	// unanswered is true if the sensor is silent because it has not answered requests.
	unanswered bool
	// confirmedConnection is the number of the connection on which the sensor or its bridge was
	// last heard.
	confirmedConnection uint32
	// nextExpiry is the earliest time at which a value may expire or be reset, or 0 if none will.
	nextExpiry unixSeconds
	state      agentlessv1.PollState
	rhythm     rhythm
	// leftAt is when the sensor last left its source, or zero.
	leftAt time.Time
	// waiters are called once, when the sensor is next heard or changes.
	waiters []*func()
}

// Traits describe how a sensor behaves. The sensor's dialect sets them.
type Traits struct {
	// Expiry is how long the sensor says that it may be silent, or 0.
	Expiry time.Duration
	// Sleeps means that the sensor may listen only just after it has sent something.
	Sleeps bool
	// HasWill means that a last will or a bridge reports when the sensor is gone. A broker that
	// loses power sends no wills, so such a sensor has to be heard again on each connection.
	HasWill bool
	// MayStaySilent means that the sensor has a will and reports only changes, so its silence is no
	// sign of a failure.
	MayStaySilent bool
}

// Fact names a part of a sensor's inventory.
type Fact int

// The facts. OfferedFirmware is the version that the sensor could update to, and Address is the
// sensor's IP address.
const (
	Name Fact = iota
	Vendor
	Model
	Serial
	Firmware
	OfferedFirmware
	Area
	Address
)

// Trust ranks how current a reported fact is. A report replaces the known fact only if its rank is
// the same or higher.
type Trust uint8

const (
	// Cached is the rank of a retained or cached state, which can be older than the known fact.
	// Such a state only fills gaps.
	Cached Trust = iota
	// recalled is the rank of a controller's record.
	recalled
	// Current is the rank of a live message, and of a description that is replaced whenever the
	// device changes.
	Current
)

// TrustOf returns the Trust of a message with a sensor's state: Current if the message is live, and
// Cached if it is retained.
func TrustOf(live bool) Trust {
	if live {
		return Current
	}
	return Cached
}

// unixSeconds is a point in time. It takes 4 bytes where a time.Time takes 24, which matters
// because there are several timestamps for every value of every sensor.
type unixSeconds uint32

func toUnixSeconds(t time.Time) unixSeconds { return unixSeconds(t.Unix()) }

func (s unixSeconds) add(d time.Duration) unixSeconds { return s + unixSeconds(d/time.Second) }

func (s unixSeconds) since(earlier unixSeconds) time.Duration {
	return (time.Duration(s) - time.Duration(earlier)) * time.Second
}

// fact is a text about a sensor, such as its model or the reported value of a setting.
type fact struct {
	// value is the text that was last reported. published is the text that inventories and events
	// show, which lags behind while the rate limit holds changes back.
	value, published string
	// limitedUntil implements the rate limit. Each change moves it changeInterval further into the
	// future, and changes are held back while it is changeBurst intervals ahead. It is 0 before the
	// first change.
	limitedUntil unixSeconds
	trust        Trust
}

// set stores a value, unless the present value has a higher Trust.
func (f *fact) set(value string, trust Trust) {
	if trust < f.trust {
		return
	}
	f.trust = trust
	if value != f.value {
		f.value = strings.Clone(kind.Text(value))
	}
}

// publish copies f.value to f.published, unless the fact changes too often. before is the
// previously published text if the change should become an event, and "" otherwise.
func (f *fact) publish() (before string, changed bool) {
	if f.published == f.value {
		return "", false
	}

	if f.published != "" && f.trust == Current {
		now := toUnixSeconds(time.Now())
		if f.limitedUntil.since(now) >= changeBurst*changeInterval {
			return "", false
		}
		before = f.published
		f.limitedUntil = max(f.limitedUntil, now) + unixSeconds(changeInterval/time.Second)
	}

	f.published = f.value
	return before, true
}

// Key returns the sensor's stable key, which is unique within the source.
func (s *Sensor) Key() string { return s.key }

// Dialect returns the name of the dialect that the sensor speaks.
func (s *Sensor) Dialect() string { return s.dialect }

// Fact returns a fact as it was last reported.
func (s *Sensor) Fact(factKind Fact) string { return s.facts[factKind].value }

// HasNamesake reports whether another sensor of the source has the same name.
func (s *Sensor) HasNamesake() bool { return s.table.countByName[s.Fact(Name)] > 1 }

// ReportFact records a part of the inventory. An empty text is ignored, except for OfferedFirmware,
// where it means that no update is offered.
func (s *Sensor) ReportFact(factKind Fact, text string, trust Trust) {
	text = strings.TrimSpace(text)
	if text == "" && factKind != OfferedFirmware {
		return
	}

	oldName := s.Fact(Name)
	s.facts[factKind].set(text, trust)
	if factKind == Name && trust != recalled {
		s.nameFromBroker = strings.Clone(kind.Text(text))
	}
	if oldName != s.Fact(Name) && s.isListed() {
		s.table.adjustNameCount(oldName, -1)
		s.table.adjustNameCount(s.Fact(Name), 1)
	}

	s.publishFact(factKind)
}

// publishFact publishes a fact if the rate limit allows it. If the firmware has changed, it also
// adds an event.
func (s *Sensor) publishFact(factKind Fact) {
	before, changed := s.facts[factKind].publish()
	if changed {
		s.notifyChanged()
	}
	if factKind == Firmware {
		s.addChangeEvent(firmwareChanged, "", before, s.facts[factKind].published)
	}
}

// SetMAC records the sensor's hardware address, in the form "00:11:22:aa:bb:cc". A sensor keeps the
// first address that it is given.
func (s *Sensor) SetMAC(mac string) {
	s.mac = cmp.Or(s.mac, mac)
	if s.mac != "" {
		s.table.byMAC[s.mac] = s
	}
}

// addChangeEvent adds an event for a change from before to after. It does nothing if before is
// empty or equal to after, or if too many events are waiting.
func (s *Sensor) addChangeEvent(eventKind, subject, before, after string) {
	if before != "" && before != after && len(s.events) < maxEvents {
		summary := kind.Text(fmt.Sprintf("%s %s -> %s", cmp.Or(subject, "firmware"), before, after))
		s.events = append(s.events, &fleetv1.Event{Kind: eventKind, Subject: subject, Before: before, After: after, Summary: summary})
	}
}

// notifyChanged asks the scheduler to report the sensor at once, and wakes the orders that wait for
// the sensor.
func (s *Sensor) notifyChanged() {
	s.markChanged(kind.Urgent)
	s.wakeWaiters()
}

// isListed reports whether the sensor is in its table, which means that it has neither left nor
// been removed.
func (s *Sensor) isListed() bool { return s.table.sensors[s.key] == s }

// markChanged tells the scheduler that a listed sensor has changed.
func (s *Sensor) markChanged(change kind.Change) {
	if s.isListed() {
		s.table.devices.MarkChanged(s.key, change)
	}
}

// SetWaiter registers wake if waiting is true, and unregisters it otherwise. The pointer identifies
// the waiter. A registered function is called once: when the sensor is next heard, changes or is
// removed, or when Table.WakeAll is called.
func (s *Sensor) SetWaiter(wake *func(), waiting bool) {
	s.waiters = slices.DeleteFunc(s.waiters, func(other *func()) bool { return other == wake })
	if waiting {
		s.waiters = append(s.waiters, wake)
	}
}

func (s *Sensor) wakeWaiters() {
	for _, wake := range s.waiters {
		(*wake)()
	}
	s.waiters = nil
}
