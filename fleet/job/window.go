package job

import (
	"slices"
	"strings"
	"time"
)

const minutesPerDay = 24 * 60

// window is the time of day in which a job's runs may start. It opens on certain weekdays, and may
// close on the following day.
type window struct {
	days          [7]bool // by time.Weekday
	opens, length uint64  // in minutes; opens counts from midnight
}

// parseWindow reads "22:00-05:00", "sat,sun 01:00-06:00" or "mon-fri 18:00-24:00".
func parseWindow(text string) (*window, error) {
	errMalformed := invalidf(`%.60q is not a window such as "22:00-05:00" or "mon-fri 18:00-23:00"`, text)
	fields := strings.Fields(strings.ToLower(strings.ReplaceAll(text, ",", " ")))
	if len(fields) == 0 {
		return nil, errMalformed
	}

	from, to, _ := strings.Cut(fields[len(fields)-1], "-")
	opens, err := time.Parse("15:04", from)
	if err != nil {
		return nil, errMalformed
	}
	closes, err := time.Parse("15:04", strings.Replace(to, "24:00", "00:00", 1))
	if err != nil {
		return nil, errMalformed
	}

	minuteOfDay := func(t time.Time) uint64 { return uint64(t.Hour()*60 + t.Minute()) }
	// The length is from 1 minute to a whole day: the window may close after midnight, and equal
	// times mean 24 hours.
	w := &window{opens: minuteOfDay(opens), length: (minuteOfDay(closes)+minutesPerDay-minuteOfDay(opens)-1)%minutesPerDay + 1}

	days := fields[:len(fields)-1]
	if len(days) == 0 {
		days = []string{"sun-sat"}
	}
	for _, span := range days {
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first := parseWeekday(from)
		last := parseWeekday(to)
		if first < 0 || last < 0 {
			return nil, errMalformed
		}

		w.days[last] = true
		for ; first != last; first = (first + 1) % 7 {
			w.days[first] = true
		}
	}
	return w, nil
}

// parseWeekday returns the time.Weekday number of a name, which may be shortened to three letters,
// or -1 if there is no such day.
func parseWeekday(name string) int {
	return slices.IndexFunc([]string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}, func(day string) bool {
		return len(name) >= 3 && strings.HasPrefix(day, name)
	})
}

// nextOpenMinute returns the first wall-clock minute, at or after minute, in which the window is
// open.
func (w *window) nextOpenMinute(minute uint64) uint64 {
	// Begin with the day before, whose window may still be open after midnight.
	for day := max(minute/minutesPerDay, 1) - 1; ; day++ {
		if opens := day*minutesPerDay + w.opens; w.days[wallClock(opens).Weekday()] && minute < opens+w.length {
			return max(minute, opens)
		}
	}
}
