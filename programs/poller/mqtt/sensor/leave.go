package sensor

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// keepLeft is how long a sensor that has left is remembered. Controllers keep its desired
// settings and its events for as long.
const keepLeft = 30 * 24 * time.Hour

// The kinds of the events for a sensor that leaves or returns.
const (
	sensorLeft     = "sensor.left"
	sensorReturned = "sensor.returned"
)

// Leave takes a sensor off all lists because its description has gone from the broker. That may be
// an accident, so the sensor keeps what people have set, in case it is claimed again.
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

// TakeEvents returns the events of the source itself, each only once.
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

// setAside moves a sensor from the listed sensors to those that have left.
func (t *Table) setAside(s *Sensor) {
	t.unlist(s)
	s.leftAt = time.Now()
	if len(t.left) < t.limit { // beyond the limit, only the controllers remember it
		t.left[s.key] = s
	}
}

// resetForReturn prepares a sensor that had left for its dialect's new description.
func (s *Sensor) resetForReturn() {
	s.claimed = false
	s.live = false
	s.unconfirmed = true
	s.withdrawAll()
	s.waitingSince = time.Now()
	s.tableDeaf = s.table.deafTime()
	s.addReturnEvent()
}

func (s *Sensor) addReturnEvent() {
	s.events = s.events[:min(len(s.events), maxEvents)]
	s.events = append(s.events, &fleetv1.Event{Kind: sensorReturned, Summary: "returned after it had left"})
	s.notifyChanged()
}

// recallLeft takes in what a controller has kept of a sensor that has left. The sensor may have
// returned since.
func (t *Table) recallLeft(key string, kept *fleetv1.Sensor) {
	s := cmp.Or(t.sensors[key], t.left[key])
	switch {
	case s == nil:
		s = &Sensor{table: t, key: strings.Clone(key)}
		t.setAside(s)
	case s.listed() && !s.claimed: // only an earlier recall has listed it
		t.setAside(s)
		t.devices.Leave(key)
	case s.leftAt.IsZero(): // it has returned, and this poller did not know that it had left
		s.leftAt = time.Now()
		s.addReturnEvent()
	}
	for _, recalledSetting := range kept.GetSettings() {
		s.recallSetting(recalledSetting)
	}
}

// forgetLeft drops the sensors that left more than keepLeft ago.
func (t *Table) forgetLeft(now time.Time) {
	maps.DeleteFunc(t.left, func(_ string, s *Sensor) bool { return now.Sub(s.leftAt) > keepLeft })
}

// Inherit takes over what people have set for the same device under an earlier key.
func (s *Sensor) Inherit(earlier *Sensor) {
	for _, set := range earlier.settings {
		s.recallSetting(&fleetv1.Setting{Name: set.name, Desired: set.desired, Asked: set.askedAt})
	}
}
