package alert

import (
	"testing"

	"warren/fleet/series"
)

func TestASuspiciousLoginAlertsWithinTwentySecondsOfItsReading(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "The login <b>{{ 1 }}@192.0.2.7 on web succeeded after many failures"
		c.says(of(series.LoginAfterFailures, "<b>{{ 1 }}@192.0.2.7", 1))
		c.pass(20*second, "firing: "+text)
		c.says()
		c.pass(minute, "resolved: "+text)
	})
}

func TestVirusProtectionThatCannotBeReadStaysOff(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "The real-time virus protection of web was switched off"
		c.says(of(series.VirusProtection, "", 0))
		c.pass(10 * minute)
		c.says(of(series.VirusProtection, "", 1))
		c.pass(2 * minute)
		c.says(of(series.VirusProtection, "", 0))
		c.pass(8*minute, "firing: "+text)
		c.says()
		c.pass(2 * unmeasuredFor)
		c.says(of(series.VirusProtection, "", 1))
		c.pass(2*minute, "resolved: "+text)
	})
}

func TestAPortStaysExposedWhileTheSecurityGroupsAreUnknown(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		const text = "db.cloud has a port for administration or a database open to everybody: tcp/5432"
		_, all := c.source("cloud", "vm", "db")
		all[0].reports(reading(series.PortExposed, 1, "port", "tcp/5432"), reading(series.PortsExposed, 1))
		c.pass(2*minute, "firing: "+text)
		all[0].reports(reading(series.PowerOn, 1))
		c.pass(2 * unmeasuredFor)
		all[0].reports(reading(series.PortsExposed, 0))
		c.pass(2*minute, "resolved: "+text)
	})
}
