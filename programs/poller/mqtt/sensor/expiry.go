package sensor

import (
	"time"

	"warren/programs/poller/kind"
)

const (
	// maxAge is how long a value stays valid without being sent again, unless its sensor gives
	// another time.
	maxAge = 8 * 24 * time.Hour
	// maxGap bounds what counts as the usual time between two reports of a value.
	maxGap = time.Hour
	// A value counts as missing once it was absent from wholeReports whole reports in a row.
	wholeReports = 3
	// In partial reports, a value counts as missing if it was in partialReports of them in a row, and
	// is then absent from as many.
	partialReports = 10
)

// Completeness says how many of a sensor's values a message can be expected to have.
type Completeness uint8

const (
	// Partial is a message that may have only some of the values.
	Partial Completeness = iota
	// Whole is a message that usually has all values that the sensor can read.
	Whole
)

// regularity records how regularly a value is in the reports that could have it.
type regularity struct {
	// gap is the number of seconds between the value's last two reports.
	gap uint16
	// streak counts the reports in a row that had the value, and missed counts the reports without
	// it since then.
	streak, missed uint8
	// present means that the value has been reported since the last EndReport.
	present bool
}

// renew records that a value has just been reported live, and sets when it expires or is reset.
func (s *Sensor) renew(v *value, m Meaning, now unixSeconds) {
	if v.reportedAt != 0 && now > v.reportedAt {
		v.gap = uint16(min(now.since(v.reportedAt), maxGap) / time.Second) // within maxGap
	}
	if v.missed > 0 {
		v.streak = 0
		v.missed = 0
	}
	v.present = true
	v.reportedAt = now
	v.validUntil = now.add(maxAge)
	if m.Expiry > 0 {
		v.validUntil = now.add(m.Expiry)
	}
	v.resetsAt = 0
	if m.OffDelay > 0 && v.Kind == Boolean && v.Number != 0 {
		v.resetsAt = now.add(m.OffDelay)
	}
	s.scheduleExpiry(v.validUntil)
	s.scheduleExpiry(v.resetsAt)
}

// EndReport is called after all values of a live message have been reported. covers selects the
// values that the message could have had, and is nil for all. A value that is missing expires only
// when twice its usual gap has passed, since some sensors send a few values often and the rest
// seldom.
func (s *Sensor) EndReport(completeness Completeness, covers func(name string) bool) {
	for i := range s.values {
		v := &s.values[i]
		if v.validUntil == 0 || (covers != nil && !covers(v.name)) {
			continue
		}
		if v.present {
			v.present = false
			v.streak = min(v.streak+1, partialReports)
			continue
		}
		v.missed = min(v.missed+1, partialReports)
		missingFromWhole := completeness == Whole && v.missed >= wholeReports
		missingFromPartial := v.streak == partialReports && v.missed == partialReports
		if missingFromWhole || missingFromPartial {
			v.validUntil = min(v.validUntil, v.reportedAt+2*unixSeconds(v.gap))
			s.scheduleExpiry(v.validUntil)
		}
	}
}

// Withdraw expires a value at once. It is valid again when it is next reported.
func (s *Sensor) Withdraw(name string) {
	if v := s.value(name); v != nil && v.validUntil != 0 {
		v.validUntil = 0
		s.markChanged(kind.Urgent)
	}
}

// withdrawAll expires the values of a sensor that has gone offline, so that they do not come back
// with it. Battery values stay, or the alert for a low battery would end although nobody has
// replaced it.
func (s *Sensor) withdrawAll() {
	for i := range s.values {
		if v := &s.values[i]; v.battery == NoBattery {
			v.validUntil = 0
		}
	}
}

// scheduleExpiry makes sure that expire looks at the values once when has passed. 0 means never.
func (s *Sensor) scheduleExpiry(when unixSeconds) {
	if when != 0 && (s.nextExpiry == 0 || when < s.nextExpiry) {
		s.nextExpiry = when
	}
}

// expire ends the values that have expired, and resets the booleans whose OffDelay has passed.
func (s *Sensor) expire(now unixSeconds) {
	if s.nextExpiry == 0 || now <= s.nextExpiry {
		return
	}
	s.nextExpiry = 0
	for i := range s.values {
		v := &s.values[i]
		if v.resetsAt != 0 && now > v.resetsAt {
			v.Value = Bool(false, "")
			v.resetsAt = 0
			s.markChanged(kind.Urgent)
		}
		if v.validUntil != 0 && now > v.validUntil {
			v.validUntil = 0
			s.markChanged(kind.Urgent)
		}
		s.scheduleExpiry(v.validUntil)
		s.scheduleExpiry(v.resetsAt)
	}
}
