package alert

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const (
	second = time.Second
	minute = time.Minute

	diskFires = "firing: web: disk / is 99% full"
	diskEnds  = "resolved: web: disk / is 99% full"
)

func TestADeadMachineFiresAfterTenSeconds(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.pass(3 * second)
		c.down("web")
		c.pass(8 * second)
		c.up("web")
		c.pass(minute)
		c.down("web")
		c.pass(11*second, "firing: web is down")
		c.up("web")
		c.pass(2*second, "resolved: web is down")
	})
}

func TestMachinesThatMayBeShutAreNoAlert(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.machine("ann").Role = "technician"
		c.machine("web").Private = true
		c.machine("db").Tags = []string{"intermittent"}
		c.pass(minute)
		c.down("ann", "web", "db")
		c.pass(2 * minute)
	})
}

func TestARenameRepeatsNothing(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.reports("web", series.DiskUsed, "/", 0.99)
		c.pass(minute, diskFires)
		before := c.only()
		c.reports("web", series.DiskUsed, "/", 0.94) // it holds only because it fires
		c.pass(minute)
		web := c.machine("web")
		web.Name = "shop"
		web.Site = "berlin"
		web.Tags = []string{"pos"}
		c.pass(7 * minute)
		if a := c.only(); a.Since != before.Since || a.Device != "shop" || a.Summary != "shop: disk / is 94% full" || a.Thing != "/" || !a.DefaultRule {
			t.Errorf("after the rename: %v", a)
		}
		// Controllers of different versions have to agree on it.
		if want := "53c3c747ac695cb3"; c.only().Id != want {
			t.Errorf("the id is %s, want %s", c.only().Id, want)
		}
	})
}

func TestOnlyAFreshReadingResolves(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.machine("web").Tags = []string{"intermittent"}
		c.reports("web", series.DiskUsed, "/", 0.99)
		c.pass(minute, diskFires)
		c.down("web")
		c.pass(20*minute + 10*second)
		if !c.only().Stale {
			t.Error("the alert of a closed laptop is not marked stale")
		}
		c.up("web")
		c.readings["web"] = nil // it has not looked at its disks yet
		c.pass(3 * minute)
		c.reports("web", series.DiskUsed, "/", 0.5)
		c.pass(90*second, diskEnds)
	})
}

func TestAnAlertEndsWhenItsSeriesIsGone(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.reports("web", series.ServiceFailed, "nginx", 1)
		c.reports("db", series.VirusFindings, "", 1)
		c.pass(minute, "firing: The virus scanner found malware on db", "firing: nginx has failed on web")
		c.reports("web", series.ServicesFailed, "", 0)
		c.readings["db"] = nil
		c.pass(minute, "resolved: nginx has failed on web")
		c.pass(missingSeriesGrace, "resolved: The virus scanner found malware on db")
	})
}

func TestTheAlertOfACancelledCheckEnds(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.reports("web", series.CheckStatus, "queue", 2)
		c.pass(4*minute, "firing: The check queue fails on web with exit code 2")
		c.reports("web", series.Uptime, "", 600)
		c.pass(minute, "resolved: The check queue fails on web with exit code 2")
	})
}

func TestALongWaitOutlastsAShortAbsence(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules("{alert: Long, expr: warren_load1 > 1, for: 18m}", "{alert: Short, expr: warren_load1 > 1, for: 7m}")
		c.reports("web", series.Load1, "", 2)
		c.pass(minute)
		c.down("web")
		c.pass(15 * minute)
		c.up("web")
		c.pass(3*minute, "firing: Long on web")
	})
}

func TestStatesSurviveACrash(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		crash := func() {
			survivor := t.TempDir()
			if err := os.CopyFS(survivor, os.DirFS(c.dir)); err != nil {
				t.Fatal(err)
			}
			c.stop()
			c.dir = survivor
			c.start()
		}
		c.rules("{record: 'load:infinite', expr: (warren_load1 > 1) / 0}", "{alert: Busy, expr: 'load:infinite', for: 3m, keep_firing_for: 3m}")
		c.reports("web", series.Load1, "", 2)
		c.pass(2 * minute)
		crash()
		c.pass(minute)
		c.pass(minute, "firing: Busy on web")
		crash()
		c.reports("web", series.Load1, "", 0)
		c.pass(2 * minute)
		crash()
		c.pass(minute)
		c.pass(minute, "resolved: Busy on web")
		crash()
		c.pass(second)
		if a := c.only(); a.State != stateResolved {
			t.Errorf("got %v", a)
		}
	})
}

func TestAlertsWorkWithoutTheirStateFile(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.stop()
		obstacle := filepath.Join(c.dir, "state.json.new")
		if os.WriteFile(c.engine.statePath(), []byte(`{"Active":{"`), 0o600) != nil || os.Mkdir(obstacle, 0o700) != nil {
			t.Fatal("cannot prepare the directory")
		}
		c.start()
		c.down("web")
		c.pass(minute, "firing: web is down")
		if p := c.engine.Problems(); len(p) != 1 || !strings.Contains(p[0], "cannot be saved") {
			t.Errorf("problems: %q", p)
		}
		os.RemoveAll(obstacle)
		c.pass(minute)
		if p := c.engine.Problems(); p != nil {
			t.Errorf("problems: %q", p)
		}
	})
}

func TestAppliedRulesTakeEffectAtOnce(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.reports("web", series.Load1, "", 2)
		c.pass(17 * second)
		c.rules("{alert: Busy, expr: warren_load1 > 1, labels: {severity: critical}}", "{alert: Always, expr: '1'}")
		c.pass(second, "firing: Busy on web", "firing: Always")
		c.pass(20 * second)
		c.rules("{alert: Busy, expr: warren_load1 > 3}")
		c.pass(second, "resolved: Busy on web", "resolved: Always")
	})
}

func TestRulesOfOneNameAreSeparateAlerts(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules("{alert: Busy, expr: max by (device) (warren_load1) > 1}", "{alert: Busy, expr: warren_load1 > 2, labels: {severity: critical}}")
		c.reports("web", series.Load1, "", 3)
		c.pass(minute, "firing: Busy on web", "firing: Busy on web")
		c.machine("web").Name = "shop"
		c.reports("web", series.Load1, "", 2)
		c.pass(minute, "resolved: Busy on shop")
	})
}

func TestARevokedMachinesAlertsEnd(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.reports("web", series.DiskUsed, "/", 0.99)
		c.pass(minute, diskFires)
		c.down("web")
		c.pass(minute, "firing: web is down")
		c.roster.Machines = []*fleetv1.Machine{c.machine("hq"), c.machine("db")}
		c.pass(minute, "resolved: web is down"+gone, diskEnds+gone)
	})
}

func TestAFailingRuleIsReportedAndKeepsItsAlerts(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules("{alert: Join, expr: warren_load1 + on () warren_load1}", "{alert: Busy, expr: warren_load1 > 1}")
		c.reports("web", series.Load1, "", 1)
		c.pass(minute, "firing: Join")
		c.reports("db", series.Load1, "", 2)
		c.pass(minute, "firing: Busy on db")
		for name, seesSeries := range map[string]bool{"ann": true, "bob": false} {
			p := must(c.as(name).List(t.Context(), &fleetv1.ListAlertsRequest{})).Problems
			if len(p) != 1 || !strings.HasPrefix(p[0], `rule "Join" fails`) || strings.Contains(p[0], `"db"`) != seesSeries {
				t.Errorf("%s sees %q", name, p)
			}
		}
		c.rules("{alert: Future, expr: newer_function(x)}")
		c.pass(minute)
		if p := c.engine.Problems(); len(p) != 2 || !strings.Contains(p[0], "not in force") {
			t.Errorf("problems: %q", p)
		}
	})
}

func TestAPrimaryStorageThatStaysDownIsAlerted(t *testing.T) {
	const summary = "Controller hq cannot use the primary remote storage"
	story(t, func(_ *testing.T, c *controller) {
		c.primaryDown.Store(true)
		c.pass(5 * minute)
		c.primaryDown.Store(false)
		c.pass(5 * minute)
		c.primaryDown.Store(true)
		c.pass(11*minute, "firing: "+summary)
		c.primaryDown.Store(false)
		c.pass(2*minute, "resolved: "+summary)
	})
}

func TestAControllerThatStoresNothingSaysSoOnce(t *testing.T) {
	const summary = "Controller hq cannot store readings, so it misses alerts: its disk is full or failing"
	story(t, func(_ *testing.T, c *controller) {
		c.diskFull.Store(true)
		c.pass(30*second, "firing: "+summary)
		for _, full := range []bool{false, true, false} {
			c.diskFull.Store(full)
			c.pass(30 * second)
		}
		c.pass(minute, "resolved: "+summary)
	})
}
