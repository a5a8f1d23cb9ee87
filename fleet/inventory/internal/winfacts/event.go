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

// ParseEvent parses the XML that EvtRender produces. That text may hold characters that XML
// forbids, so they are replaced by spaces first.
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

// dataValue returns the named value of the event's data, or "" if there is none.
func (e Event) dataValue(name string) string {
	for _, d := range e.Data {
		if d.Name == name {
			return d.Value
		}
	}
	return ""
}

// Values joins the event's data values. The result replaces the message if the event's source has
// installed no message texts.
func (e Event) Values() string {
	var all []string
	for _, d := range e.Data {
		if value := strings.TrimSpace(d.Value); value != "" {
			all = append(all, value)
		}
	}
	return strings.Join(all, "; ")
}

// The IDs of the Security log's events for a successful and a failed login.
const (
	LoggedOn    = 4624
	LogonFailed = 4625
)

// IsLogin reports whether e is a person's login at the machine or by Remote Desktop, as opposed to
// a logon of a service, a file share or the window manager. Windows logs an administrator's login
// twice, with and without elevation; only one of the two events counts.
func (e Event) IsLogin() bool {
	return e.isHumanLogon() && slices.Contains([]string{"2", "10", "11", "12"}, e.dataValue("LogonType"))
}

func (e Event) isHumanLogon() bool {
	sid := e.dataValue("TargetUserSid")
	isPerson := strings.HasPrefix(sid, "S-1-5-21-") || strings.HasPrefix(sid, "S-1-12-1-") // the latter are Entra ID's
	isDuplicate := e.isLinked() && e.isElevated()
	return e.ID == LoggedOn && isPerson && !isDuplicate
}

// isLinked reports whether e is one of the pair of logons that Windows creates for an
// administrator.
func (e Event) isLinked() bool {
	linked := e.dataValue("TargetLinkedLogonId")
	return linked != "" && linked != "0x0"
}

// isElevated reports whether the logon's token is elevated. "%%1842" is the event log's code for
// "Yes".
func (e Event) isElevated() bool { return e.dataValue("ElevatedToken") == "%%1842" }

// MaxEvents bounds the number of entries that Digest.Entries returns.
const MaxEvents = 25

// Digest collects errors and warnings, and counts repeated events in a single entry. The zero value
// is ready to use.
type Digest struct {
	entries map[eventKind]*fleetv1.LoggedEvent
}

type eventKind struct {
	log, source string
	level       uint8
	id          uint32
}

// Add counts an event of the named log. The caller must add each log's events newest first. If e
// starts a new entry, Add returns that entry, so that the caller can fill in the message. Otherwise
// it returns nil.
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
	d.entries[kind] = &fleetv1.LoggedEvent{Time: e.Created.Time.UnixMilli(), Log: log, Level: levelNames()[e.Level-1], Source: e.Provider.Name, Id: e.ID, Count: 1}
	return d.entries[kind]
}

// levelNames returns the names of the event levels 1 to 3.
func levelNames() []string { return []string{"critical", "error", "warning"} }

// Entries returns at most MaxEvents entries, the most severe first and, within a level, the newest
// first. Any user can write to the Application log, so up to half of the places are reserved for
// the System log.
func (d *Digest) Entries() []*fleetv1.LoggedEvent {
	var all []*fleetv1.LoggedEvent
	systemEntries := 0
	for _, e := range d.entries {
		all = append(all, e)
		if e.GetLog() == "System" {
			systemEntries++
		}
	}

	slices.SortFunc(all, func(a, b *fleetv1.LoggedEvent) int {
		return cmp.Or(slices.Index(levelNames(), a.GetLevel())-slices.Index(levelNames(), b.GetLevel()), cmp.Compare(b.GetTime(), a.GetTime()),
			cmp.Compare(a.GetLog(), b.GetLog()), cmp.Compare(a.GetSource(), b.GetSource()), cmp.Compare(a.GetId(), b.GetId()))
	})

	var out []*fleetv1.LoggedEvent
	roomForOtherLogs := MaxEvents - min(systemEntries, MaxEvents/2)
	for _, e := range all {
		if e.GetLog() != "System" {
			if roomForOtherLogs--; roomForOtherLogs < 0 {
				continue
			}
		}
		if len(out) < MaxEvents {
			out = append(out, e)
		}
	}
	return out
}
