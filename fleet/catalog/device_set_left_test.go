package catalog

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
)

// left is the last poll of a sensor that its source no longer lists.
func left(key string, settings ...*fleetv1.Setting) *agentlessv1.Poll {
	p := sensor(key, "1", settings...)
	p.Gone = true
	return p
}

func TestSensorThatHasLeftKeepsItsWishesAndEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := first(t).withBroker()
		area := &fleetv1.Setting{Name: "area", Desired: "Hall", Asked: 6}
		a.report("web", 1, 0, sensor("back", "1", area), sensor("forgotten", "1", area))
		a.report("web", 1, 0, happened("back", "one"), happened("forgotten", "one"))
		time.Sleep(time.Second)
		a.report("web", 2, 0, left("back", &fleetv1.Setting{Name: "interval", Desired: "60", Asked: 7}), left("forgotten"))
		a.report("web", 3, 0, gone("forgotten"))
		same(t, "its inventory while it is away", must(a.ReadInventory(sensorID("back"))).GetOrigin() == nil, true)
		time.Sleep(29 * 24 * time.Hour)
		a = a.open("a", a.dir).withBroker()
		a.setOf(sensorID("back")).pruneDevices(time.Now())

		recalled := map[string]string{}
		for _, known := range must(a.Recall(brokerRow(), nil)).GetDevices() {
			recalled[known.GetInventory().GetOrigin().GetKey()] = fmt.Sprint(known.GetGone(), len(known.GetInventory().GetSensor().GetSettings()))
		}
		same(t, "what a poller recalls", recalled, map[string]string{"back": "true 2", "forgotten": "true 0"})
		files, _ := SensorFiles(a.dir)
		for _, content := range files {
			same(t, "areas in a backup", bytes.Count(content, []byte("Hall")), 1)
		}
		same(t, "files in a backup", len(files), 1)

		b := a.open("b", t.TempDir()).withBroker()
		b.runFor(copyInterval + time.Second)
		for _, c := range []controller{a, b} {
			c.report("db", 1, 0, sensor("back", "2"), sensor("forgotten", "2"))
			c.holds("back", "2 Hall area=Hall interval=60 one")
			c.holds("forgotten", "2")
		}
	})
}

func TestSettingThatProvesSecretLeavesNoTrace(t *testing.T) {
	c := first(t).withBroker()
	change := happened("a", "pin 4711 -> 0815", "other")
	change.Events[0].Subject = "pin"
	c.report("web", 1, 0, sensor("a", "1", &fleetv1.Setting{Name: "pin", Reported: new("4711"), Desired: "4711", Asked: 5}))
	c.report("web", 1, 0, change)
	c.report("web", 2, 0, sensor("a", "1", &fleetv1.Setting{Name: "pin", Reported: new("[secret]")}))
	c.holds("a", "1 pin= other")
	same(t, "whether the file has it", bytes.Contains(must(os.ReadFile(c.devicesFile())), []byte("4711")), false)
}

func TestLatestValuesEndWithThoseOfASensorThatIsOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withBroker("a")
		c.report("web", 1, 0, sensor("a", "1"))
		value := &agentlessv1.Series{Name: "warren_sensor_value", Labels: []string{"name", "t"}, Value: -18}
		const between = 5 * time.Minute
		for _, step := range []struct {
			what   string
			series []*agentlessv1.Series
			quiet  time.Duration
			want   int
		}{
			{"after a report", []*agentlessv1.Series{value}, 0, 1},
			{"from a new poller that has not heard it yet", nil, between, 1},
			{"after a report without it", nil, 0, 0},
		} {
			time.Sleep(between)
			c.RecordPoll(Poll{Time: time.Now(), Poll: &agentlessv1.Poll{
				Device: sensorID("a"), State: agentlessv1.PollState_POLL_STATE_ONLINE, Series: step.series, QuietMs: new(uint64(step.quiet.Milliseconds())),
			}})
			same(t, "values "+step.what, len(c.summaryWithValues(sensorID("a")).GetReadings().GetValues()), step.want)
		}
	})
}
