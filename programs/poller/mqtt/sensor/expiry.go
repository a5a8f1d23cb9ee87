package sensor

import (
	"time"

	"warren/programs/poller/kind"
)

const (
	// maxValueAge is how long a value stays valid after its last report, unless the sensor gives an
	// expiry time of its own.
	maxValueAge = 8 * 24 * time.Hour
	// maxGap caps the recorded time between two reports of a value.
	maxGap = time.Hour
	// A value counts as missing once it has been absent from wholeReportsToMiss whole reports in a
	// row.
	wholeReportsToMiss = 3
	// With partial reports, a value counts as missing if it was in partialReportsToMiss reports in
	// a row, and is then absent from as many.
	partialReportsToMiss = 10
)

// Completeness says how many of a sensor's values a message can be expected to have.
type Completeness uint8

const (
	// Partial is a message that may have only some of the values.
	Partial Completeness = iota
	// Whole is a message that usually has all values that the sensor can read.
	Whole
)

// regularity records how regularly a value appears in the reports that could contain it.
type regularity struct {
	// gapSeconds is the time between the value's last two reports.
	gapSeconds uint16
	// streak counts the consecutive reports that contained the value. missed counts the reports
	// without the value since then.
	streak, missed uint8
	// inCurrentReport is true if the value has been reported since the last call of EndReport.
	inCurrentReport bool
}

// renewValue records that a value has just been reported live. It sets the time at which the value
// expires and, for a boolean with an OffDelay, the time at which it is reset.
func (s *Sensor) renewValue(v *trackedValue, traits ValueTraits, now unixSeconds) {
	if v.reportedAt != 0 && now > v.reportedAt {
		v.gapSeconds = uint16(min(now.since(v.reportedAt), maxGap) / time.Second) // maxGap fits in a uint16
	}
	if v.missed > 0 {
		v.streak = 0
		v.missed = 0
	}

	v.inCurrentReport = true
	v.reportedAt = now
	v.validUntil = now.add(maxValueAge)
	if traits.Expiry > 0 {
		v.validUntil = now.add(traits.Expiry)
	}

	v.resetsAt = 0
	if traits.OffDelay > 0 && v.Kind == Boolean && v.Number != 0 {
		v.resetsAt = now.add(traits.OffDelay)
	}
	s.scheduleExpiry(v.validUntil)
	s.scheduleExpiry(v.resetsAt)
}

// EndReport expires the values that the sensor has stopped sending. A dialect calls it after it has
// reported all values of a live message. covers selects the values that the message could have
// contained; nil selects all.
//
// A missing value does not expire until twice its last gap between reports has passed, because some
// sensors send a few values often and the rest seldom.
func (s *Sensor) EndReport(completeness Completeness, covers func(name string) bool) {
	for i := range s.values {
		v := &s.values[i]
		// Skip the values that have expired already, and those that the message could not have
		// contained.
		if v.validUntil == 0 || (covers != nil && !covers(v.name)) {
			continue
		}
		if v.inCurrentReport {
			v.inCurrentReport = false
			v.streak = min(v.streak+1, partialReportsToMiss)
			continue
		}

		v.missed = min(v.missed+1, partialReportsToMiss)
		missingFromWhole := completeness == Whole && v.missed >= wholeReportsToMiss
		missingFromPartial := v.streak == partialReportsToMiss && v.missed == partialReportsToMiss
		if missingFromWhole || missingFromPartial {
			v.validUntil = min(v.validUntil, v.reportedAt+2*unixSeconds(v.gapSeconds))
			s.scheduleExpiry(v.validUntil)
		}
	}
}

// ExpireValue expires a value at once. The value becomes valid again when it is next reported.
func (s *Sensor) ExpireValue(name string) {
	if v := s.findValue(name); v != nil && v.validUntil != 0 {
		v.validUntil = 0
		s.markChanged(kind.Urgent)
	}
}

// expireAllButBattery expires the values of a sensor that has gone offline, so that the old values
// do not reappear when the sensor returns. Battery values stay valid, because otherwise the alert
// for a low battery would end although nobody has replaced the battery.
func (s *Sensor) expireAllButBattery() {
	for i := range s.values {
		if v := &s.values[i]; v.battery == NoBattery {
			v.validUntil = 0
		}
	}
}

// scheduleExpiry makes sure that expireDueValues checks the values once deadline has passed. A
// deadline of 0 is ignored.
func (s *Sensor) scheduleExpiry(deadline unixSeconds) {
	if deadline != 0 && (s.nextExpiry == 0 || deadline < s.nextExpiry) {
		s.nextExpiry = deadline
	}
}

// expireDueValues expires the values whose time is up, and resets the booleans whose OffDelay has
// passed.
func (s *Sensor) expireDueValues(now unixSeconds) {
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
