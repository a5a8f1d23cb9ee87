package recurring

import (
	"errors"
	"fmt"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// Window is the parsed schedule of one recurring maintenance window.
type Window struct {
	scheduleText string
	schedule     job.Schedule
	zone         *time.Location
	duration     time.Duration
	// The window is never open before notBefore.
	notBefore time.Time
}

// Period is one stretch of time during which a window is open. The zero value means no period.
type Period struct{ Start, End time.Time }

// Parse returns the Window of a silence that has a schedule. The window is never open before the
// silence's start or, if the silence has no start, before the time when it was signed.
func Parse(silence *fleetv1.Silence, signed time.Time) (*Window, error) {
	w := &Window{scheduleText: silence.GetEvery(), duration: time.Duration(silence.GetDurationMs()) * time.Millisecond, notBefore: signed}
	if silence.GetStart() != 0 {
		w.notBefore = time.UnixMilli(silence.GetStart())
	}

	var err error
	if w.schedule, err = job.ParseSchedule(&jobv1.Schedule{Every: w.scheduleText, Zone: silence.GetZone()}); err != nil {
		return nil, err
	}
	if !w.schedule.Recurs() || w.duration <= 0 {
		return nil, errors.New("a recurring window needs a schedule and a duration")
	}
	if w.zone, err = w.schedule.Zone(time.UTC); err != nil {
		return nil, err
	}
	return w, nil
}

// Check returns an error if a new window would never open, or never close.
func (w *Window) Check() error {
	if err := job.CheckNewCron(w.scheduleText); err != nil {
		return err
	}

	// An opening is a wall-clock minute since 1970, as in job.Schedule. 0 means that there is none.
	opening := w.schedule.Next(job.Minute(w.notBefore.In(w.zone)))
	if opening == 0 {
		return fmt.Errorf("the schedule %.40q never comes", w.scheduleText)
	}

	const maxOpenings = 2000 // enough for more than a day, even at one opening a minute
	// The window closes if any two successive openings are further apart than its duration.
	for range maxOpenings {
		next := w.schedule.Next(opening)
		if next == 0 || float64(next-opening) > w.duration.Minutes() {
			return nil
		}
		opening = next
	}
	return errors.New("the window would never close, since it lasts until it opens again")
}

// Around returns the last period that has begun by now, and the next period. Either can be the zero
// Period.
func (w *Window) Around(now time.Time) (last, next Period) {
	// Find the latest opening, or else the first. An opening is a wall-clock minute since 1970, and
	// 0 means that there is none. The extra day in earliest covers any change of the clocks.
	earliest := job.Minute(w.notBefore.Add(-w.duration - 24*time.Hour).In(w.zone))
	minute := job.Minute(now.In(w.zone))
	if w.notBefore.After(now) {
		minute = job.Minute(w.notBefore.In(w.zone))
	}
	opening := w.schedule.Latest(earliest, minute)
	if opening == 0 {
		opening = w.schedule.Next(minute)
	}

	// Walk forward through the openings, until one begins after now. job.When turns a wall-clock
	// minute into a time.
	for ; opening != 0; opening = w.schedule.Next(opening) {
		start := job.When(opening, w.zone)
		p := Period{start, start.Add(w.duration)}
		if start.Before(w.notBefore) {
			p.Start = w.notBefore
		}
		switch {
		// Skip a period that ends before the window takes effect.
		case !p.End.After(p.Start):
		case p.Start.After(now):
			return last, p
		default:
			last = p
		}
	}
	return last, Period{}
}

// OpenShare returns the share of time, from 0 to 1, during which the window is open. It measures
// from the next opening on, over five weeks or 200 periods, whichever ends first.
func (w *Window) OpenShare(now time.Time) float64 {
	const maxPeriods, horizon = 200, 35 * 24 * time.Hour
	first := w.schedule.Next(job.Minute(now.In(w.zone)))
	opening := first
	var open, elapsed time.Duration

	for range maxPeriods {
		if opening == 0 || elapsed >= horizon {
			break
		}
		if opening = w.schedule.Next(opening); opening != 0 {
			open += w.duration
			elapsed = job.When(opening, w.zone).Sub(job.When(first, w.zone))
		}
	}

	if elapsed <= 0 {
		return 0
	}
	return float64(open) / float64(elapsed)
}
