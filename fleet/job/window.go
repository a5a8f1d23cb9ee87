package job

import (
	"slices"
	"strings"
	"time"
)

const minutesADay = 24 * 60

// window opens on certain weekdays, and may close on the following day.
type window struct {
	days          [7]bool // by time.Weekday
	opens, length uint64  // minutes
}

// parseWindow reads "22:00-05:00", "sat,sun 01:00-06:00" or "mon-fri 18:00-24:00".
func parseWindow(text string) (*window, error) {
	wrong := invalid(`%.60q is not a window such as "22:00-05:00" or "mon-fri 18:00-23:00"`, text)
	fields := strings.Fields(strings.ToLower(strings.ReplaceAll(text, ",", " ")))
	if len(fields) == 0 {
		return nil, wrong
	}
	from, to, _ := strings.Cut(fields[len(fields)-1], "-")
	opens, err := time.Parse("15:04", from)
	if err != nil {
		return nil, wrong
	}
	closes, err := time.Parse("15:04", strings.Replace(to, "24:00", "00:00", 1))
	if err != nil {
		return nil, wrong
	}
	ofDay := func(t time.Time) uint64 { return uint64(t.Hour()*60 + t.Minute()) }
	w := &window{opens: ofDay(opens), length: (ofDay(closes)+minutesADay-ofDay(opens)-1)%minutesADay + 1}
	days := fields[:len(fields)-1]
	if len(days) == 0 {
		days = []string{"sun-sat"}
	}
	for _, span := range days {
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first := weekday(from)
		last := weekday(to)
		if first < 0 || last < 0 {
			return nil, wrong
		}
		for w.days[last] = true; first != last; first = (first + 1) % 7 {
			w.days[first] = true
		}
	}
	return w, nil
}

func weekday(name string) int {
	return slices.IndexFunc([]string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}, func(day string) bool {
		return len(name) >= 3 && strings.HasPrefix(day, name)
	})
}

// from is the first wall-clock minute from this one on at which the window is open.
func (w *window) from(minute uint64) uint64 {
	for day := max(minute/minutesADay, 1) - 1; ; day++ {
		if opens := day*minutesADay + w.opens; w.days[wallClock(opens).Weekday()] && minute < opens+w.length {
			return max(minute, opens)
		}
	}
}
