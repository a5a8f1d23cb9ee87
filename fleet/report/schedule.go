package report

import (
	"cmp"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
)

// Schedule says when a report is due.
type Schedule struct {
	// every is "day", "week" or "month".
	every        string
	hour, minute int
	zone         *time.Location
}

// NewSchedule validates s and returns its Schedule. It does not check the name, the selector, or
// whether the receivers exist.
func NewSchedule(s *fleetv1.ReportSchedule) (Schedule, error) {
	_, zone, err := parseOptions(s.GetReport(), s.GetFormat(), s.GetTimezone(), s.GetLanguage())
	if err != nil {
		return Schedule{}, err
	}

	at, err := time.Parse("15:04", s.GetAt())
	switch {
	case err != nil:
		err = rpc.Refuse(connect.CodeInvalidArgument, "--at 07:00", "%q is not a time of day", s.GetAt())
	case s.GetTimezone() == "Local":
		err = rpc.Refuse(connect.CodeInvalidArgument, "a name such as Europe/Berlin or UTC", "the time zone Local can differ between controllers")
	case !slices.Contains([]string{"day", "week", "month"}, s.GetEvery()):
		err = rpc.Refuse(connect.CodeInvalidArgument, "--every day, week or month", "a report cannot be sent every %q", s.GetEvery())
	case s.GetReport() == Summary && s.GetEvery() != "month":
		err = rpc.Refuse(connect.CodeInvalidArgument, "--every month", "a summary covers a calendar month, so it cannot be sent every %s", s.GetEvery())
	case len(s.GetTo()) == 0:
		err = rpc.Refuse(connect.CodeInvalidArgument, "--to RECEIVER, with a mail receiver from warren alerts notify show", "the report has no receiver")
	}
	return Schedule{every: s.GetEvery(), hour: at.Hour(), minute: at.Minute(), zone: zone}, err
}

// FollowRenames replaces the machine names in a schedule's selector by the machines' current names,
// and clears s.Machines. nameOf returns "" for the ID of a machine that is gone. The selector then
// keeps the old name, which may have passed to the machine's successor.
func FollowRenames(s *fleetv1.ReportSchedule, nameOf func(id string) string) {
	for i, word := range s.GetSelector() {
		if id := s.GetMachines()[word]; id != "" {
			s.Selector[i] = cmp.Or(nameOf(id), word)
		}
	}
	s.Machines = nil
}

// Next returns the first time after now at which the report is due.
func (s Schedule) Next(now time.Time) time.Time { return s.dueTime(now, 1) }

// dueTime returns a time at which the report is due. Offset 0 gives the latest such time up to now,
// -1 the one before it, and 1 the next one.
func (s Schedule) dueTime(now time.Time, offset int) time.Time {
	now = now.In(s.zone)
	// dueInPeriod returns the due time in the nth day, week or month after the current one.
	dueInPeriod := func(n int) time.Time {
		year, month, date := now.Date()
		switch s.every {
		case "month":
			month += time.Month(n)
			date = 1
		case "week":
			// Weeks begin on Monday.
			date += 7*n - int(now.Weekday()+6)%7
		default:
			date += n
		}
		return time.Date(year, month, date, s.hour, s.minute, 0, 0, s.zone)
	}

	if dueInPeriod(0).After(now) {
		offset--
	}
	return dueInPeriod(offset)
}
