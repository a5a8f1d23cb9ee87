package catalog

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

const brokerSource = "00000000000000aa"

func brokerRow() *fleetv1.Machine {
	return &fleetv1.Machine{Id: fleet.DeviceID(brokerSource, ""), Name: "iot", Polled: &fleetv1.PolledDevice{
		IsSource: true, MaxDevices: 20_000, Record: &fleetv1.AgentlessRecord{Kind: "mqtt"},
	}}
}

func sensorID(key string) string { return fleet.DeviceID(brokerSource, key) }

// withBroker adds a source with a device set, and rows for some of its devices.
func (c controller) withBroker(keys ...string) controller {
	var rows []*fleetv1.Machine
	for _, key := range keys {
		rows = append(rows, &fleetv1.Machine{Id: sensorID(key), Name: key + ".iot", Polled: brokerRow().GetPolled()})
	}
	c.Apply(fleet.NewRoster(rosterOf(c.name)).WithAgentless(fleet.NewAgentless(&fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{brokerRow()}}).WithChanges(rows, nil)))
	return c
}

func sensor(key, firmware string, settings ...*fleetv1.Setting) *agentlessv1.Poll {
	return &agentlessv1.Poll{Device: sensorID(key), Inventory: &fleetv1.Inventory{
		Class: "sensor", Origin: &fleetv1.Origin{Key: key}, Hardware: &fleetv1.Hardware{Firmware: firmware}, Sensor: &fleetv1.Sensor{Settings: settings},
	}}
}

func gone(key string) *agentlessv1.Poll { return &agentlessv1.Poll{Device: sensorID(key), Gone: true} }

func happened(key string, summaries ...string) *agentlessv1.Poll {
	p := &agentlessv1.Poll{Device: sensorID(key)}
	for _, s := range summaries {
		p.Events = append(p.Events, &fleetv1.Event{Kind: "setting.changed", Summary: s})
	}
	return p
}

// pollSet delivers one entry of a poller.
func (c controller) pollSet(poller string, sequence uint64, age time.Duration, polls ...*agentlessv1.Poll) error {
	b := &fleetv1.Batch{Node: poller, Lane: string(fleet.PolledInventories), Stream: uint64(len(poller)), Entries: []*fleetv1.Entry{{Sequence: sequence}}}
	if len(polls[0].GetEvents()) > 0 {
		b.Lane, b.Stream = string(fleet.PolledEvents), b.GetStream()+10
	}
	var dated []Poll
	for _, p := range polls {
		dated = append(dated, Poll{proto.CloneOf(p), sequence, time.Now().Add(-age)})
	}
	_, err := c.DeliverPolled(b, dated)
	return err
}

func (c controller) report(poller string, sequence uint64, age time.Duration, polls ...*agentlessv1.Poll) {
	c.t.Helper()
	same(c.t, "error", c.pollSet(poller, sequence, age, polls...), nil)
}

// holds checks firmware, area, wishes and events of a device.
func (c controller) holds(key, want string) {
	c.t.Helper()
	inv := must(c.ReadInventory(sensorID(key)))
	words := []string{inv.GetHardware().GetFirmware(), inv.GetArea()}
	for _, s := range inv.GetSensor().GetSettings() {
		words = append(words, s.GetName()+"="+s.GetDesired())
	}
	for _, e := range must(c.readLane(sensorID(key), fleet.Events)).GetEvents() {
		words = append(words, e.GetEvent().GetSummary())
	}
	same(c.t, key+" at "+c.name, strings.Join(strings.Fields(strings.Join(words, " ")), " "), want)
}

func (c controller) devicesFile() string {
	return c.lanePath(brokerRow().GetId(), setKeyOf(brokerRow()).laneName())
}

func TestWishesOutlastATakeOverAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withBroker()
		c.report("web", 1, time.Hour, sensor("a", "1", &fleetv1.Setting{Name: "interval", Desired: "60", Asked: 5}))
		c.report("db", 1, 0, sensor("a", "2"))
		c.holds("a", "2 interval=60")
		c.report("web", 2, time.Minute, sensor("a", "backlog", &fleetv1.Setting{Name: "interval", Desired: "1", Asked: 4}, &fleetv1.Setting{Name: "area", Desired: "Hall", Asked: 6}))
		c.report("web", 1, 0, happened("a", "one", "two"))
		c = c.open("a", c.dir).withBroker("a")
		c.holds("a", "2 Hall area=Hall interval=60 one two")
		same(t, "area in the summary", c.Summary(sensorID("a")).GetInventory().GetArea(), "Hall")
		same(t, "with events", len(c.setDevicesWithEvents(brokerSource, 0)), 1)

		time.Sleep(time.Second)
		c.report("db", 2, 0, gone("a"), sensor("a", "3"), sensor("b", "1"), gone("b"))
		c.holds("a", "3")
		c.holds("b", "")
	})
}

func TestControllersAgreeAndThenCopyNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := first(t).withBroker()
		b := a.open("b", t.TempDir()).withBroker()
		var crowd []*agentlessv1.Poll
		for i := range pageSize + 1 {
			crowd = append(crowd, sensor(strconv.Itoa(i), "1"))
		}
		a.report("web", 1, 0, crowd...)
		time.Sleep(time.Second)
		b.report("web", 1, 0, crowd[:3]...)
		b.report("db", 1, 0, sensor("1", "2", &fleetv1.Setting{Name: "interval", Desired: "60", Asked: 5}))
		b.report("db", 1, 0, happened("1", "there"))
		time.Sleep(time.Second)
		a.report("web", 2, 0, gone("0"), sensor("1", "3"))
		a.report("web", 1, 0, happened("1", "here"))
		exchange := func() {
			a.runFor(copyInterval + time.Second)
			b.runFor(copyInterval + time.Second)
		}
		exchange()
		exchange()
		named := func(c controller) map[string]int64 {
			out := map[string]int64{}
			for _, k := range c.DevicesChangedSince(brokerRow().GetId(), "mqtt", 0) {
				out[k.GetNode()] = k.LabelSince
			}
			return out
		}
		for _, c := range []controller{a, b} {
			c.holds("0", "")
			c.holds("1", "3 interval=60 there here")
			c.holds(strconv.Itoa(pageSize), "1")
		}
		same(t, "since when each has its name", named(a), named(b))

		for _, c := range []controller{a, b} {
			c.hosts[c.name] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasSuffix(r.URL.Path, "/Index") {
					t.Errorf("%s is asked for %s although nothing has changed", c.name, r.URL.Path)
				}
				c.Handler().ServeHTTP(w, r)
			})
		}
		exchange()
	})
}

func TestRecallGivesPagesAndThenChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withBroker()
		var crowd []*agentlessv1.Poll
		for i := range pageSize + 5 {
			crowd = append(crowd, sensor(strconv.Itoa(i), "1"))
		}
		c.report("web", 1, 0, crowd...)
		c.report("web", 1, 0, happened("unnamed", "early"))
		res := &agentlessv1.RecallResponse{Cursor: []byte("another controller's")}
		next := func(want string) {
			t.Helper()
			res = must(c.Recall(brokerRow(), res.GetCursor()))
			same(t, "page", fmt.Sprint(len(res.GetDevices()), res.GetMore()), want)
		}
		next("1000 true")
		next("5 false")
		next("0 false")
		c.report("web", 2, 0, gone("7"))
		next("1 false")
		same(t, "removal", res.GetDevices()[0], &agentlessv1.KnownDevice{Gone: true, Inventory: &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: "7"}}})
		c = c.open("a", c.dir).withBroker()
		next("1000 true")
	})
}

func TestRecallAsksForInventoriesThatDoNotCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withBroker()
		for _, want := range []bool{false, false, true} {
			c.Admit(sensorID("a"))
			same(t, "lacking", must(c.Recall(brokerRow(), nil)).GetLacking(), want)
			time.Sleep(20 * time.Second)
		}
		c.report("web", 1, 0, sensor("a", "1"))
		same(t, "lacking afterwards", must(c.Recall(brokerRow(), nil)).GetLacking(), false)
	})
}

func TestLatestValuesComeBeforeTheInventoryAndOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, heard := first(t).withBroker(), time.Now().Add(-time.Hour).UnixMilli()
		same(t, "admitted", c.Admit(sensorID("a")), true)
		c.RecordPoll(Poll{Time: time.Now(), Poll: &agentlessv1.Poll{
			Device: sensorID("a"), State: agentlessv1.PollState_POLL_STATE_ONLINE, QuietMs: new(uint64(time.Hour.Milliseconds())),
			Series: []*agentlessv1.Series{
				{Name: series.Battery, Value: 0.5},
				{Name: series.SensorValue, Labels: []string{"name", "temp\x1b"}, Value: -4},
				{Name: series.SensorValue, Labels: []string{"name", "broken"}, Value: math.NaN()},
			},
		}})
		c.report("web", 1, 0, sensor("a", "1"))
		c.runFor(time.Second)
		for _, c := range []controller{c.withBroker("a"), c.open("a", c.dir).withBroker("a")} {
			same(t, "last seen", c.Summary(sensorID("a")).GetLastSeen(), heard)
			same(t, "in lists", c.Summary(sensorID("a")).GetReadings(), &fleetv1.LatestReadings{Time: heard, Battery: new(0.5)})
			same(t, "values", c.summaryWithValues(sensorID("a")).GetReadings().GetValues(), map[string]float64{"temp ": -4})
		}
	})
}

func TestInventoriesOfADeviceSetAreCleanedAndCut(t *testing.T) {
	c, p := first(t).withBroker(), sensor("a", "1", &fleetv1.Setting{Name: "z"}, &fleetv1.Setting{Name: "b", Reported: new("")})
	p.Inventory.Area, p.Inventory.Vm = "Hall\x1b[2J", &fleetv1.VirtualMachine{Tags: map[string]string{"a\n": "b\u202e"}}
	p.Inventory.Sensor.Usual = map[string]*fleetv1.UsualRange{"temp": {Low: -20, High: 40}, "broken": {High: math.Inf(1)}}
	c.report("web", 1, 0, p)
	inv := must(c.ReadInventory(sensorID("a")))
	same(t, "text", []any{inv.GetArea(), inv.GetVm().GetTags()}, []any{"Hall [2J", map[string]string{"a ": "b "}})
	same(t, "sensor", inv.GetSensor(), &fleetv1.Sensor{
		Settings: []*fleetv1.Setting{{Name: "b", Reported: new("")}, {Name: "z"}}, Usual: map[string]*fleetv1.UsualRange{"temp": {Low: -20, High: 40}},
	})

	must(c.Deliver(t.Context(), &fleetv1.Batch{Node: "db", Lane: string(fleet.Inventory), Entries: []*fleetv1.Entry{entry(1, 0, inv)}}))
	same(t, "what a member can claim", must(c.ReadInventory("db")), &fleetv1.Inventory{Class: "sensor", Hardware: inv.GetHardware()})

	for i := range 2000 {
		p.Inventory.Vm.Tags[strconv.Itoa(i)] = strings.Repeat("x", 100)
	}
	c.report("web", 2, 0, p)
	if inv := must(c.ReadInventory(sensorID("a"))); proto.Size(inv) > maxSetInventory+maxText || len(inv.GetUnread()) != 1 || inv.GetUnread()[0].GetSection() != "tags" {
		t.Errorf("%d bytes are kept, with the notes %v", proto.Size(inv), inv.GetUnread())
	}
	for i := range uint64(3) {
		c.report("web", i+1, 0, happened("a", strings.Fields(strings.Repeat(fmt.Sprint(i, " "), 60))...))
	}
	events := must(c.readLane(sensorID("a"), fleet.Events)).GetEvents()
	same(t, "events", []any{len(events), events[0].GetEvent().GetSummary()}, []any{maxSetEvents, "1"})
}

func TestTheFileOfADeviceSetIsCompactedAndOutlastsDamage(t *testing.T) {
	c, long := first(t).withBroker(), make([]*fleetv1.Setting, 200)
	for i := range long {
		long[i] = &fleetv1.Setting{Name: strings.Repeat("x", 200) + strconv.Itoa(i)}
	}
	c.report("web", 1, 0, sensor("a", "first"), sensor("b", "damaged"), sensor("c", "third"))
	for i := range uint64(20) {
		c.report("web", i+2, 0, sensor("d", "", long...))
	}
	c.report("web", 30, 0, sensor("d", "last"))
	c.holds("c", "third")
	data := must(os.ReadFile(c.devicesFile()))
	if len(data) > 2*minWaste {
		t.Errorf("the file has %d bytes", len(data))
	}
	data = append(bytes.Replace(data, []byte("damaged"), []byte("DAM"), 1), data[:20]...)
	same(t, "error", os.WriteFile(c.devicesFile(), data, 0o600), nil)
	c = c.open("a", c.dir).withBroker()
	c.report("web", 31, 0, sensor("e", "after"))
	c = c.open("a", c.dir).withBroker()
	for key, want := range map[string]string{"a": "first", "b": "", "c": "third", "d": "last", "e": "after"} {
		c.holds(key, want)
	}

	same(t, "error", os.Remove(c.devicesFile()), nil)
	same(t, "error", os.Mkdir(c.devicesFile(), 0o700), nil)
	if c.pollSet("web", 32, 0, sensor("f", "1")) == nil || c.Err() == nil {
		t.Error("a delivery that is not on disk was acknowledged")
	}
}

func TestDevicesOfASetAreForgottenInTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t).withBroker()
		c.report("web", 1, 0, sensor("a", "1"), sensor("b", "1"), gone("b"))
		c.Admit(sensorID("invented"))
		set := c.setOf(sensorID("a"))
		held := func(after time.Duration, want int) {
			t.Helper()
			time.Sleep(after)
			set.pruneDevices(time.Now())
			same(t, "devices in memory", len(set.devices), want)
		}
		held(time.Minute, 3)
		c.Apply(fleet.NewRoster(rosterOf("a")))
		c.deleteFormerMachines()
		c.withBroker().holds("a", "1")
		held(awaitedRetention, 2)
		held(removedRetention, 1)
		c.Apply(fleet.NewRoster(rosterOf("a")))
		c.deleteFormerMachines()
		c.withBroker().holds("a", "")
		c.open("a", c.dir).withBroker().holds("a", "")
	})
}

// FuzzRecordFile checks that a record is found again, whatever lies before it in the file.
func FuzzRecordFile(f *testing.F) {
	f.Fuzz(func(t *testing.T, before []byte) {
		file := recordFile{path: filepath.Join(t.TempDir(), "devices"), size: int64(len(before))}
		same(t, "error", os.WriteFile(file.path, before, 0o600), nil)
		want := must(file.appendRecords([]*fleetv1.CatalogDevice{{Id: "last"}}))[0]
		var got recordSpan
		must(file.scanRecords(func(_ *fleetv1.CatalogDevice, at recordSpan) { got = at }))
		if got != want {
			t.Errorf("the last record is at %v, want %v", got, want)
		}
	})
}
