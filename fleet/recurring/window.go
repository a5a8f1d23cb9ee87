package recurring

import (
	"errors"
	"fmt"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

// Window is the times of one recurring window.
type Window struct {
	every    string
	schedule job.Schedule
	zone     *time.Location
	duration time.Duration
	from     time.Time
}

// Period is one time that a window is open. The zero value is none.
type Period struct{ Start, End time.Time }

// Read takes a window that has a schedule, and when it was signed. It is not open before that.
func Read(window *fleetv1.Silence, signed time.Time) (*Window, error) {
	r := &Window{every: window.GetEvery(), duration: time.Duration(window.GetDurationMs()) * time.Millisecond, from: signed}
	if window.GetStart() != 0 {
		r.from = time.UnixMilli(window.GetStart())
	}
	var err error
	if r.schedule, err = job.ParseSchedule(&jobv1.Schedule{Every: r.every, Zone: window.GetZone()}); err != nil {
		return nil, err
	}
	if !r.schedule.Recurs() || r.duration <= 0 {
		return nil, errors.New("a recurring window needs a schedule and a duration")
	}
	if r.zone, err = r.schedule.Zone(time.UTC); err != nil {
		return nil, err
	}
	return r, nil
}

// Check refuses a new window that would never open, or never close.
func (r *Window) Check() error {
	if err := job.CheckNewCron(r.every); err != nil {
		return err
	}
	run := r.schedule.Next(job.Minute(r.from.In(r.zone)))
	if run == 0 {
		return fmt.Errorf("the schedule %.40q never comes", r.every)
	}
	const looked = 2000 // more than a day of minutes
	for range looked {
		next := r.schedule.Next(run)
		if next == 0 || float64(next-run) > r.duration.Minutes() {
			return nil
		}
		run = next
	}
	return errors.New("the window would never close, since it lasts until it opens again")
}

// Around returns the last period that has begun, and the next.
func (r *Window) Around(now time.Time) (last, next Period) {
	// A day more covers any change of the clocks.
	first := job.Minute(r.from.Add(-r.duration - 24*time.Hour).In(r.zone))
	minute := job.Minute(now.In(r.zone))
	if r.from.After(now) {
		minute = job.Minute(r.from.In(r.zone))
	}
	run := r.schedule.Latest(first, minute)
	if run == 0 {
		run = r.schedule.Next(minute)
	}
	for ; run != 0; run = r.schedule.Next(run) {
		start := job.When(run, r.zone)
		p := Period{start, start.Add(r.duration)}
		if start.Before(r.from) {
			p.Start = r.from
		}
		switch {
		case !p.End.After(p.Start):
		case p.Start.After(now):
			return last, p
		default:
			last = p
		}
	}
	return last, Period{}
}

// OpenShare is the share of the time in which the window is open, from its next period on. It
// looks at five weeks or 200 periods, whichever ends first.
func (r *Window) OpenShare(now time.Time) float64 {
	const mostPeriods, horizon = 200, 35 * 24 * time.Hour
	first := r.schedule.Next(job.Minute(now.In(r.zone)))
	run := first
	var open, elapsed time.Duration
	for range mostPeriods {
		if run == 0 || elapsed >= horizon {
			break
		}
		if run = r.schedule.Next(run); run != 0 {
			open += r.duration
			elapsed = job.When(run, r.zone).Sub(job.When(first, r.zone))
		}
	}
	if elapsed <= 0 {
		return 0
	}
	return float64(open) / float64(elapsed)
}
