package sensor

import (
	"time"

	"warren/fleet/poller/kind"
)

const (
	// maxAge is how long a value holds that is not sent again, unless its sensor says otherwise.
	maxAge = 8 * 24 * time.Hour
	// maxGap bounds what counts as the usual time between two reports of a value.
	maxGap = time.Hour
	// A value is missed after wholeReports whole reports without it. In partial reports it is missed
	// if it was in partialReports of them in a row, and is then left out of as many.
	wholeReports, partialReports = 3, 10
)

// Completeness is how much a message may leave out.
type Completeness uint8

const (
	// Partial is a message that may have only some of the values.
	Partial Completeness = iota
	// Whole is one that usually has all values that the sensor can read.
	Whole
)

// attendance is how regularly a value is in the reports that could have it.
type attendance struct {
	// gap is the number of seconds between its last two reports.
	gap uint16
	// streak counts the reports in a row that had it, and missed those since.
	streak, missed uint8
	// present tells that it has been reported since the last EndReport.
	present bool
}

// renew dates a value that has just been reported live.
func (s *Sensor) renew(v *value, m Meaning, now seconds) {
	if v.reported != 0 && now > v.reported {
		v.gap = uint16(min(now.since(v.reported), maxGap) / time.Second) //nolint:gosec // within maxGap
	}
	if v.missed > 0 {
		v.streak = 0
		v.missed = 0
	}
	v.present = true
	v.reported = now
	v.until = now.add(maxAge)
	if m.Expiry > 0 {
		v.until = now.add(m.Expiry)
	}
	v.resets = 0
	if m.OffDelay > 0 && v.Kind == Boolean && v.Number != 0 {
		v.resets = now.add(m.OffDelay)
	}
	s.expireBy(v.until)
	s.expireBy(v.resets)
}

// EndReport follows the values of a live message. covers names those that it could have had, and
// may be nil for all. A value that is missed ends once twice its usual gap has passed, since some
// sensors send a few values often and the rest seldom.
func (s *Sensor) EndReport(c Completeness, covers func(name string) bool) {
	for i := range s.values {
		v := &s.values[i]
		if v.until == 0 || covers != nil && !covers(v.name) {
			continue
		}
		if v.present {
			v.present = false
			v.streak = min(v.streak+1, partialReports)
			continue
		}
		v.missed = min(v.missed+1, partialReports)
		if c == Whole && v.missed >= wholeReports || v.streak == partialReports && v.missed == partialReports {
			v.until = min(v.until, v.reported+2*seconds(v.gap))
			s.expireBy(v.until)
		}
	}
}

// Withdraw ends a value until it is reported again.
func (s *Sensor) Withdraw(name string) {
	if v := s.value(name); v != nil && v.until != 0 {
		v.until = 0
		s.news(kind.Urgent)
	}
}

// withdrawAll ends the values of a sensor that has gone offline, so that they do not return with
// it. A battery stays, or its alert would end although nobody has replaced it.
func (s *Sensor) withdrawAll() {
	for i := range s.values {
		if v := &s.values[i]; v.battery == NoBattery {
			v.until = 0
		}
	}
}

// expireBy has expire look at the values after a time, unless that is 0.
func (s *Sensor) expireBy(when seconds) {
	if when != 0 && (s.due == 0 || when < s.due) {
		s.due = when
	}
}

// expire ends and resets the values whose time has come.
func (s *Sensor) expire(now seconds) {
	if s.due == 0 || now <= s.due {
		return
	}
	s.due = 0
	for i := range s.values {
		v := &s.values[i]
		if v.resets != 0 && now > v.resets {
			v.Value = Bool(false, "")
			v.resets = 0
			s.news(kind.Urgent)
		}
		if v.until != 0 && now > v.until {
			v.until = 0
			s.news(kind.Urgent)
		}
		s.expireBy(v.until)
		s.expireBy(v.resets)
	}
}
