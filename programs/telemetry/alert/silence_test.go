package alert

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const (
	acknowledgement = fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT
	plainSilence    = fleetv1.SilenceKind_SILENCE_KIND_SILENCE
	maintenance     = fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
)

func TestAnAcknowledgementIsForOneFiring(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.down("db")
		c.pass(15*second, "firing: db is down")
		for _, step := range []struct{ author, want string }{{"bob", ""}, {"ann", "ann"}} {
			// The controller that was asked saw it begin earlier.
			c.silence(step.author, acknowledgement, 0, &fleetv1.Silence{Alert: c.only().Id, Since: c.only().Since - 4000})
			c.pass(second)
			if a := c.only(); a.AcknowledgedBy != step.want || a.SilencedUntil != 0 {
				t.Errorf("after %s: %v", step.author, a)
			}
		}
		c.up("db")
		c.pass(2*second, "resolved: db is down")
		c.down("db")
		c.pass(15*second, "firing: db is down")
		if a := c.only(); a.AcknowledgedBy != "" {
			t.Errorf("the next firing: %v", a)
		}
	})
}

func TestASilenceHoldsUntilItsEnd(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.down("db")
		c.pass(2 * second)
		c.silence("ann", plainSilence, 2*minute, &fleetv1.Silence{Alert: c.only().Id, Reason: "moving"})
		c.silence("bob", plainSilence, time.Hour, &fleetv1.Silence{Alert: c.only().Id})
		c.pass(110 * second)
		if a := c.only(); a.State != stateFiring || a.SilencedBy != "ann" || a.Reason != "moving" {
			t.Errorf("got %v", a)
		}
		c.pass(30*second, "firing: db is down")
	})
}

func TestAWindowCoversWhatItNamesWithinItsAuthorsScope(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.machine("a").Tags = []string{"pos"}
		c.machine("b").Site = "berlin"
		c.machine("c").Customer = "acme"
		c.machine("spare")
		c.silence("ann", maintenance, time.Hour, &fleetv1.Silence{
			Tags: []string{"pos"}, Sites: []string{"berlin"}, Customers: []string{"acme"}, Machines: []string{idOf("d")},
		})
		c.silence("bob", maintenance, time.Hour, &fleetv1.Silence{})
		c.silence("ann", maintenance, time.Hour, &fleetv1.Silence{Start: time.Now().Add(30 * minute).UnixMilli()})
		c.down("a", "b", "c", "d", "web", "db")
		c.pass(minute, "firing: db is down")
	})
}

func TestNothingFiresLateAfterAMaintenanceWindow(t *testing.T) {
	for _, length := range []time.Duration{3 * minute, time.Hour} { // run out, or ended early
		story(t, func(_ *testing.T, c *controller) {
			c.rules(
				"{alert: Down, expr: warren_up == 0, for: 10s}",
				"{alert: Busy, expr: warren_load1 > 1, keep_firing_for: 10m}",
				"{alert: Peak, expr: 'max_over_time(warren_load1[5m]) > 1'}",
			)
			c.silence("ann", maintenance, length, &fleetv1.Silence{})
			c.reports("web", series.Load1, "", 9)
			c.down("db", "broken")
			c.pass(3 * minute)
			c.roster.Documents = c.roster.Documents[:1]
			c.reports("web", series.Load1, "", 0)
			c.pass(5 * second)
			c.up("db")
			c.pass(20*second, "firing: Down on broken")
			c.pass(10 * minute)
		})
	}
}

func TestAnAcknowledgementIsListedAtOnce(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.down("db")
		c.pass(15*second, "firing: db is down")
		c.silence("ann", acknowledgement, 0, &fleetv1.Silence{Alert: c.only().Id, Since: c.only().Since})
		c.apply()
		if a := must(c.as("ann").List(t.Context(), &fleetv1.ListAlertsRequest{})).Alerts[0]; a.AcknowledgedBy != "ann" {
			t.Error(a)
		}
	})
}
