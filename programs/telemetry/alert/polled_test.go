package alert

import (
	"fmt"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

func TestADeadDeviceAlertsWithinThreeIntervalsAndABlipDoesNot(t *testing.T) {
	for _, every := range []uint32{2, 10, 60} {
		story(t, func(_ *testing.T, c *controller) {
			interval := second * time.Duration(every)
			c.device("ups").Polled.EveryMs = every * 1000
			c.device("till").Tags, c.device("till").dead = []string{"intermittent"}, true
			c.pass(minute + second) // just after a poll
			c.kill(true, "ups")
			c.pass(interval)
			c.kill(false, "ups")
			c.pass(4 * interval)
			c.kill(true, "ups")
			c.pass(3*interval, "firing: ups is down: timeout")
			c.kill(false, "ups")
			c.pass(interval+second, "resolved: ups is down: timeout")
		})
	}
}

func TestOwnRulesOnPresenceReactAtOnce(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules(`{alert: Gone, expr: warren_agentless_up == 0}`)
		c.device("ups").phase = 3
		c.pass(minute)
		c.kill(true, "ups")
		c.pass(6*second, "firing: Gone on ups")
	})
}

func TestUnknownNeitherRaisesNorEndsAnAlert(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const noPoller = "2 devices have no working poller, so their state is unknown: nas, ups"
		c.device("ups").reports(reading(series.OnBattery, 1))
		c.kill(true, "nas")
		c.pass(minute, "firing: ups is running on its battery")
		c.pass(minute, "firing: nas is down: timeout")
		c.poller.stopped = true
		c.pass(20*minute, "firing: "+noPoller)
		c.stop()
		c.start()
		c.pass(minute)
		c.poller.stopped = false
		c.pass(2*minute, "resolved: "+noPoller)
	})
}

func TestOnlyAGoodPollEndsAnAlert(t *testing.T) {
	low, unreadable := reading(series.SupplyLow, 1, "supply", "toner"), reading(series.SectionUnreadable, 1, "section", "supplies")
	story(t, func(_ *testing.T, c *controller) {
		d := c.device("printer")
		d.Tags = []string{"intermittent"}
		d.reports(low)
		c.pass(minute, "firing: toner of printer is low")
		d.reports()
		d.dead = true
		c.pass(20 * minute)
		d.reports(unreadable)
		d.dead = false
		c.pass(5 * minute)
		d.reports(reading(series.SupplyLow, 0, "supply", "toner"), unreadable)
		c.pass(2*minute, "resolved: toner of printer is low")
		d.reports(low)
		c.pass(2*minute, "firing: toner of printer is low")
		d.reports()
		c.pass(2*minute, "resolved: toner of printer is low (no longer present)")

		d.reports(reading(series.BatteryBad, 1))
		c.pass(2*minute, "firing: The battery of printer is worn out or faulty")
		d.reports()
		c.pass(20 * minute)
		c.poller.devices = c.poller.devices[:0]
		c.pass(minute, "resolved: The battery of printer is worn out or faulty (no longer present)")
	})
}

func TestAProblemEndsWithTheFirstWholeReadingThatLacksIt(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		d := c.device("ups")
		for value, severity := range []string{"warning", "critical"} {
			d.reports(reading(series.DeviceProblem, float64(value+1), "problem", "on bypass"))
			c.pass(2*minute, "firing: ups: on bypass")
			listed := must(c.as("ann").List(t.Context(), &fleetv1.ListAlertsRequest{})).Alerts
			if len(listed) == 0 || listed[0].Severity != severity {
				t.Errorf("got %v, want the severity %s", listed, severity)
			}
			d.reports(reading(series.SectionUnreadable, 1, "section", "apc"))
			c.pass(5 * minute)
			d.reports()
			c.pass(2*minute, "resolved: ups: on bypass")
			c.pass(20 * minute)
		}
	})
}

func TestAUPSThatGoesFromBatteryToOffDoesNotResolve(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		d := c.device("ups")
		d.reports(reading(series.OnBattery, 1))
		c.pass(minute, "firing: ups is running on its battery")
		d.reports(reading(series.DeviceProblem, 2, "problem", "output off"))
		c.pass(20*minute, "firing: ups: output off")
		d.reports(reading(series.OnBattery, 1))
		c.pass(2*minute, "resolved: ups: output off")
		d.reports(reading(series.OnBattery, 0))
		c.pass(2*minute, "resolved: ups is running on its battery")
	})
}

func TestAPulledDiskAlertsUntilItIsReplaced(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		d, degraded := c.device("nas"), reading(series.ArrayDegraded, 1, "array", "one")
		d.reports(degraded)
		c.pass(2*minute, "firing: Array one of nas is degraded")
		d.reports(reading(series.DiskFailing, 1, "disk", "2"), degraded)
		c.pass(2*minute, "firing: Disk 2 of nas is failing")
		d.reports(degraded)
		c.pass(20 * minute)
		d.reports(reading(series.DiskFailing, 0, "disk", "2"), degraded)
		c.pass(2*minute, "resolved: Disk 2 of nas is failing")
	})
}

func TestAnExpiredCertificateAlertsWhileItsDeviceIsDown(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		d := c.device("shop")
		d.Tags, d.dead = []string{"intermittent"}, true
		d.reports(reading(series.CertificateRemaining, -60, "certificate", "shop.example"))
		c.pass(3*minute, "firing: Certificate shop.example on shop has expired")
		if c.only().Stale {
			t.Error("the alert is marked stale")
		}
	})
}

func TestAnAlertOnAnExportersDiskBelongsToTheDeviceAndResolves(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules(`{alert: Busy, expr: node_disk_io_now > 1}`)
		d := c.device("nas")
		d.reports(reading("node_disk_io_now", 5, "device", "web"), reading("node_disk_io_now", 0, "device", "sdb"))
		c.pass(minute, "firing: Busy on nas: web")
		if a := c.only(); a.Node != d.Id || a.Labels["device"] != "web" {
			t.Errorf("got %v", a)
		}
		d.reports(reading("node_disk_io_now", 0, "device", "web"), reading("node_disk_io_now", 5, "device", "sdb"))
		c.pass(minute, "firing: Busy on nas: sdb", "resolved: Busy on nas: web")
		d.reports()
		d.dead = true
		c.pass(20 * minute)
	})
}

func TestSharedRulesSendNobodyToAShellOnADevice(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.device("nas").reports(reading(series.MemoryUsed, 0.99), reading(series.CPUUsed, 0.99), reading(series.ArrayDegraded, 1, "array", "one"))
		c.pass(minute, "firing: Array one of nas is degraded")
		for _, a := range must(c.as("ann").List(t.Context(), &fleetv1.ListAlertsRequest{})).Alerts {
			if !strings.HasSuffix(a.Action, "management page of the device.") {
				t.Errorf("%s says %q", a.Name, a.Action)
			}
		}
	})
}

func TestAnUplinkStaysDownThroughALongOutageOfTheController(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		port := func(up float64) *agentlessv1.Series { return reading(series.InterfaceUp, up, "interface", "g1") }
		d := c.device("core")
		d.reports(port(1), reading(series.InterfaceUplink, 1, "interface", "g1"))
		c.pass(minute)
		d.reports(port(0))
		c.pass(2*minute, "firing: Uplink g1 of core is down")
		c.stop()
		c.pass(70 * minute)
		c.start()
		c.pass(3 * minute)
		d.reports(port(0), reading(series.InterfaceUplink, 0, "interface", "g1"))
		c.pass(2*minute, "resolved: Uplink g1 of core is down")
	})
}

func TestAnUplinkStaysDownWhenANewPollerDoesNotKnowThatItIsOne(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		port := func(up float64) *agentlessv1.Series { return reading(series.InterfaceUp, up, "interface", "g1") }
		d := c.device("core")
		d.reports(port(0), reading(series.InterfaceUplink, 1, "interface", "g1"))
		c.pass(2*minute, "firing: Uplink g1 of core is down")
		d.reports(port(0))
		c.pass(90 * minute)
		d.reports(port(1))
		c.pass(2*minute, "resolved: Uplink g1 of core is down")
	})
}

func TestMaintenanceAndSilencesCoverDevices(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.device("ups").Tags = []string{"power"}
		c.silence("ann", fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, 10*minute, &fleetv1.Silence{Tags: []string{"power"}})
		c.kill(true, "ups")
		c.pass(9 * minute)
		c.pass(2*minute, "firing: ups is down: timeout")
		c.roster.Readers = append(c.roster.Readers, &fleetv1.Reader{Node: idOf("max"), Name: "max", All: true})
		for _, author := range []string{"ann", "max"} {
			c.silence(author, fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, 0, &fleetv1.Silence{Alert: c.only().Id})
		}
		c.pass(second)
		if by := c.only().AcknowledgedBy; by != "ann" {
			t.Errorf("it is acknowledged by %q", by)
		}
	})
}

func TestAFirmsOwnFileIsToldOfNewerDefaults(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		check := func(needed string, all int) {
			t.Helper()
			c.pass(minute)
			lacking := must(c.as("ann").GetRules(t.Context(), &fleetv1.GetRulesRequest{})).Lacking
			var names []string
			for _, r := range lacking {
				if r.Needed {
					names = append(names, r.Name)
				}
			}
			if fmt.Sprint(names) != needed || len(lacking) != all {
				t.Errorf("got %v, want %d, of which %s are needed", lacking, all, needed)
			}
		}
		check("[]", 0)
		c.rules(`{alert: MachineDown, expr: warren_up == 0}`)
		check("[]", 26)
		c.device("ups").reports(reading(series.OnBattery, 0), reading(series.BatteryLow, 0), reading(series.InterfaceUp, 1, "interface", "e0"))
		check("[DeviceDown NoPoller OnBattery BatteryLow]", 26)
		c.rules(`{alert: Mains, expr: warren_on_battery==1} # without BatteryLow`)
		check("[DeviceDown NoPoller]", 24)
		header, _, _ := strings.Cut(rule.Defaults, "groups:")
		c.roster.Documents[0].Body = []byte(header + "groups: []") // a copy from which all rules were taken
		check("[]", 0)
	})
}
