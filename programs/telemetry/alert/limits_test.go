package alert

import (
	"slices"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

func TestALimitOnASensorsValue(t *testing.T) {
	const tooWarm = "temperature of s00.plant is 9.5, above its limit (threshold 8, set for this device)"
	for name, rules := range map[string]func(*controller){
		"default rules":       func(*controller) {},
		"a file of one's own": func(c *controller) { c.rules(`{alert: Other, expr: vector(1) > 2}`) },
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(_ *testing.T, c *controller) {
				rules(c)
				_, all := c.sensors(2)
				fridge, room := all[0], all[1]
				humidity := reading(series.SensorValue, 60, "name", "humidity")
				fridge.reports(reading(series.SensorValue, 5, "name", "temperature"), humidity)
				room.reports(reading(series.SensorValue, 21, "name", "temperature"))
				c.adjust("SensorHigh:temperature", "device:"+fridge.Id+"=8")
				c.pass(2 * minute)
				fridge.reports(reading(series.SensorValue, 9.5, "name", "temperature"), humidity)
				c.pass(2*minute, "firing: "+tooWarm)
				fridge.reports(humidity) // the probe has died, which is no recovery
				c.pass(30 * minute)
				fridge.reports(reading(series.SensorValue, 4, "name", "temperature"), humidity)
				c.pass(10*minute, "resolved: "+tooWarm)

				c.adjust("SensorLow:temperature", "=-2")
				room.reports(reading(series.SensorValue, -3, "name", "temperature"))
				c.pass(2*minute, "firing: temperature of s01.plant is -3, below its limit (threshold -2, set for all machines)")
			})
		})
	}
}

func TestOwnRulesBesideTheDefaults(t *testing.T) {
	const own = "groups:\n- name: health\n  rules:\n  - {alert: Mine, expr: vector(1) > 2}\n  - {alert: DiskFull, expr: vector(1) > 3}\n"
	defaults := must(rule.Parse([]byte(rule.Defaults)))
	file := must(rule.Parse([]byte("with_defaults: true # and later ones\r\n" + own)))
	replaced := slices.DeleteFunc(slices.Clone(file.Rules), func(r *rule.Rule) bool { return r.Alert != "DiskFull" })
	if len(file.Rules) != len(defaults.Rules)+1 || len(replaced) != 1 || replaced[0].Query() != "vector(1) > 3" || file.Lacking(defaults) != nil {
		t.Errorf("the file has %d rules beside %d defaults, and as DiskFull %v", len(file.Rules), len(defaults.Rules), replaced)
	}
	for _, text := range []string{own, "with_defaults: false\n" + own, "# with_defaults: true\n" + own} {
		if file := must(rule.Parse([]byte(text))); len(file.Rules) != 2 {
			t.Errorf("%q has %d rules", text, len(file.Rules))
		}
	}
	story(t, func(_ *testing.T, c *controller) {
		c.roster.Documents = []*fleetv1.Document{{Kind: fleet.RulesDocument, Revision: 1, Body: []byte("with_defaults: true\n" + own)}}
		c.pass(minute)
		c.down("db")
		c.pass(minute, "firing: db is down")
	})
}
