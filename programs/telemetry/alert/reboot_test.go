package alert

import "testing"

func (c *controller) beginReboot(names ...string) {
	for _, name := range names {
		c.machine(name).Rebooting = true
	}
	c.down(names...)
}

func (c *controller) endReboot(names ...string) {
	for _, name := range names {
		c.machine(name).Rebooting = false
	}
	c.up(names...)
}

func TestARebootAlertsOnlyIfTheMachineStaysAway(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.pass(minute)
		c.beginReboot("web")
		c.pass(9 * minute)
		c.endReboot("web")
		c.pass(5 * minute)

		c.beginReboot("web")
		c.pass(10 * minute)
		c.pass(minute, "firing: web is down")
	})
}

func TestACrashRightAfterARebootAlertsAtOnce(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.pass(minute)
		c.beginReboot("web")
		c.pass(minute)
		c.endReboot("web")
		c.pass(5 * second)
		c.down("web")
		c.pass(20*second, "firing: web is down")
	})
}

func TestAControllerWhoseMachinesAllRebootIsNotCutOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.pass(minute)
		c.beginReboot("web", "db")
		c.pass(9 * minute)
		c.endReboot("web")
		c.pass(2*minute, "firing: db is down")
	})
}

func TestTheRebootOfAPollerRaisesNoAlertForItsDevices(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("bern", "", "gw")
		c.device("nas").Polled.Pollers = []string{idOf("gw")}
		c.pass(minute)

		c.poller.stopped = true
		c.beginReboot("gw")
		c.pass(10 * minute)
		c.pass(3*minute, "firing: gw is down; 1 device is left without a poller")
	})
}
