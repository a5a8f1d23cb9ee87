package alert

import (
	"net/http"
	"slices"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

func (c caller) RoundTrip(r *http.Request) (*http.Response, error) { return c.Do(r.Clone(r.Context())) }

// colleague starts a second controller, which has c's documents and can ask it.
func (c *controller) colleague() *controller {
	mux := http.NewServeMux()
	c.engine.Register(mux)
	other := newController(c.t)
	other.peers = &http.Client{Transport: caller{"hq-2", mux}}
	other.roster.Self, other.roster.Documents = other.machine("hq-2").Id, slices.Clone(c.roster.Documents)
	other.start()
	return other
}

func TestAControllerThatSeesAnAlertLateKnowsItsAcknowledgement(t *testing.T) {
	for name, one := range map[string]struct {
		running, firedAgain bool
		want                string
	}{
		"new":                        {want: "ann"},
		"out of reach":               {running: true, want: "ann"},
		"new, after a second firing": {firedAgain: true},
	} {
		story(t, func(t *testing.T, c *controller) {
			c.rules("{alert: Down, expr: warren_up == 0}")
			var late *controller
			if one.running {
				late = c.colleague()
				defer late.stop()
			}
			c.down("db")
			c.pass(minute, "firing: Down on db")
			c.silence("ann", acknowledgement, 0, &fleetv1.Silence{Alert: c.only().Id, Since: c.only().Since})
			if one.firedAgain {
				c.up("db")
				c.pass(10*second, "resolved: Down on db")
				c.down("db")
				c.pass(minute, "firing: Down on db")
			}
			c.pass(3 * minute)
			if late == nil {
				late = c.colleague()
				defer late.stop()
			}
			late.roster.Documents = c.roster.Documents
			late.down("db")
			late.pass(20*second, "firing: Down on db")
			if a := late.only(); a.AcknowledgedBy != one.want || a.Since != c.only().Since {
				t.Errorf("%s: %v, but the first controller has %v", name, a, c.only())
			}
		})
	}
}

func TestANewControllerDoesNotWaitAllOverAgain(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules("{alert: Busy, expr: warren_load1 > 1, for: 5m}")
		c.reports("web", series.Load1, "", 2)
		c.pass(6*minute, "firing: Busy on web")
		late := c.colleague()
		defer late.stop()
		late.reports("web", series.Load1, "", 2)
		late.pass(minute, "firing: Busy on web")
	})
}

func TestAControllerThatWasAwayOrHasAWrongClockBackdatesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.down("db")
		c.pass(minute, "firing: db is down")
		a := c.only()
		now := time.Now()
		yesterday := time.Now().Add(-24 * time.Hour)
		c.silence("ann", acknowledgement, 0, &fleetv1.Silence{Alert: a.Id, Since: yesterday.UnixMilli()})
		c.roster.Documents[0].Time = yesterday.UnixMilli()
		c.pass(second)
		old := map[string]onset{a.Id: {Since: yesterday}}
		c.engine.adoptEarlierOnsets(onsetsAnswer{Now: now, Started: now, Alerts: old}, now)
		c.engine.adoptEarlierOnsets(onsetsAnswer{Now: yesterday, Started: yesterday, Alerts: old}, now)
		c.pass(second)
		if got := c.only(); got.Since != a.Since || got.AcknowledgedBy != "" {
			t.Error(got)
		}
	})
}

func TestAControllerWithAFullDiskBackdatesNothing(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.down("db")
		c.pass(minute, "firing: db is down")
		late := c.colleague()
		defer late.stop()
		c.diskFull.Store(true) // and so it misses that db is back
		late.pass(minute)
		late.down("db")
		late.pass(minute, "firing: db is down")
		if a := late.only(); a.Since != late.machine("db").Since {
			t.Error(a)
		}
	})
}
