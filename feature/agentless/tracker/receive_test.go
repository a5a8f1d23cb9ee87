package tracker

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/series"
	"warren/fleet/source"
)

func TestOnlyPollersSpeakForADevice(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch")
		w.sign("own", w.polledBy("desk"))
		member := &agentlessv1.Poll{Device: w.id("gw1"), State: online}
		entries := []*fleetv1.Entry{w.entry(0, member), {Sequence: 2, Body: []byte("malformed")}, nil}
		w.sequence++
		entries[2] = w.entry(0, pollOf("switch", online, ""), pollOf("own", online, ""))
		w.same("receipt up to what may be news", w.deliver("desk", fleet.PolledSamples, entries...), 2)
		w.same("receipt while it may be news", w.deliver("desk", fleet.PolledSamples, entries[2]), -1)
		w.wait(catchUpWait)
		w.same("receipt", w.deliver("desk", fleet.PolledSamples, entries[2]), 3)
		w.same("stored", w.stored, []string{"own"})
		w.is("switch", "unknown : waiting for a poll by gw1, gw2")

		forged := &agentlessv1.Poll{Device: deviceID("switch"), Inventory: &fleetv1.Inventory{Hostname: "forged"}}
		w.same("receipt of inventories", w.deliver("desk", fleet.PolledInventories, w.entry(0, forged)), 4)
		w.same("inventory", must(w.catalog.ReadInventory(deviceID("switch"))).GetHostname(), "")
	})
}

func TestAControllerThatIsBehindLosesNoPoll(t *testing.T) {
	inWorld(t, func(w *world) {
		w.leaderless = true
		backlog := w.entry(time.Hour, pollOf("switch", online, ""))
		for range 5 {
			w.wait(time.Minute)
			w.same("receipt", w.deliver("gw1", fleet.PolledSamples, backlog), -1)
		}
		w.sign("switch")
		w.same("receipt once it knows the source", w.deliver("gw1", fleet.PolledSamples, backlog), 1)
		w.same("stored", w.stored, []string{"switch"})
	})
}

func TestARemovedSourceHoldsUpNoLane(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch")
		w.sign("gone")
		w.Refresh()
		w.put(document.Draft{Name: "gone", Deleted: true})
		w.Refresh()
		w.same("receipt", w.report("gw1", 0, pollOf("gone", online, ""), pollOf("switch", online, "")), 1)
		w.start()
		w.same("receipt of a backlog after a restart", w.report("gw2", time.Hour, pollOf("gone", online, ""), pollOf("switch", online, "")), 2)
		w.same("stored", w.stored, []string{"switch", "switch"})
	})
}

func TestAFormerPollerDeliversItsBacklogOnly(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("other")
		w.sign("switch", w.polledBy("gw1"))
		w.Refresh()
		w.sign("switch", w.polledBy("gw2"))
		w.wait(2 * time.Minute)
		for _, restarted := range []bool{false, true} {
			w.stored = nil
			if restarted {
				w.start()
			}
			w.report("gw1", 130*time.Second, pollOf("switch", online, ""))
			w.report("gw1", 0, pollOf("switch", online, ""))
			w.report("desk", time.Hour, pollOf("switch", online, ""))
			w.same("stored", w.stored, []string{"switch"})
			w.is("switch", "unknown : waiting for a poll by gw2")
		}
	})
}

func TestANoisyDeviceIsWrittenOnceASecond(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch")
		started := time.Now()
		for i := range 4 {
			line := &agentlessv1.Poll{Device: deviceID("switch"), Events: []*fleetv1.Event{{Kind: "syslog", Summary: "link down"}}}
			w.same("receipt", w.deliver("gw1", fleet.PolledEvents, w.entry(0, line)), i+1)
		}
		w.same("time", time.Since(started), 3*minEventPause)
	})
}

// Every interface carries traffic here, and each probe is one of HTTP.
func TestTheLaneOfSamplesHoldsDaysOfALargeSite(t *testing.T) {
	random, minute := rand.New(rand.NewPCG(1, 2)), 0
	for n := range 40 { // a switch and 25 probes in each report
		switchPoll := pollOf(fmt.Sprint("switch", n), online, "")
		for port := range 50 {
			for name, value := range map[string]float64{
				series.InterfaceUp: 1, series.InterfaceSpeed: 125e6, series.InterfaceErrors: 0, series.InterfaceDiscards: 0,
				series.InterfaceReceived: random.Float64(), series.InterfaceSent: random.Float64(), series.InterfacePackets: random.Float64(),
			} {
				switchPoll.Series = append(switchPoll.Series, &agentlessv1.Series{Name: name, Labels: []string{"interface", fmt.Sprint("Gi1/0/", port)}, Value: value})
			}
		}
		report := &agentlessv1.Report{Polls: []*agentlessv1.Poll{switchPoll}}
		for probe := range 25 {
			p := pollOf(fmt.Sprint("probe", n, probe), online, "")
			p.Series = []*agentlessv1.Series{{Name: series.AgentlessUp, Value: 1}, {Name: series.ProbeHTTPStatus, Value: 200}, {Name: series.ProbeSeconds, Value: random.Float64()}}
			for _, phase := range []string{"resolve", "connect", "tls", "wait", "transfer"} {
				p.Series = append(p.Series, &agentlessv1.Series{Name: series.ProbePhaseSeconds, Labels: []string{"phase", phase}, Value: random.Float64()})
			}
			report.Polls = append(report.Polls, p)
		}
		minute += len(must(source.Encode(report)))
	}
	holds := time.Duration(new(Tracker).Feature(nil).Lanes[0].MaxBytes/minute) * time.Minute
	t.Logf("%d bytes a minute, for %s", minute, holds)
	if holds < 48*time.Hour {
		t.Error("the lane holds less than two days")
	}
}
