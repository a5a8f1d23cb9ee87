package alert

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestMachinesThatVanishTogetherAreOneAlert(t *testing.T) {
	for where, p := range map[string]place{
		"at berlin":            {Site: "berlin"},
		"behind 203.0.113.7":   {Address: "203.0.113.7"},
		"behind 2001:db8::/64": {Address: "2001:db8::1"},
	} {
		story(t, func(t *testing.T, c *controller) {
			c.at(p.Site, p.Address, "a", "b", "c")
			c.pass(minute)
			c.down("a")
			c.pass(8 * second)
			c.down("b")
			c.pass(7*second, "firing: 2 machines "+where+" are down: a, b")
			c.pass(3 * minute)
			c.down("c")
			c.pass(minute)

			c.stop()
			c.start()
			c.presence(fleetv1.Presence_PRESENCE_UNSPECIFIED, "a", "b", "c", "web", "db")
			c.pass(6 * minute)
			if a := c.only(); len(a.Machines) != 3 || a.Site != p.Site || a.Severity != "critical" || a.Labels["device"] != "" {
				t.Errorf("got %v", a)
			}
			c.down("c")
			c.up("a", "b", "web", "db")
			c.pass(minute)
			c.up("c")
			c.pass(2*second, "resolved: 3 machines "+where+" are down: a, b, c")
		})
	}
}

func TestUnrelatedFailuresStayApart(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("office", "192.168.1.1", "a", "b", "c")
		c.machine("b").Customer = "other"
		c.down("a", "b")
		c.pass(3*minute, "firing: a is down", "firing: b is down")
		c.down("c")
		c.pass(minute, "firing: c is down")
	})
}

func TestAnOutageAbsorbsItsFirstMachineAndReleasesItsLast(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("berlin", "", "a", "b", "c")
		c.down("a")
		c.pass(minute, "firing: a is down")
		c.down("b", "c")
		c.pass(minute, "firing: 3 machines at berlin are down: a, b, c")
		c.only()
		c.up("a", "b")
		c.pass(minute, "resolved: a is down")
		c.pass(recoveryTime, "firing: c is down", "resolved: 3 machines at berlin are down: a, b, c")
	})
}

func TestAControllerThatLosesEverybodyIsCutOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const cutOff = "Controller hq is cut off: it has lost contact with every other machine"
		c.at("berlin", "", "a", "b")
		c.pass(minute)
		for _, name := range []string{"a", "web", "b", "db"} {
			c.down(name)
			c.pass(4 * second)
		}
		c.pass(8*second, "firing: "+cutOff)
		c.pass(3 * minute)
		c.only()
		c.up("db")
		c.pass(30*second, "resolved: "+cutOff)
		c.up("a", "b")
		c.pass(minute, "firing: web is down")
	})
}

func TestLosingTheOnlySiteOrTheLastMachineIsNotBeingCutOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.down("web")
		c.pass(minute, "firing: web is down")
		c.down("db")
		c.pass(minute, "firing: db is down")
	})
	story(t, func(_ *testing.T, c *controller) {
		c.at("berlin", "", "web", "db")
		c.down("web", "db")
		c.pass(minute, "firing: 2 machines at berlin are down: db, web")
	})
}
