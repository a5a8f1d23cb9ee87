package winfacts

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Event is an entry of the event log.
type Event struct {
	Provider struct {
		Name string `xml:",attr"`
	} `xml:"System>Provider"`
	ID      uint32 `xml:"System>EventID"`
	Level   uint8  `xml:"System>Level"`
	Created struct {
		Time time.Time `xml:"SystemTime,attr"`
	} `xml:"System>TimeCreated"`
	Record uint64 `xml:"System>EventRecordID"`
	// Writer has the SID of the account that wrote the event.
	Writer struct {
		UserID string `xml:",attr"`
	} `xml:"System>Security"`
	Data []struct {
		Name  string `xml:",attr"`
		Value string `xml:",chardata"`
	} `xml:"EventData>Data"`
}

// ParseEvent reads the XML that EvtRender gives, which may hold characters that XML forbids.
func ParseEvent(text string) (e Event, err error) {
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0xfffe || r == 0xffff {
			return ' '
		}
		return r
	}, text)
	if err := xml.Unmarshal([]byte(text), &e); err != nil {
		return Event{}, fmt.Errorf("read an event: %w", err)
	}
	return e, nil
}

func (e Event) value(name string) string {
	for _, d := range e.Data {
		if d.Name == name {
			return d.Value
		}
	}
	return ""
}

// Values stands in for the message of a source that has left no texts.
func (e Event) Values() string {
	var all []string
	for _, d := range e.Data {
		if value := strings.TrimSpace(d.Value); value != "" {
			all = append(all, value)
		}
	}
	return strings.Join(all, "; ")
}

// The Security log's events for a login and a failed one.
const (
	LoggedOn    = 4624
	LogonFailed = 4625
)

// IsLogin tells a person's login at the machine or by Remote Desktop from those of
// services, file shares and the window manager. An administrator's is logged twice,
// with and without elevation, and counts once.
func (e Event) IsLogin() bool {
	return e.isPersonsLogon() && slices.Contains([]string{"2", "10", "11", "12"}, e.value("LogonType"))
}

func (e Event) isPersonsLogon() bool {
	sid := e.value("TargetUserSid")
	person := strings.HasPrefix(sid, "S-1-5-21-") || strings.HasPrefix(sid, "S-1-12-1-") // the latter are Entra ID's
	twin := e.isLinked() && e.isElevated()
	return e.ID == LoggedOn && person && !twin
}

// isLinked tells one of the two logons of an administrator.
func (e Event) isLinked() bool {
	linked := e.value("TargetLinkedLogonId")
	return linked != "" && linked != "0x0"
}

func (e Event) isElevated() bool { return e.value("ElevatedToken") == "%%1842" }

// MaxEvents bounds a Digest.
const MaxEvents = 25

// Digest gathers errors and warnings, with one entry for those that repeat.
type Digest struct {
	entries map[eventKind]*fleetv1.LoggedEvent
}

type eventKind struct {
	log, source string
	level       uint8
	id          uint32
}

// Add takes each log's events newest first. It gives the entry where e is its first
// event, for the caller to fill in the message, and else nil.
func (d *Digest) Add(log string, e Event) *fleetv1.LoggedEvent {
	kind := eventKind{log, e.Provider.Name, e.Level, e.ID}
	if known := d.entries[kind]; known != nil {
		known.Count++
		return nil
	}
	if e.Level < 1 || e.Level > 3 {
		return nil
	}
	if d.entries == nil {
		d.entries = map[eventKind]*fleetv1.LoggedEvent{}
	}
	d.entries[kind] = &fleetv1.LoggedEvent{Time: e.Created.Time.UnixMilli(), Log: log, Level: levels()[e.Level-1], Source: e.Provider.Name, Id: e.ID, Count: 1}
	return d.entries[kind]
}

func levels() []string { return []string{"critical", "error", "warning"} }

// Entries are the gravest first, and of those the newest. Any user can write to the
// Application log, so it displaces entries of the System log only down to half.
func (d *Digest) Entries() []*fleetv1.LoggedEvent {
	var all []*fleetv1.LoggedEvent
	system := 0
	for _, e := range d.entries {
		all = append(all, e)
		if e.GetLog() == "System" {
			system++
		}
	}
	slices.SortFunc(all, func(a, b *fleetv1.LoggedEvent) int {
		return cmp.Or(slices.Index(levels(), a.GetLevel())-slices.Index(levels(), b.GetLevel()), cmp.Compare(b.GetTime(), a.GetTime()),
			cmp.Compare(a.GetLog(), b.GetLog()), cmp.Compare(a.GetSource(), b.GetSource()), cmp.Compare(a.GetId(), b.GetId()))
	})
	var out []*fleetv1.LoggedEvent
	room := MaxEvents - min(system, MaxEvents/2)
	for _, e := range all {
		if e.GetLog() != "System" {
			if room--; room < 0 {
				continue
			}
		}
		if len(out) < MaxEvents {
			out = append(out, e)
		}
	}
	return out
}
