package alert

import "testing"

func TestOnlyAServerAlertsWhenItSleeps(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("berlin", "", "a", "b")
		c.pass(minute)
		c.machine("a").Asleep, c.machine("b").Asleep = true, true
		c.down("a", "b")
		c.pass(10 * minute)

		c.machine("db").Asleep, c.machine("db").Server = true, true
		c.down("db")
		c.pass(minute, "firing: db is down")

		c.machine("a").Asleep = false
		c.up("a")
		c.pass(minute)
		c.down("a")
		c.pass(minute, "firing: a is down")
	})
}

func TestAControllerAmongSleepingDesksIsNotCutOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.pass(minute)
		c.machine("web").Asleep, c.machine("db").Asleep = true, true
		c.down("web", "db")
		c.pass(10 * minute)
	})
}

func TestDesksAndLaptopsThatAreSwitchedOffRaiseNoMachineDown(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.at("berlin", "", "desk", "tagged", "laptop", "till")
		c.machine("desk").Tags = []string{"desk"}
		c.machine("tagged").Tags = []string{"laptop"}
		c.machine("laptop").Chassis = "laptop"
		c.machine("till").Chassis = "desktop"
		c.pass(minute)
		c.down("desk", "tagged", "laptop")
		c.pass(10 * minute)
		c.down("till")
		c.pass(minute, "firing: till is down")
	})
}

func TestAnOwnRuleStillSeesALaptopThatIsAway(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.rules(`{alert: Away, expr: warren_up == 0}`)
		c.machine("web").Tags = []string{"laptop"}
		c.pass(minute)
		c.down("web")
		c.pass(minute, "firing: Away on web")
	})
}
