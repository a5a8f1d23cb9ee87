package alert

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"warren/fleet/series"
	"warren/internal/testing/waittest"
	"warren/programs/telemetry/alert/internal/memstore"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// ordinary is a made-up reading of a healthy office machine, some time after a
// Monday's midnight: working hours, bursts, a nightly backup, a weekly scan,
// automatic updates and mistyped passwords.
func ordinary(random *rand.Rand, at time.Duration) map[string]float64 {
	when := func(condition bool, v float64) float64 {
		if condition {
			return v
		}
		return 0
	}
	noise := func() float64 { return math.Exp(0.6 * random.NormFloat64()) }
	hour, weekday := (at % day).Hours(), at%week/day
	work := when(weekday < 5 && hour >= 8 && hour < 18, 1)
	backup := when(hour >= 1 && hour < 4, 1)
	scan := when(weekday == 6 && hour >= 12 && hour < 14, 1)
	burst := when(random.Float64() < 0.02, work)
	free := 100e9 - 20e6*at.Hours() - backup*(hour-1)*20e9 - 1e9*noise() - when(at > 9*day+10*time.Hour, 10e9)
	return map[string]float64{
		series.Up: 1, series.Uptime: at.Seconds(), series.CPUCores: 4, series.FirewallEnabled: 1,
		series.Load5:                  (0.1+0.6*work+0.5*backup)*noise() + 7*scan + 12*burst,
		series.MemoryUsed:             min(0.99, 0.5+0.1*work*noise()+0.5*burst),
		series.DiskFree:               free,
		series.DiskUsed:               1 - free/250e9,
		series.NetworkReceived:        (5e3 + 2e5*work + 2e7*burst) * noise(),
		series.NetworkSent:            (5e3 + 1e5*work + 5e6*backup) * noise(),
		series.LoginsLastHour:         math.Round(8 * work * noise()),
		series.LoginsFailedLastHour:   math.Round(2 * work * noise()),
		series.ClockOffset:            random.NormFloat64(),
		series.UpdatesSecurityPending: when(weekday == 1 || weekday == 2 && hour < 6, 4),
		series.RebootRequired:         when(weekday == 2 || weekday == 3, 1),
		series.VirusSignaturesAge:     hour * 3600,
		series.BackupAge:              hour * 3600,
	}
}

func TestAWeekOfNoiseRaisesNothingAndASpikeRaisesOne(t *testing.T) {
	waittest.Long(t)
	const spike = 2*week + 10*time.Hour
	c := newController(t)
	history := &memstore.Store{}
	random := rand.New(rand.NewPCG(12, 1))
	c.engine = must(New(Config{Dir: c.dir, Query: memstore.NewEngine(minute), Storage: history, Notify: c.notify}))
	c.apply()
	runners := c.runners()
	for at := time.Duration(0); at <= spike+4*time.Hour; at += 5 * minute {
		now := time.Date(2026, time.March, 2, 0, 0, 0, 0, time.UTC).Add(at)
		for _, name := range []string{"web", "db"} {
			reading := ordinary(random, at)
			if name == "web" && at > spike && at <= spike+2*time.Hour {
				reading[series.NetworkSent], reading[series.NetworkReceived] = 60e6, 0
			}
			for metric, v := range reading {
				if err := history.Add(labels.FromStrings("__name__", metric, "device", name, "node", idOf(name)), now.UnixMilli(), v); err != nil {
					t.Fatal(err)
				}
			}
		}
		// The first week is history for the hourly rules.
		for _, r := range runners {
			if at%max(r.group.Interval, 10*minute) == 0 && (at >= week || r.group.Interval == time.Hour) {
				r.evaluateGroup(t.Context(), now, false)
			}
		}
		c.engine.publish(now)
		if problems := c.engine.listProblems(true); problems != nil || at <= spike && c.news != nil {
			t.Fatalf("after %v: %q, problems %q", at, c.news, problems)
		}
	}
	const summary = "web averaged 60MB/s of traffic for an hour, far above its usual level"
	if diff := cmp.Diff([]string{"firing: " + summary, "resolved: " + summary}, c.news); diff != "" {
		t.Error(diff)
	}
}
