package tracker

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/node/controller"
)

// broker signs the source iot, which gw1 polls.
func (w *world) broker(edit ...func(*agentlessv1.Source)) {
	w.sign("iot", append([]func(*agentlessv1.Source){w.polledBy("gw1"), func(s *agentlessv1.Source) { s.Kind, s.Target = "mqtt", "mqtt://192.0.2.1" }}, edit...)...)
	w.Refresh()
}

func atMost(n int) func(*agentlessv1.Source) {
	return func(s *agentlessv1.Source) { s.Options = map[string]string{"max-devices": strconv.Itoa(n)} }
}

func sensorID(key string) string { return fleet.DeviceID(sourceID("iot"), key) }

func sensor(key, name string) *agentlessv1.Poll {
	return &agentlessv1.Poll{Device: sensorID(key), Inventory: &fleetv1.Inventory{Class: "sensor", Origin: &fleetv1.Origin{Key: key, Name: name}}}
}

func heard(key string, state agentlessv1.PollState, reason string) *agentlessv1.Poll {
	return &agentlessv1.Poll{Device: sensorID(key), State: state, Reason: reason}
}

func gone(key string) *agentlessv1.Poll { return &agentlessv1.Poll{Device: sensorID(key), Gone: true} }

func (w *world) announce(polls ...*agentlessv1.Poll) {
	w.t.Helper()
	w.same("receipt", w.deliver("gw1", fleet.PolledInventories, w.entry(0, polls...)), int(w.sequence))
}

// has checks the devices of iot a second later.
func (w *world) has(want ...string) {
	w.t.Helper()
	w.wait(time.Second)
	var got []string
	for m := range w.Roster().Agentless.DevicesOfSet(sourceID("iot")) {
		line := m.GetName() + " " + stateOf(m)
		if reason := m.GetPolled().GetRecord().GetReason(); reason != "" {
			line += ": " + reason
		}
		got = append(got, line)
		if m.GetPolled().GetUnpolled() || w.catalog.Summary(m.GetId()).GetRecord().GetName() != m.GetName() {
			w.t.Errorf("%s is unpolled, or the catalogue has another name for it", m.GetName())
		}
	}
	slices.Sort(got)
	w.same("devices", got, want)
}

func (w *world) brokerStatus() *agentlessv1.SourceStatus {
	res := must(agentlessv1connect.NewStatusServiceClient(rpc.Client(w.from(w.Self), controller.URL)).Statuses(w.t.Context(), &agentlessv1.StatusesRequest{Name: "iot"}))
	w.same("many", res.GetMany(), true)
	return res.GetSources()[0]
}

func TestDevicesAreUnknownUnlessTheirSourceIsOnline(t *testing.T) {
	inWorld(t, func(w *world) {
		w.broker()
		stopped := heard("c", offline, "it was stopped")
		stopped.Stopped = true
		w.report("gw1", 0, pollOf("iot", online, ""), heard("a", online, ""), heard("b", offline, "silent"), stopped)
		w.has()
		w.same("samples before any inventory", len(w.stored), 4)
		w.announce(sensor("a", "Hall"), sensor("b", "Roof"), sensor("c", ""), sensor("d", "New"))
		w.has("c.iot stopped: it was stopped", "hall.iot online", "new.iot unknown: waiting for a poll by gw1", "roof.iot offline: silent")
		w.same("states", w.brokerStatus().GetStates(), map[string]uint32{"online": 1, "offline": 1, "stopped": 1, "unknown": 1})
		w.announce(gone("b"), gone("c"), gone("d"))
		w.has("hall.iot online")
		w.same("devices", w.brokerStatus().GetDevices(), uint32(1))

		w.report("gw1", 0, pollOf("iot", offline, "connection refused"))
		w.has("hall.iot unknown: its source is offline: connection refused")
		w.report("gw1", 0, pollOf("iot", online, ""))
		w.has("hall.iot online")
		w.down["gw1"] = true
		w.has("hall.iot unknown: its poller gw1 is offline")
		w.is("iot", "unknown : its poller gw1 is offline (unpolled)")

		w.down["gw1"] = false
		for range 4 {
			w.report("gw1", 0, pollOf("iot", online, ""))
			w.wait(time.Minute)
		}
		w.has("hall.iot online")
		w.wait(time.Minute)
		w.has("hall.iot unknown: the last poll is too old: its poller no longer reports it")
		w.report("gw1", 6*time.Minute, heard("a", online, ""))
		w.has("hall.iot unknown: the last poll is too old: its poller no longer reports it")
		w.report("gw1", 0, heard("a", online, ""))
		w.has("hall.iot online")
	})
}

func TestTheEarlierDeviceKeepsAContestedName(t *testing.T) {
	inWorld(t, func(w *world) {
		w.broker()
		names := func(want ...string) {
			w.t.Helper()
			for range 2 {
				w.wait(time.Second)
				var got []string
				for _, key := range []string{"a", "b", "c"} {
					got = append(got, w.Roster().Machine(sensorID(key)).GetName())
				}
				w.same("names", got, want)
				w.start()
			}
		}
		suffixed := func(key string) string { return "hall-" + sensorID(key)[fleet.SourceIDLength:][:6] }
		w.announce(sensor("a", "Roof"))
		w.wait(time.Second)
		w.announce(sensor("b", "Hall"))
		w.wait(time.Second)
		w.announce(sensor("c", "hall"))
		names("roof.iot", "hall.iot", suffixed("c")+".iot")
		w.announce(sensor("a", "HALL"), sensor("b", "Hall"))
		names(suffixed("a")+".iot", "hall.iot", suffixed("c")+".iot")
		w.announce(gone("b"))
		names(suffixed("a")+".iot", "", "hall.iot")
		w.announce(sensor("b", suffixed("a")))
		names(suffixed("a")+".iot", suffixed("a")+suffixed("b")[len("hall"):]+".iot", "hall.iot")
	})
}

func TestAPollerCannotInventDevicesPastTheLimit(t *testing.T) {
	inWorld(t, func(w *world) {
		w.broker(atMost(2))
		forged := sensor("x", "Forged")
		forged.Device = sensorID("y")
		w.announce(sensor("a", ""), forged)
		w.same("warnings", w.brokerStatus().GetWarnings(), []string(nil))
		w.report("gw1", 0, pollOf("iot", online, ""), heard("p", online, ""), heard("q", online, ""), heard("r", online, ""), heard("a", online, ""))
		w.same("samples of the source, a and p", len(w.stored), 3)
		w.announce(sensor("b", ""), sensor("c", ""))
		w.has("a.iot online", "b.iot unknown: waiting for a poll by gw1")
		w.same("warnings", w.brokerStatus().GetWarnings(), []string{"devices are left out; it may have 2, which this raises: warren sources set iot --max-devices N"})
		w.announce(gone("b"), sensor("p", ""))
		w.has("a.iot online", "p.iot online")

		full := pollOf("iot", online, "")
		full.Series = []*agentlessv1.Series{{Name: series.Omitted, Labels: []string{"kind", "device"}, Value: 7}}
		w.report("gw1", 0, full)
		w.same("warnings", w.brokerStatus().GetWarnings(), []string{"its poller leaves out 7 devices; it may have 2, which this raises: warren sources set iot --max-devices N"})

		w.wait(2 * time.Minute)
		w.stored = nil
		for range 2 { // the first is held up, in case this controller is behind
			w.report("gw2", 0, heard("a", offline, "forged"))
			w.deliver("gw2", fleet.PolledInventories, w.entry(0, gone("a")))
			w.wait(catchUpWait)
		}
		w.has("a.iot online", "p.iot online")
		w.same("samples of another machine", len(w.stored), 0)
	})
}

func TestDevicesFollowTheirSource(t *testing.T) {
	inWorld(t, func(w *world) {
		w.broker()
		w.announce(sensor("a", ""), sensor("b", ""))
		w.report("gw1", 0, pollOf("iot", online, ""), heard("a", online, ""), heard("b", online, ""))
		w.has("a.iot online", "b.iot online")
		before := w.Roster().Agentless
		w.report("gw1", 0, heard("a", online, ""))
		w.announce(sensor("a", ""))
		w.wait(time.Second)
		if w.Roster().Agentless != before {
			t.Error("the table has changed without news")
		}
		w.report("gw1", 0, heard("a", offline, "silent"))
		w.wait(time.Second)
		if after := w.Roster().Agentless; after.SourceList() != before.SourceList() || after.Device(sensorID("b")) != before.Device(sensorID("b")) {
			t.Error("one device has changed other rows")
		}

		w.broker(func(s *agentlessv1.Source) { s.Tags, s.Customer = []string{"cold"}, "Acme" })
		w.has("a.iot offline: silent", "b.iot online")
		row := w.Roster().Machine(sensorID("b"))
		w.same("inherited", fmt.Sprint(row.GetTags(), row.GetCustomer(), row.GetSite()), "[cold]AcmeParis")

		w.broker(func(s *agentlessv1.Source) { s.Target = "mqtt://192.0.2.2" })
		w.report("gw1", 0, pollOf("iot", online, ""))
		w.has("a.iot unknown: waiting for a poll by gw1", "b.iot unknown: waiting for a poll by gw1")
		w.broker(func(s *agentlessv1.Source) { s.Kind = "proxmox" })
		w.has()
		w.announce(sensor("a", "Guest"))
		w.has("guest.iot unknown: waiting for a poll by gw1")
		w.sign("iot")
		w.has()
		w.broker()
		w.has("a.iot unknown: waiting for a poll by gw1", "b.iot unknown: waiting for a poll by gw1")
		w.put(document.Draft{Name: "iot", Deleted: true})
		w.has()
		w.same("summary", w.catalog.Summary(sensorID("a")).GetRecord(), (*fleetv1.DeviceRecord)(nil))
	})
}

func TestOnlyItsPollersRecallASource(t *testing.T) {
	inWorld(t, func(w *world) {
		w.broker()
		w.sign("ping")
		w.announce(sensor("a", "Hall"))
		quiet := heard("a", offline, "silent")
		quiet.QuietMs = new(uint64(time.Hour.Milliseconds()))
		w.report("gw1", 0, quiet)
		w.wait(time.Second)
		recall := func(member, name string) (*agentlessv1.RecallResponse, error) {
			return agentlessv1connect.NewRecallServiceClient(rpc.Client(w.from(w.Node(member).ID()), controller.URL)).Recall(t.Context(), &agentlessv1.RecallRequest{Source: sourceID(name)})
		}
		w.same("devices", must(recall("gw1", "iot")).GetDevices(), []*agentlessv1.KnownDevice{
			{Inventory: sensor("a", "Hall").GetInventory(), QuietMs: new(uint64(3_601_000)), KnownMs: 1000},
		})
		for _, c := range [][2]string{{"gw2", "iot"}, {"desk", "iot"}, {"gw1", "ping"}, {"gw1", "none"}} {
			if _, err := recall(c[0], c[1]); connect.CodeOf(err) != connect.CodePermissionDenied {
				t.Errorf("%s recalls %s: %v", c[0], c[1], err)
			}
		}
	})
}
