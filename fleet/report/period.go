package report

import (
	"time"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
)

// MonthLayout is the time layout in which people type a month.
const MonthLayout = "2006-01"

// MonthPeriod returns the part of a calendar month that a request's month and until select, in
// now's time zone. until is an RFC 3339 time, or a date whose whole day is included. The period
// ends at now at the latest. If month and until are both empty, it is the last whole month.
func MonthPeriod(month, until string, now time.Time) (from, to time.Time, err error) {
	refuse := func(hint, format string, args ...any) (_, _ time.Time, err error) {
		return from, to, rpc.Refuse(connect.CodeInvalidArgument, hint, format, args...)
	}
	startOfMonth := func(t time.Time) time.Time { return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, now.Location()) }

	from = startOfMonth(now).AddDate(0, -1, 0)
	if until != "" {
		if to, err = time.Parse(time.RFC3339, until); err == nil {
			to = to.In(now.Location())
		} else if to, err = time.ParseInLocation(time.DateOnly, until, now.Location()); err == nil {
			to = to.AddDate(0, 0, 1)
		} else {
			return refuse("--until "+now.Format(time.DateOnly), "%.40q is not a date", until)
		}
		from = startOfMonth(to.Add(-time.Nanosecond))
	}
	if month != "" {
		if from, err = time.ParseInLocation(MonthLayout, month, now.Location()); err != nil {
			return refuse("--month "+now.Format(MonthLayout), "%.40q is not a month", month)
		}
	}

	switch end := from.AddDate(0, 1, 0); {
	case !from.Before(now):
		return refuse("--month "+now.Format(MonthLayout), "the month %s has not begun", from.Format(MonthLayout))
	case until == "":
		to = end
	case !to.After(from) || to.After(end):
		return refuse("only one of --month and --until", "%s is not in the month %s", until, month)
	}
	if to.After(now) {
		to = now
	}
	return from, to, nil
}
