package alert

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"warren/fleet/series"
	"warren/programs/telemetry/alert/internal/memstore"
)

func TestASuspiciousLoginAlertsWithinTwentySecondsOfItsReading(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "The login <b>{{ 1 }}@192.0.2.7 on web succeeded after many failures"
		c.says(of(series.LoginAfterFailures, "<b>{{ 1 }}@192.0.2.7", 1))
		c.pass(20*second, "firing: "+text)
		c.says()
		c.pass(minute, "resolved: "+text)
	})
}

func TestVirusProtectionThatCannotBeReadStaysOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "The real-time virus protection of web was switched off"
		c.says(of(series.VirusProtection, "", 0))
		c.pass(10 * minute)
		c.says(of(series.VirusProtection, "", 1))
		c.pass(2 * minute)
		c.says(of(series.VirusProtection, "", 0))
		c.pass(8*minute, "firing: "+text)
		c.says()
		c.pass(2 * missingSeriesGrace)
		c.says(of(series.VirusProtection, "", 1))
		c.pass(2*minute, "resolved: "+text)
	})
}

func TestAPortStaysExposedWhileTheSecurityGroupsAreUnknown(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "db.cloud has a port for administration or a database open to everybody: tcp/5432"
		_, all := c.source("cloud", "vm", "db")
		all[0].reports(reading(series.PortExposed, 1, "port", "tcp/5432"), reading(series.PortsExposed, 1))
		c.pass(2*minute, "firing: "+text)
		all[0].reports(reading(series.PowerOn, 1))
		c.pass(2 * missingSeriesGrace)
		all[0].reports(reading(series.PortsExposed, 0))
		c.pass(2*minute, "resolved: "+text)
	})
}

func TestAnOutlierIsFlaggedWithoutItsPeersNamesAndEnds(t *testing.T) {
	c := newController(t)
	history := &memstore.Store{}
	c.engine = must(New(Config{Dir: c.dir, Query: memstore.NewEngine(minute), Storage: history, Notify: c.notify}))
	c.apply()
	for at := time.Duration(0); at <= 5*time.Hour; at += 5 * minute {
		now := time.Date(2026, time.March, 2, 0, 0, 0, 0, time.UTC).Add(at)
		for _, name := range []string{"web", "db", "c", "d", "e"} {
			reading := map[string]float64{series.Up: 1, series.Uptime: at.Seconds(), series.Settled: 1, series.CPUCores: 4, series.MemoryUsed: 0.25}
			if name == "web" && at <= 3*time.Hour {
				reading[series.MemoryUsed] = 0.75
			}
			for metric, v := range reading {
				if err := history.Add(labels.FromStrings("__name__", metric, "device", name, "node", idOf(name), "tags", ",shop,"), now.UnixMilli(), v); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, r := range c.runners() {
			if at%time.Hour == 0 {
				r.evaluateGroup(t.Context(), now, false)
			}
		}
		c.engine.publish(now)
	}

	const summary = "web uses 75% of its memory, far from the machines with the same tag"
	if diff := cmp.Diff([]string{"firing: " + summary, "resolved: " + summary}, c.news); diff != "" {
		t.Error(diff)
	}
}
