package job

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
)

func TestSchedulesThatMakeNoSense(t *testing.T) {
	for _, s := range []*jobv1.Schedule{
		{At: "03:00"},
		{At: "1969-01-01T00:00"},
		{Every: "* * * *"},
		{Every: "61 * * * *"},
		{Every: "@every 1s"},
		{Every: "TZ=UTC @daily"},
		{Window: "22:00"},
		{Window: "mo 01:00-02:00"},
		{Window: ","},
		{Window: "25:00-26:00"},
	} {
		if _, err := ParseSchedule(s); !errors.Is(err, ErrInvalid) {
			t.Errorf("%v: %v", s, err)
		}
	}
	for _, zone := range []string{"Mars/Olympus", "Local", "../../etc/passwd"} {
		if _, err := must(ParseSchedule(&jobv1.Schedule{Zone: zone})).Zone(time.UTC); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", zone, err)
		}
	}
}

func TestStart(t *testing.T) {
	berlin := must(time.LoadLocation("Europe/Berlin"))
	for _, tt := range []struct{ at, window, now, want string }{
		{"2030-01-02T03:00", "", "2030-01-01T12:00:00+01:00", "2030-01-02T03:00:00+01:00"},
		{"2030-01-02T03:00", "", "2030-01-02T03:10:30+01:00", "2030-01-02T03:10:30+01:00"},
		{"", "fri 22:00-05:00", "2030-01-05T04:59:59+01:00", "2030-01-05T04:59:59+01:00"},
		{"", "fri 22:00-05:00", "2030-01-05T05:00:00+01:00", "2030-01-11T22:00:00+01:00"},
		{"", "Sat-Mon 00:00-24:00", "2030-01-01T00:00:00+01:00", "2030-01-05T00:00:00+01:00"},
		// Clocks skip from 02:00 to 03:00 on 31 March, and repeat that hour on 27 October.
		{"2030-03-31T02:30", "", "2030-03-30T12:00:00+01:00", "2030-03-31T03:00:00+02:00"},
		{"", "02:00-03:00", "2030-03-30T12:00:00+01:00", "2030-04-01T02:00:00+02:00"},
		{"2030-10-27T02:30", "", "2030-10-26T12:00:00+02:00", "2030-10-27T02:30:00+02:00"},
		{"", "02:10-02:20", "2030-10-27T02:05:00+01:00", "2030-10-27T02:10:00+01:00"},
	} {
		s := must(ParseSchedule(&jobv1.Schedule{At: tt.at, Window: tt.window}))
		if got := s.Start(0, must(time.Parse(time.RFC3339, tt.now)).In(berlin)).Format(time.RFC3339); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// nearChanges gives times shortly before clocks change: by an hour, by half of one, at
// midnight, and by a whole day.
func nearChanges(random *rand.Rand, each int) (times []time.Time) {
	for name, year := range map[string]int{"Europe/Berlin": 2030, "America/New_York": 2044, "Australia/Lord_Howe": 2030, "America/Santiago": 2030, "Pacific/Apia": 2011} {
		t := time.Date(year, 1, 15, 0, 0, 0, 0, must(time.LoadLocation(name)))
		for range 3 {
			_, t = t.ZoneBounds()
			for range each {
				times = append(times, t.Add(time.Hour-time.Duration(random.IntN(5*3600))*time.Second))
			}
		}
	}
	return times
}

func TestStartAgreesWithWatchingTheClock(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, now := range nearChanges(random, 40) {
		opens, length := time.Time{}.Add(time.Duration(random.IntN(5*60)-60)*time.Minute), time.Duration(1+random.IntN(120))*time.Minute
		closes, window := opens.Add(length), ""
		if random.IntN(3) > 0 {
			window = opens.Format("15:04-") + closes.Format("15:04")
		}
		isOpen := func(t time.Time) bool {
			since := (t.Hour()*60 + t.Minute() - opens.Hour()*60 - opens.Minute() + minutesPerDay) % minutesPerDay
			return window == "" || since < int(length.Minutes())
		}
		run := Minute(now) + uint64(random.IntN(400)) - 100
		want := now
		for Minute(want) < run || !isOpen(want) {
			want = want.Truncate(time.Minute).Add(time.Minute)
		}
		// It may pass over a window's second opening within the night that clocks go back.
		got := must(ParseSchedule(&jobv1.Schedule{Window: window})).Start(run, now)
		if !got.Equal(want) && (Minute(want) > Minute(now) || Minute(got) < run || !isOpen(got) || got.Before(now)) {
			t.Errorf("run %s in %q, at %s: %s, want %s", wallClock(run), window, now, got, want)
		}
		if at := When(run, now.Location()); Minute(at) < run || Minute(at.Add(-time.Second)) >= run || Minute(at.Add(-time.Hour)) >= run {
			t.Errorf("%s is at %s", wallClock(run), at)
		}
	}
}

func TestADailyRunComesOnceWhenClocksChange(t *testing.T) {
	for _, from := range nearChanges(rand.New(rand.NewPCG(3, 4)), 1) {
		for _, every := range []string{"30 2 * * *", "30 1 * * *", "0 0 * * *", "30 23 * * *"} {
			s, from := must(ParseSchedule(&jobv1.Schedule{Every: every})), from.Add(-36*time.Hour)
			first := s.Next(Minute(from))
			last := first - minutesPerDay
			for now := from; now.Sub(from) < 72*time.Hour; now = now.Add(10 * time.Minute) {
				run := s.Latest(last, Minute(now))
				if run == 0 {
					continue
				}
				if late := now.Sub(When(run, now.Location())); late < 0 || late >= 10*time.Minute || run != last+minutesPerDay && now.Year() != 2011 {
					t.Errorf("%q at %s: run %s after %s", every, now, wallClock(run), wallClock(last))
				}
				last = run
			}
			if last < first+minutesPerDay {
				t.Errorf("%q from %s: the last run is %s", every, from, wallClock(last))
			}
		}
	}
}

func TestLatestAgreesWithCounting(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for every, matches := range map[string]func(time.Time) bool{
		"*/7 * * * *":  func(t time.Time) bool { return t.Minute()%7 == 0 },
		"15 3 * * 1-5": func(t time.Time) bool { return t.Format("15:04") == "03:15" && t.Weekday()%6 != 0 },
		"0 0 13 * fri": func(t time.Time) bool {
			return t.Format("15:04") == "00:00" && (t.Day() == 13 || t.Weekday() == time.Friday)
		},
		"0 0 31 feb *":   func(time.Time) bool { return false },
		"@weekly":        func(t time.Time) bool { return t.Format("Mon 15:04") == "Sun 00:00" },
		"59 23 * * 7":    func(t time.Time) bool { return t.Format("Mon 15:04") == "Sun 23:59" },
		"0 9-17/4 * * *": func(t time.Time) bool { return t.Minute() == 0 && t.Hour() >= 9 && t.Hour() <= 17 && t.Hour()%4 == 1 },
	} {
		s := must(ParseSchedule(&jobv1.Schedule{Every: every}))
		for range 20 {
			after := uint64(31_000_000 + random.IntN(1_000_000))
			upTo := after + uint64(random.IntN(12*minutesPerDay))
			want := upTo
			for want > after && !matches(wallClock(want)) {
				want--
			}
			if want == after {
				want = 0
			}
			if got := s.Latest(after, upTo); got != want {
				t.Errorf("%q from %s to %s: %s, want %s", every, wallClock(after), wallClock(upTo), wallClock(got), wallClock(want))
			}
		}
	}
}

func FuzzSchedule(f *testing.F) {
	zone := must(time.LoadLocation("America/Santiago"))
	f.Fuzz(func(t *testing.T, at, every, window string, run uint64, seconds uint32) {
		s, err := ParseSchedule(&jobv1.Schedule{At: at, Every: every, Window: window})
		if err != nil {
			return
		}
		_ = CheckNewCron(every)
		now := time.Unix(int64(seconds), 0).In(zone)
		if start := s.Start(run, now); start.Before(now) || !s.Start(run, start).Equal(start) {
			t.Errorf("at %s it starts at %s", now, start)
		}
		if !s.Recurs() {
			return
		}
		if next := s.Next(run); next != 0 && (next <= run || next < s.at || s.Latest(run, next) != next) {
			t.Errorf("%d follows %d", next, run)
		}
	})
}
