package job

import (
	"time"
	_ "time/tzdata" // Windows has no IANA zones, and Debian 13 lacks older names such as Asia/Calcutta

	cron "github.com/netresearch/go-cron"

	jobv1 "warren/api/warren/job/v1"
)

// AtLayout is that of Schedule.at.
const AtLayout = "2006-01-02T15:04"

// lastMinute, some thousand years on, bounds numbers that come from others.
const lastMinute = 1 << 29

// Schedule says when the runs of a job are due. It counts in wall-clock minutes
// since 1970, so a run has the same number in every time zone, and one number also
// on the night when clocks go back.
type Schedule struct {
	at     uint64
	every  cron.Schedule
	window *window
	zone   string

	extended bool
}

// ParseSchedule checks s, which may be nil. The zone is looked up by Zone.
func ParseSchedule(s *jobv1.Schedule) (out Schedule, err error) {
	out.zone = s.GetZone()
	if s.GetAt() != "" {
		at, err := time.Parse(AtLayout, s.GetAt())
		if err != nil || at.Unix() <= 0 || Minute(at) >= lastMinute {
			return out, invalid("%.40q is not a time such as 2030-01-31T03:00", s.GetAt())
		}
		out.at = Minute(at)
	}
	if every := s.GetEvery(); every != "" {
		if out.every, out.extended, err = parseCron(every); err != nil {
			return out, err
		}
	}
	if s.GetWindow() != "" {
		out.window, err = parseWindow(s.GetWindow())
	}
	return out, err
}

// Zone is the one that the schedule names, else own.
func (s Schedule) Zone(own *time.Location) (*time.Location, error) {
	if s.zone == "" {
		return own, nil
	}
	zone, err := time.LoadLocation(s.zone)
	if err != nil || s.zone == "Local" {
		return nil, invalid("the time zone %.40q is not known here: use a name such as Europe/Berlin", s.zone)
	}
	return zone, nil
}

// Minute is what the wall clock shows at t, in t's zone.
func Minute(t time.Time) uint64 {
	_, offset := t.Zone()
	return uint64(max(0, t.Unix()+int64(offset)) / 60)
}

// When is the first time at which the wall clock of a zone shows a minute, or has
// skipped it.
func When(minute uint64, zone *time.Location) time.Time {
	return reaches(minute, time.Time{}.In(zone))
}

// reaches is the first time from t on at which the wall clock of t's zone shows a
// minute or a later one.
func reaches(minute uint64, t time.Time) time.Time {
	wall := wallClock(minute)
	if earliest := wall.Add(-26 * time.Hour); t.Before(earliest) {
		t = earliest.In(t.Location())
	}
	for {
		_, offset := t.Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(t.Location())
		if !at.After(t) {
			return t
		}
		_, end := t.ZoneBounds()
		if !end.After(t) || at.Before(end) {
			return at
		}
		t = end
	}
}

func wallClock(minute uint64) time.Time {
	return time.Unix(int64(min(minute, 2*lastMinute))*60, 0).UTC()
}

// Recurs tells whether the job has numbered runs.
func (s Schedule) Recurs() bool { return s.every != nil }

// Extended tells whether the schedule has #, L or W, which older members cannot read.
func (s Schedule) Extended() bool { return s.extended }

// Next is the first run of a recurring job after a minute; 0 if there is none.
func (s Schedule) Next(after uint64) uint64 {
	if after >= lastMinute {
		return 0
	}
	next := s.every.Next(wallClock(max(after+1, s.at) - 1))
	if next.IsZero() {
		return 0
	}
	return Minute(next)
}

// Latest is the last run of a recurring job after one minute and up to another; 0 if
// there is none.
func (s Schedule) Latest(after, upTo uint64) uint64 {
	due := func(after uint64) bool {
		next := s.Next(after)
		return next != 0 && next <= upTo
	}
	if !due(after) {
		return 0
	}
	for end := upTo; end-after > 1; { // a run follows after, none follows end
		if middle := after + (end-after)/2; due(middle) {
			after = middle
		} else {
			end = middle
		}
	}
	return s.Next(after)
}

// Start is the first time from now on at which a run may start, in now's zone. The
// run is 0 for a job that does not recur.
func (s Schedule) Start(run uint64, now time.Time) time.Time {
	for start := now; ; { // again where clocks skip the whole window
		minute := max(Minute(start), min(max(s.at, run), lastMinute))
		if s.window != nil {
			minute = s.window.from(minute)
		}
		next := reaches(minute, start)
		if next.Equal(start) {
			return start
		}
		start = next
	}
}
