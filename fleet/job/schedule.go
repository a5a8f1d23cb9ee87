package job

import (
	"time"
	_ "time/tzdata" // Windows has no IANA zones, and Debian 13 lacks older names such as Asia/Calcutta

	cron "github.com/netresearch/go-cron"

	jobv1 "warren/api/warren/job/v1"
)

// AtLayout is the time layout of the field "at" in a job's schedule.
const AtLayout = "2006-01-02T15:04"

// lastMinute, about a thousand years after 1970, bounds the minute numbers that other nodes send.
const lastMinute = 1 << 29

// Schedule says when the runs of a job are due. A run's number is its wall-clock minute since
// 1970, so it is the same in every time zone, and unique even on the night when clocks go back.
type Schedule struct {
	at     uint64 // no run starts before this minute
	every  cron.Schedule
	window *window
	zone   string
}

// ParseSchedule checks s, which may be nil. The zone is looked up by Zone.
func ParseSchedule(s *jobv1.Schedule) (out Schedule, err error) {
	out.zone = s.GetZone()
	if s.GetAt() != "" {
		at, err := time.Parse(AtLayout, s.GetAt())
		if err != nil || at.Unix() <= 0 || Minute(at) >= lastMinute {
			return out, invalidf("%.40q is not a time such as 2030-01-31T03:00", s.GetAt())
		}
		out.at = Minute(at)
	}

	if every := s.GetEvery(); every != "" {
		if out.every, err = parseCron(every); err != nil {
			return out, err
		}
	}

	if s.GetWindow() != "" {
		out.window, err = parseWindow(s.GetWindow())
	}
	return out, err
}

// Zone returns the time zone that the schedule names, or fallback if it names none.
func (s Schedule) Zone(fallback *time.Location) (*time.Location, error) {
	if s.zone == "" {
		return fallback, nil
	}
	zone, err := time.LoadLocation(s.zone)
	if err != nil || s.zone == "Local" {
		return nil, invalidf("the time zone %.40q is not known here: use a name such as Europe/Berlin", s.zone)
	}
	return zone, nil
}

// Minute returns the wall-clock time at t, in t's zone, as minutes since 1970.
func Minute(t time.Time) uint64 {
	_, offset := t.Zone()
	return uint64(max(0, t.Unix()+int64(offset)) / 60)
}

// When returns the first time at which the wall clock in zone shows minute, or has skipped it.
func When(minute uint64, zone *time.Location) time.Time {
	return firstTimeAtMinute(minute, time.Time{}.In(zone))
}

// firstTimeAtMinute returns the first time, at or after t, at which the wall clock of t's zone
// shows minute or a later minute.
func firstTimeAtMinute(minute uint64, t time.Time) time.Time {
	wall := wallClock(minute)
	// Skip ahead to a time at which no zone can have reached that minute.
	if earliest := wall.Add(-26 * time.Hour); t.Before(earliest) {
		t = earliest.In(t.Location())
	}

	// Try each of the zone's offsets from UTC in turn, such as summer and winter time.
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

// wallClock returns a wall-clock minute as a date and time in UTC.
func wallClock(minute uint64) time.Time {
	return time.Unix(int64(min(minute, 2*lastMinute))*60, 0).UTC()
}

// Recurs reports whether the job is recurring, and so has numbered runs.
func (s Schedule) Recurs() bool { return s.every != nil }

// Next returns the number of a recurring job's first run after a minute, or 0 if there is none.
func (s Schedule) Next(after uint64) uint64 {
	if after >= lastMinute {
		return 0
	}

	// The library returns the first run after a time. If the schedule starts later (s.at), ask from
	// the minute before that start.
	next := s.every.Next(wallClock(max(after+1, s.at) - 1))
	if next.IsZero() {
		return 0
	}
	return Minute(next)
}

// Latest returns the number of a recurring job's last run in the minutes (after, upTo], or 0 if
// there is none.
func (s Schedule) Latest(after, upTo uint64) uint64 {
	hasRunAfter := func(after uint64) bool {
		next := s.Next(after)
		return next != 0 && next <= upTo
	}
	if !hasRunAfter(after) {
		return 0
	}

	// Binary search: some run is later than the minute after, and none is later than end.
	for end := upTo; end-after > 1; {
		if middle := after + (end-after)/2; hasRunAfter(middle) {
			after = middle
		} else {
			end = middle
		}
	}
	return s.Next(after)
}

// Start returns the first time, at or after now and in now's zone, at which a run may start. run
// is 0 for a job that does not recur.
func (s Schedule) Start(run uint64, now time.Time) time.Time {
	for start := now; ; { // repeats if a clock change skips the whole window
		minute := max(Minute(start), min(max(s.at, run), lastMinute))
		if s.window != nil {
			minute = s.window.nextOpenMinute(minute)
		}

		next := firstTimeAtMinute(minute, start)
		if next.Equal(start) {
			return start
		}
		start = next
	}
}
