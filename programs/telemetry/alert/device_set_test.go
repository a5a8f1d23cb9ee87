package alert

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

const plantDown = "Source plant is down, so its devices are unknown: timeout"

// sensors adds the source "plant" with s00.plant and so on.
func (c *controller) sensors(n int) (*fakeDevice, []*fakeDevice) {
	var labels []string
	for i := range n {
		labels = append(labels, fmt.Sprintf("s%02d", i))
	}
	return c.source("plant", "sensor", labels...)
}

func (c *controller) list(req *fleetv1.ListAlertsRequest) []*fleetv1.Alert {
	return must(c.as("ann").List(c.t.Context(), req)).Alerts
}

func killAll(dead bool, all []*fakeDevice) {
	for _, d := range all {
		d.dead = dead
	}
}

// keepsOlderRules applies the default rules as they were before there were sensors.
func (c *controller) keepsOlderRules() {
	text := strings.NewReplacer(`{class!="sensor"}`, "", `{class!="vm"}`, "", `class!="sensor", `, "").Replace(rule.Defaults)
	text = regexp.MustCompile(`(?s)\n#   SourceDown[^\n]*|  - name: sensors\n.*?(  - name: health)|      - alert: SourceDown.*?\n\n`).ReplaceAllString(text, "$1")
	c.roster.Documents = []*fleetv1.Document{{Kind: fleet.RulesDocument, Revision: 1, Author: "ann", Body: []byte(text)}}
}

func TestSensorsHaveTheirOwnAlertsAndMakeNoSiteOutage(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		_, all := c.sensors(3)
		c.pass(minute)
		all[0].reports(reading(series.BatteryLow, 1))
		c.pass(minute, "firing: The battery of s00.plant is low")
		all[0].reports(reading(series.BatteryLow, 0), reading(series.SensorUnusual, 1, "name", "lux"))
		c.pass(minute, "firing: lux of s00.plant is far outside its usual range", "resolved: The battery of s00.plant is low")
		all[0].reports(reading(series.SensorDrift, 1, "setting", "interval"))
		c.pass(minute)
		c.pass(minute, "firing: The setting interval of s00.plant is not what was asked for")
		all[0].reports() // after a take-over, until the sensor speaks again
		c.pass(20 * minute)
		all[0].reports(reading(series.SensorDrift, 0, "setting", "interval"), reading(series.SensorValue, 1, "name", "lux"))
		c.pass(12*minute, "resolved: The setting interval of s00.plant is not what was asked for", "resolved: lux of s00.plant is far outside its usual range")
		killAll(true, all)
		c.pass(5*minute, "firing: s00.plant is silent: timeout", "firing: s01.plant is silent: timeout", "firing: s02.plant is silent: timeout")
		all[1].dead = false
		c.pass(minute, "resolved: s01.plant is silent: timeout")
		for _, d := range all {
			d.Tags = []string{"intermittent"}
		}
		c.pass(minute, "resolved: s00.plant is silent: timeout", "resolved: s02.plant is silent: timeout")
	})
}

func TestABrokerThatIsDownIsOneAlert(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		plant, all := c.sensors(30)
		all[0].dead = true
		all[1].reports(reading(series.BatteryLow, 1))
		c.pass(minute, "firing: s00.plant is silent: timeout", "firing: The battery of s01.plant is low")
		plant.dead = true // for one poll
		c.pass(minute)
		plant.dead = false
		for _, d := range all[2:] {
			d.reports(reading(series.SensorDrift, 1, "setting", "interval"))
		}
		c.pass(minute)
		if a := c.list(&fleetv1.ListAlertsRequest{}); len(a) != 3 || a[2].State != statePending || len(a[2].Machines) != 28 {
			t.Fatalf("want the pending alerts as one, got %v", a)
		}
		plant.dead = true
		c.pass(20*minute, "firing: "+plantDown)
		if a := c.list(&fleetv1.ListAlertsRequest{}); len(a) != 3 || a[0].Name != rule.SourceDown || a[0].Stale || !a[1].Stale || !a[2].Stale {
			t.Errorf("got %v", a)
		}
		for _, d := range all[2:] {
			d.reports()
		}
		plant.dead = false
		c.pass(3*minute, "resolved: "+plantDown)
		c.poller.stopped = true
		c.pass(20*minute, "firing: plant at oslo has no working poller, so its state is unknown")
	})
}

func TestALostPollerCountsTheDevicesOfItsSource(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		plant, _ := c.sensors(30)
		plant.Polled.Pollers = []string{idOf("web")}
		c.pass(minute)
		c.down("web")
		c.poller.stopped = true
		c.pass(10*minute, "firing: web is down; 30 devices are left without a poller")
	})
}

func TestSensorsThatFallSilentTogetherAreOneAlertAnHour(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		const first = "s00.plant, s01.plant, s02.plant, s03.plant, s04.plant"
		_, all := c.sensors(70)
		c.pass(minute)
		killAll(true, all[:30])
		c.pass(minute, "firing: 30 sensors of plant are silent: "+first+" and 25 more")
		killAll(true, all[30:40])
		c.pass(minute)
		c.stop()
		c.start()
		c.pass(minute)
		short := c.list(&fleetv1.ListAlertsRequest{Node: all[39].Id, MaxMachines: 2})
		if a := short[0]; len(a.Machines) != 2 || a.Machines[1].Device != "s39.plant" || a.MoreMachines != 38 || a.Cause != sourceCause || len(c.only().Machines) != 40 {
			t.Errorf("got %v", short)
		}
		if got := must(c.as("bob").List(t.Context(), &fleetv1.ListAlertsRequest{})).Alerts; len(got) != 0 {
			t.Errorf("without a grant one sees %v", got)
		}
		c.pass(time.Hour)
		killAll(true, all[40:])
		c.pass(minute, "firing: 30 sensors of plant are silent: s40.plant, s41.plant, s42.plant, s43.plant, s44.plant and 25 more")
		killAll(false, all[1:40])
		c.pass(4*minute, "firing: s00.plant is silent: timeout", "resolved: 40 sensors of plant are silent: "+first+" and 35 more")
	})
}

func TestEachSensorOfACrowdCanStartARemediation(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		const text = "201 sensors of plant have settings that are not what was asked for: s00.plant, s01.plant, s02.plant, s03.plant, s04.plant and 196 more"
		_, all := c.sensors(maxNamedNodes + 1)
		for _, d := range all {
			d.reports(reading(series.SensorDrift, 1, "setting", "interval"), reading(series.SensorDrift, 1, "setting", "mode"))
		}
		c.pass(2*minute, "firing: "+text)
		actionable := &fleetv1.ListAlertsRequest{Actionable: true}
		if got := c.list(actionable); len(got) != 2*len(all) || got[0].Name != "SensorDrift" || got[0].Thing == "" || fleet.SourceOf(got[0].Node) == "" {
			t.Errorf("got %v", got)
		}
		if got := must(c.as("bob").List(t.Context(), actionable)).Alerts; len(got) != 0 {
			t.Errorf("without a grant one sees %v", got)
		}
		c.silence("ann", fleetv1.SilenceKind_SILENCE_KIND_SILENCE, time.Hour, &fleetv1.Silence{Alert: c.only().Id})
		c.pass(second)
		if got := c.list(actionable); len(got) != 0 {
			t.Errorf("a silence leaves %v", got)
		}
		for _, d := range all {
			d.reports(reading(series.SensorDrift, 0, "setting", "interval"), reading(series.SensorDrift, 0, "setting", "mode"))
		}
		c.pass(2*minute, "resolved: "+text)
	})
}

func TestMaintenanceOfASourceCoversItsDevices(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		plant, all := c.sensors(1)
		c.silence("ann", fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, 10*minute, &fleetv1.Silence{Machines: []string{plant.Id}})
		all[0].dead = true
		c.pass(9 * minute)
		c.pass(2*minute, "firing: s00.plant is silent: timeout")
	})
}

func TestASourceThatLeavesDevicesOutIsTold(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const full = "Source plant has more devices than it may have: 7 are left out"
		plant, _ := c.sensors(1)
		plant.reports(reading(series.Omitted, 7, "kind", "device"))
		c.pass(3*minute, "firing: "+full)
		plant.reports()
		c.pass(2*minute, "resolved: "+full)
	})
}

func TestOwnRulesFindASensorByItsName(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules(`{alert: Hot, expr: max by (device) (warren_sensor_value) > 30}`)
		plant, all := c.sensors(1)
		all[0].reports(reading(series.SensorValue, 40, "name", "temperature"))
		c.pass(minute, "firing: Hot on s00.plant")
		plant.dead = true
		c.pass(20 * minute)
		if a := c.only(); a.Node != all[0].Id || !a.Stale {
			t.Errorf("got %v", a)
		}
	})
}

func TestAVirtualMachineAndItsMember(t *testing.T) {
	for name, rules := range map[string]func(*controller){"default rules": func(*controller) {}, "an older copy": (*controller).keepsOlderRules} {
		t.Run(name, func(t *testing.T) {
			story(t, func(t *testing.T, c *controller) {
				rules(c)
				cloud, all := c.source("cloud", "vm", "web", "lone")
				stop := func(d *fakeDevice) { d.dead, d.Polled.Record.Stopped = true, true }
				all[0].Polled.Record.Member = idOf("web")
				all[0].reports(reading(series.MemoryUsed, 0.99))
				c.pass(minute + second) // just after a poll
				c.down("web")
				stop(all[0])
				stop(all[1])
				c.pass(10 * minute)
				if a := c.list(&fleetv1.ListAlertsRequest{}); len(a) != 0 {
					t.Fatalf("stopped machines have %v", a)
				}

				var down, back []string
				if c.roster.Documents == nil {
					const text = "Source cloud is down, so its devices are unknown: timeout"
					down, back = []string{"firing: " + text}, []string{"resolved: " + text}
				}
				cloud.dead = true
				c.pass(5*minute, down...)
				c.stop()
				c.start()
				c.pass(5 * minute)
				cloud.dead = false
				c.pass(2*minute, back...)

				all[0].dead = false // it is started, and its member does not return
				c.pass(3 * minute)
				all[0].Polled.Record.Stopped = false
				c.pass(2*minute, "firing: web is down")
				stop(all[0])
				c.pass(2*minute, "resolved: web is down")
				all[0].dead = false
				c.up("web")
				c.pass(2 * minute)
				all[0].Polled.Record.Stopped = false

				c.down("web")
				all[0].dead = true
				c.pass(10*minute, "firing: web is down")
				all[0].dead = false
				c.up("web")
				c.pass(2*minute, "resolved: web is down")

				all[0].dead = true // impaired at first
				c.pass(3*minute, "firing: web.cloud is down: timeout")
				c.down("web")
				c.pass(10 * minute)
			})
		})
	}
}

func TestAnOlderCopyOfTheRulesLeavesSensorsAloneAndIsToldWhatItLacks(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.keepsOlderRules()
		_, all := c.sensors(2)
		all[0].dead = true
		all[1].reports(reading(series.BatteryLow, 1))
		c.device("ups").reports(reading(series.BatteryLow, 1))
		c.pass(5*minute, "firing: The battery of ups is low")
		if !c.only().DefaultRule {
			t.Error("the copy of BatteryLow does not count as the default rule")
		}
		got := lackingWarning(must(c.as("ann").GetRules(t.Context(), &fleetv1.GetRulesRequest{})).Lacking)
		if len(got) != 1 || !strings.Contains(got[0], ": SourceDown, SensorSilent, SensorDrift, SensorBatteryLow, SensorUnusual;") {
			t.Errorf("got %q", got)
		}
	})
}
