package sensor

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
)

// keepLeft is how long a sensor that has left is remembered. Controllers keep its desired
// settings and its events for as long.
const keepLeft = 30 * 24 * time.Hour

// The kinds of the events about that.
const sensorLeft, sensorReturned = "sensor.left", "sensor.returned"

// Leave takes a sensor off all lists because its dialect no longer describes it. That may be an
// accident, so it keeps what people have set if it is claimed again.
func (t *Table) Leave(key string) {
	s := t.sensors[key]
	if s == nil {
		return
	}
	s.events = append(s.events, &fleetv1.Event{Kind: sensorLeft, Summary: "left: its description has gone from the broker"})
	if len(t.departed) < maxEvents {
		t.departed = append(t.departed, cmp.Or(s.Fact(Name), key))
	}
	t.departures++
	t.setAside(s)
	t.devices.Leave(key)
	t.devices.PollAgain()
}

// TakeEvents returns the events of the source itself, each once.
func (t *Table) TakeEvents() []*fleetv1.Event {
	var events []*fleetv1.Event
	for _, name := range t.departed {
		summary := fmt.Sprintf("%.100s has left; its settings and events are kept for 30 days", name)
		events = append(events, &fleetv1.Event{Kind: sensorLeft, Subject: name, Summary: kind.Text(summary)})
	}
	if more := t.departures - len(t.departed); more > 0 {
		events = append(events, &fleetv1.Event{Kind: sensorLeft, Summary: fmt.Sprintf("%d more sensors have left", more)})
	}
	t.departed = nil
	t.departures = 0
	return events
}

func (t *Table) setAside(s *Sensor) {
	t.unlist(s)
	s.left = time.Now()
	if len(t.left) < t.limit { // beyond that, controllers remember it
		t.left[s.key] = s
	}
}

// welcome prepares a sensor that had left for its dialect's new description.
func (s *Sensor) welcome() {
	s.claimed = false
	s.live = false
	s.unconfirmed = true
	s.withdrawAll()
	s.since = time.Now()
	s.deaf = s.table.deafTime()
	s.noteReturn()
}

func (s *Sensor) noteReturn() {
	s.events = s.events[:min(len(s.events), maxEvents)]
	s.events = append(s.events, &fleetv1.Event{Kind: sensorReturned, Summary: "returned after it had left"})
	s.changed()
}

// recallLeft takes what a controller has kept of a sensor that has left. It may have returned since.
func (t *Table) recallLeft(key string, kept *fleetv1.Sensor) {
	s := cmp.Or(t.sensors[key], t.left[key])
	switch {
	case s == nil:
		s = &Sensor{table: t, key: strings.Clone(key)}
		t.setAside(s)
	case s.listed() && !s.claimed:
		t.setAside(s)
		t.devices.Leave(key)
	case s.left.IsZero():
		s.left = time.Now()
		s.noteReturn()
	}
	for _, theirs := range kept.GetSettings() {
		s.recallSetting(theirs)
	}
}

func (t *Table) forgetLeft(now time.Time) {
	maps.DeleteFunc(t.left, func(_ string, s *Sensor) bool { return now.Sub(s.left) > keepLeft })
}

// Inherit takes over what people have set for the same device under an earlier key.
func (s *Sensor) Inherit(earlier *Sensor) {
	for _, set := range earlier.settings {
		s.recallSetting(&fleetv1.Setting{Name: set.name, Desired: set.desired, Asked: set.asked})
	}
}
