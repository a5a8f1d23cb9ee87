package alert

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// seenWithoutSources returns the summaries of the alerts that a reader of every member and no source sees.
func (c *controller) seenWithoutSources() (out []string) {
	c.roster.Readers = append(c.roster.Readers, &fleetv1.Reader{Node: idOf("max"), Name: "max", All: true})
	c.pass(second)
	for _, a := range must(c.as("max").List(c.t.Context(), &fleetv1.ListAlertsRequest{})).Alerts {
		out = append(out, a.Device+"|"+a.Summary)
	}
	return out
}

func TestADeadSwitchIsOneAlertWhicheverIsPolledFirst(t *testing.T) {
	for _, phases := range [][3]int64{{1, 30, 59}, {59, 30, 1}} {
		story(t, func(t *testing.T, c *controller) {
			const outage = "Switch floor is down, and 3 more behind it: desks, printer, web"
			c.links("core", "floor", "hq")
			c.links("floor", "desks")
			c.links("desks", "printer", "web")
			c.device("floor").phase = phases[0]
			c.device("desks").phase = phases[1]
			c.device("printer").phase = phases[2]
			uplink := func(up float64) {
				c.device("core").reports(reading(series.InterfaceUp, up, "interface", "g1"), reading(series.InterfaceUplink, 1, "interface", "g1"))
			}
			uplink(1)
			c.pass(2 * minute)
			c.kill(true, "floor", "desks", "printer")
			c.down("web")
			uplink(0)
			c.pass(3*minute, "firing: "+outage)
			if seen := c.seenWithoutSources(); len(seen) != 1 || seen[0] != "|web is down" {
				t.Errorf("without a grant on sources one sees %q", seen)
			}
			c.stop()
			c.start()
			c.pass(10 * minute)
			c.kill(false, "floor", "desks")
			c.up("web")
			uplink(1)
			c.pass(4*minute, "firing: printer is down: timeout", "resolved: "+outage)
		})
	}
}

func TestADeviceWaitsForTheTimeoutOfItsSwitch(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.links("floor", "till")
		c.device("floor").Polled.EveryMs, c.device("till").Polled.EveryMs = 10_000, 10_000
		c.device("till").phase, c.device("floor").phase = 1, 6
		c.pass(minute)
		c.kill(true, "till")
		c.pass(10 * second) // so the switch's failure is known 15 s after the till's
		c.kill(true, "floor")
		c.pass(minute, "firing: Switch floor is down, and 1 more behind it: till")
	})
}

func TestASwitchThatStaysDeadBehindOneThatIsBackAlertsAnew(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.links("core", "edge", "hq")
		c.links("edge", "printer")
		c.kill(true, "core", "edge", "printer")
		c.pass(3*minute, "firing: Switch core is down, and 2 more behind it: edge, printer")
		c.kill(false, "core")
		c.pass(4*minute, "firing: Switch edge is down, and 1 more behind it: printer", "resolved: Switch core is down, and 2 more behind it: edge, printer")
	})
}

func TestALinuxBridgeCountsAsASwitchAndANASDoesNot(t *testing.T) {
	for class, want := range map[string][]string{
		"server":  {"firing: Switch floor is down, and 1 more behind it: till"},
		"storage": {"firing: floor is down: timeout", "firing: till is down: timeout"},
	} {
		story(t, func(_ *testing.T, c *controller) {
			c.links("floor", "till")
			c.device("floor").Polled.Record = &fleetv1.AgentlessRecord{Kind: "snmp", Class: class}
			c.kill(true, "floor", "till")
			c.pass(2*minute, want...)
		})
	}
}

func TestARouterGroupsTheAlertsOfWhatIsBehindIt(t *testing.T) {
	for _, class := range []string{"router", "firewall", "access point"} {
		story(t, func(_ *testing.T, c *controller) {
			c.links("edge", "till")
			c.device("edge").Polled.Record = &fleetv1.AgentlessRecord{Kind: "snmp", Class: class}
			c.kill(true, "edge", "till")
			c.pass(2*minute, "firing: Switch edge is down, and 1 more behind it: till")
		})
	}
}

func TestASiteIsUnreachableOnlyWhenEverythingThereIsDown(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const outage = "Site bern is unreachable: 3 devices are down: nas, printer, ups"
		for _, name := range []string{"nas", "printer", "ups"} {
			c.device(name).Site = "bern"
		}
		c.pass(minute)
		c.kill(true, "nas", "printer")
		c.pass(3*minute, "firing: nas is down: timeout", "firing: printer is down: timeout")
		c.kill(false, "nas", "printer")
		c.pass(minute, "resolved: nas is down: timeout", "resolved: printer is down: timeout")
		c.device("ups").phase = 40
		c.kill(true, "nas", "printer", "ups")
		c.pass(10*minute, "firing: "+outage)
		c.kill(false, "nas")
		c.pass(4*minute, "firing: ups is down: timeout", "firing: printer is down: timeout", "resolved: "+outage)
	})
}

func TestTheMembersOutageTakesInTheDevicesOfTheirSite(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.at("bern", "", "a", "b")
		c.device("ups").Site = "bern"
		c.pass(minute + second)
		c.down("a", "b")
		c.kill(true, "ups")
		c.pass(5*minute, "firing: 2 machines at bern are down: a, b")
		if got := c.only().Summary; got != "Site bern is unreachable: 3 devices are down: a, b, ups" {
			t.Errorf("got %q", got)
		}
	})
}

func TestLostPollersAreOneAlert(t *testing.T) {
	begin := func(c *controller) {
		c.at("bern", "", "gw1", "gw2")
		for _, name := range []string{"nas", "ups"} {
			c.device(name).Site, c.device(name).Polled.Pollers = "bern", []string{idOf("gw1"), idOf("gw2")}
		}
		c.pass(minute)
		c.poller.stopped = true
	}
	story(t, func(t *testing.T, c *controller) {
		begin(c)
		c.pass(5 * second) // gossip takes longer
		c.down("gw1", "gw2")
		c.pass(10*minute, "firing: 2 machines at bern are down: gw1, gw2; 2 devices are left without a poller")
		c.only()
		if seen := c.seenWithoutSources(); len(seen) != 1 || seen[0] != "|2 machines at bern are down: gw1, gw2" {
			t.Errorf("without a grant on sources one sees %q", seen)
		}
		c.pass(18 * second)
		c.up("gw1", "gw2")
		c.pass(20*second, "resolved: 2 machines at bern are down: gw1, gw2")
		c.poller.stopped = false
		c.pass(3 * minute)
	})
	story(t, func(t *testing.T, c *controller) {
		begin(c)
		c.machine("gw1").Tags, c.machine("gw2").Tags = []string{"intermittent"}, []string{"intermittent"}
		c.down("gw1", "gw2")
		c.pass(20 * second)
		c.pass(15*second, "firing: 2 devices at bern have no working poller, so their state is unknown: nas, ups")
		c.only()
		if seen := c.seenWithoutSources(); len(seen) != 0 {
			t.Errorf("without a grant on sources one sees %q", seen)
		}
	})
}
