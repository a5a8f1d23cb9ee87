package alert

import (
	"testing"
	"time"

	"warren/fleet/series"
)

func TestANewControllerAdoptsTheAlertsOfAMachineThatIsOff(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules("{alert: Busy, expr: warren_load1 > 1}")
		c.reports("web", series.Load1, "", 2)
		c.pass(minute, "firing: Busy on web")
		c.down("web")
		c.pass(6 * minute)
		c.stop()
		c.start()
		c.pass(second)
		late := c.colleague()
		defer late.stop()
		late.down("web")
		late.pass(minute, "firing: Busy on web")
		if got, want := late.only(), c.only(); !got.Stale || got.Id != want.Id || got.Since != want.Since || got.FiredAt != want.FiredAt {
			t.Errorf("%v, but the first controller has %v", got, want)
		}
		late.up("web")
		late.reports("web", series.Load1, "", 0)
		late.pass(2*minute, "resolved: Busy on web")
		late.down("web") // the first controller has missed that, and still lists the alert
		late.pass(2 * minute)
	})
}

func TestAReturningControllerAdoptsOnlyFromOneThatWatched(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules("{alert: Busy, expr: warren_load1 > 1}")
		c.reports("db", series.Load1, "", 2)
		c.down("web")
		c.pass(minute, "firing: Busy on db")
		c.stop()
		c.start()
		c.pass(second)
		now, then := time.Now(), time.Now().Add(-time.Hour)
		alerts := []instance{{
			period: period{Since: then, Fired: then}, Matched: then, Stale: true,
			ID: "a", Rule: "Busy", Node: idOf("web"), Labels: map[string]string{"alertname": "Busy"},
		}}
		c.engine.adoptStale(staleAlerts{Now: now, Started: now, Alerts: alerts}, now)
		c.engine.adoptStale(staleAlerts{Now: then, Started: then, Alerts: alerts}, now)
		c.pass(second)
		c.engine.adoptStale(staleAlerts{Now: now, Started: then, Alerts: alerts}, now)
		c.pass(second, "firing: Busy on web")
	})
}
