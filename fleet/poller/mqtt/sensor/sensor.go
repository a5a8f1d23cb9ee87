package sensor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
)

// A fact may change changeBurst times at once, and then once in changeEvery. Further changes
// are held back, and the last of them is told when its turn comes.
const changeBurst, changeEvery = 10, 5 * time.Minute

// The kinds of events.
const firmwareChanged, settingChanged = "firmware.changed", "setting.changed"

// maxEvents bounds the events that wait to be read.
const maxEvents = 64

// Sensor is one device of a broker.
type Sensor struct {
	Traits
	// Update is the firmware update that a job is working on, or nil.
	Update *Update

	table *Table
	// claimed tells that its dialect has described it, live that a live message was about it, and
	// recalled that a controller has told of it.
	claimed, live, recalled bool
	key, dialect            string
	// build is another name of its firmware's version.
	mac, build string
	// named is the last name that came from the broker.
	named   string
	facts   [Address + 1]fact
	values  []value
	omitted *omissions
	// problems are the errors that it reports itself.
	problems []problem
	// settings are sorted by name.
	settings []*setting
	// usual is what inventories say of the values, and usualAt when that was last worked out.
	usual   map[string][2]float64
	usualAt seconds
	events  []*fleetv1.Event

	// heard is when it last sent something, also to another poller; zero where that is not known.
	heard time.Time
	// since is when this poller last heard it or began to wait for it, and deaf was the table's then.
	since time.Time
	deaf  time.Duration
	// absence is why it is offline, and doubt why nothing can be said of it.
	absence, doubt string
	// unconfirmed tells that it was offline, and only a retained message says otherwise.
	unconfirmed bool
	// unanswered tells that it is silent because it has not answered questions.
	unanswered bool
	// vouched is the table's connection on which it was last heard, or its bridge was.
	vouched uint32
	// No value ends or is reset before due, which is 0 if none will.
	due    seconds
	state  agentlessv1.PollState
	rhythm rhythm
	// left is when it last left its source, or zero.
	left time.Time
	// waiting are called at the next news.
	waiting []*func()
}

// Traits are what a dialect knows of a sensor's habits.
type Traits struct {
	// Expiry is how long it may be silent by its own word, or 0.
	Expiry time.Duration
	// Sleeps tells that it may listen only just after it has sent something.
	Sleeps bool
	// HasWill tells that a last will or a bridge will say when it is gone. A broker that loses
	// power sends no wills, so it has to be heard anew on each connection.
	HasWill bool
	// Watched tells that it has such a will and reports only changes, so silence means nothing.
	Watched bool
}

// Fact names a part of a sensor's inventory.
type Fact int

// The facts. Offered is the version that it could update to, and Address its IP address.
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

// Trust is how current something that is said of a sensor is.
type Trust uint8

const (
	// Stored is a retained or cached state, which can be older than what is known. It only fills gaps.
	Stored Trust = iota
	recalled
	// Current is a live message, or a description that is replaced whenever the device changes.
	Current
)

// TrustOf is that of a message with a sensor's state.
func TrustOf(live bool) Trust {
	if live {
		return Current
	}
	return Stored
}

// seconds is a point in Unix time, for what there is much of.
type seconds uint32

func at(t time.Time) seconds { return seconds(t.Unix()) }

func (s seconds) add(d time.Duration) seconds { return s + seconds(d/time.Second) } //nolint:gosec // a few years at most

func (s seconds) since(earlier seconds) time.Duration {
	return (time.Duration(s) - time.Duration(earlier)) * time.Second
}

// fact is a text as it was last reported, and as inventories and events have told it.
type fact struct {
	value, told string
	// spent is until when the changes so far have used up its allowance; 0 before the first.
	spent seconds
	trust Trust
}

func (f *fact) set(value string, trust Trust) {
	if trust < f.trust {
		return
	}
	f.trust = trust
	if value != f.value {
		f.value = strings.Clone(kind.Text(value))
	}
}

// tell brings told up to date if it may. before is what an event should name, if one is due.
func (f *fact) tell() (before string, changed bool) {
	if f.told == f.value {
		return "", false
	}
	if f.told != "" && f.trust == Current {
		now := at(time.Now())
		if f.spent.since(now) >= changeBurst*changeEvery {
			return "", false
		}
		before, f.spent = f.told, max(f.spent, now)+seconds(changeEvery/time.Second)
	}
	f.told = f.value
	return before, true
}

// Key is lasting, and unique within the source.
func (s *Sensor) Key() string { return s.key }

// Dialect is the name of the one that it speaks.
func (s *Sensor) Dialect() string { return s.dialect }

// Fact is what was last reported.
func (s *Sensor) Fact(which Fact) string { return s.facts[which].value }

// HasNamesake tells whether another sensor of the source has its name.
func (s *Sensor) HasNamesake() bool { return s.table.names[s.Fact(Name)] > 1 }

// Note takes a part of the inventory. An empty text says nothing, except of what is offered.
func (s *Sensor) Note(which Fact, text string, trust Trust) {
	if text = strings.TrimSpace(text); text != "" || which == Offered {
		name := s.Fact(Name)
		s.facts[which].set(text, trust)
		if which == Name && trust != recalled {
			s.named = strings.Clone(kind.Text(text))
		}
		if name != s.Fact(Name) && s.listed() {
			s.table.countName(name, -1)
			s.table.countName(s.Fact(Name), 1)
		}
		s.tell(which)
	}
}

func (s *Sensor) tell(which Fact) {
	before, changed := s.facts[which].tell()
	if changed {
		s.changed()
	}
	if which == Firmware {
		s.event(firmwareChanged, "", before, s.facts[which].told)
	}
}

// SetMAC takes its hardware address, in the form "00:11:22:aa:bb:cc". The first one stays.
func (s *Sensor) SetMAC(mac string) {
	if s.mac = cmp.Or(s.mac, mac); s.mac != "" {
		s.table.byMAC[s.mac] = s
	}
}

func (s *Sensor) event(kindOf, subject, before, after string) {
	if before != "" && before != after && len(s.events) < maxEvents {
		summary := kind.Text(fmt.Sprintf("%s %s -> %s", cmp.Or(subject, "firmware"), before, after))
		s.events = append(s.events, &fleetv1.Event{Kind: kindOf, Subject: subject, Before: before, After: after, Summary: summary})
	}
}

func (s *Sensor) changed() {
	s.news(kind.Urgent)
	s.wake()
}

func (s *Sensor) listed() bool { return s.table.sensors[s.key] == s }

func (s *Sensor) news(news kind.Change) {
	if s.listed() {
		s.table.devices.MarkChanged(s.key, news)
	}
}

// Await has wake called once, when the sensor is next heard, changes or is removed, or at
// WakeAll. With wanted false it takes that back.
func (s *Sensor) Await(wake *func(), wanted bool) {
	s.waiting = slices.DeleteFunc(s.waiting, func(other *func()) bool { return other == wake })
	if wanted {
		s.waiting = append(s.waiting, wake)
	}
}

func (s *Sensor) wake() {
	for _, wake := range s.waiting {
		(*wake)()
	}
	s.waiting = nil
}
