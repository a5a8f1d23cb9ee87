package polling

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/fleet/series"
)

func TestReportsAreSplitOverTheLanesAndCutsAreReported(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		const online = agentlessv1.PollState_POLL_STATE_ONLINE
		var half strings.Builder // cannot be compressed
		for half.Len() < outbox.MaxEntry*2/3 {
			half.WriteString(rand.Text())
		}
		large, huge := half.String(), half.String()+strings.ToLower(half.String())
		up, inventory := []*agentlessv1.Series{{Name: series.AgentlessUp, Value: 1}}, &fleetv1.Inventory{Class: "printer"}
		events := []*fleetv1.Event{{Summary: large}, {Summary: strings.ToLower(large)}}
		for _, p := range []*agentlessv1.Poll{
			{Device: "a", State: online, Series: up, Inventory: inventory, Hosts: []*agentlessv1.Host{{Name: "found"}}},
			{Device: "b", AgeMs: 5, Events: []*fleetv1.Event{{Kind: "trap"}}},
		} {
			s.hub.forwardReport(t.Context(), &agentlessv1.Report{Polls: []*agentlessv1.Poll{p}})
		}
		time.Sleep(time.Minute)
		s.hub.forwardReport(t.Context(), &agentlessv1.Report{Polls: []*agentlessv1.Poll{
			{Device: "c", State: online, Series: []*agentlessv1.Series{{Name: huge}}, Inventory: &fleetv1.Inventory{Class: huge}, Events: events},
		}})
		s.hub.stop()
		want := map[fleet.Lane][]*agentlessv1.Poll{
			fleet.PolledSamples: {
				{Device: "a", State: online, Series: up},
				{Device: "c", State: online, Series: []*agentlessv1.Series{{Name: series.Omitted, Labels: []string{"kind", "series"}, Value: 1}}},
			},
			fleet.PolledInventories: {{Device: "a", Inventory: inventory}},
			fleet.PolledEvents: {
				{Device: "b", AgeMs: 1005, Events: []*fleetv1.Event{{Kind: "trap"}}}, // it has waited for a second
				{Device: "c", Events: []*fleetv1.Event{{Kind: "log", Severity: "warning", Summary: "the inventory was left out, since it is larger than 3 MiB"}}},
				{Device: "c", Events: events[:1]},
				{Device: "c", Events: events[1:]},
			},
		}
		if diff := cmp.Diff(want, s.hub.lanes, protocmp.Transform()); diff != "" {
			t.Errorf("%.3000s", diff)
		}
	})
}

func TestEachSweepIsPassedOnOnce(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, lan := s.gateway("gw"), shop("lan")
		swept := make(chan string, 100)
		gw.OnSweep = func(src *agentlessv1.Source, _ *agentlessv1.Poll) { swept <- src.GetName() }
		lan.Kind = "subnet"
		lan.Target = "127.9.0.0/24"
		lan.EveryMs = 3600_000
		s.save(shop("shop"))
		s.save(lan)
		time.Sleep(2500 * time.Millisecond)
		gw.stop()
		polls := len(s.polls["lan"])
		gw.reporter.queue = make(chan queuedPolls, 1)
		gw.forwardReport(t.Context(), &agentlessv1.Report{Polls: []*agentlessv1.Poll{
			{Device: fleet.DeviceID(lan.GetId(), ""), State: agentlessv1.PollState_POLL_STATE_ONLINE, Repeated: true},
		}})
		if len(swept) != polls || polls == 0 || <-swept != "lan" {
			t.Errorf("%d of %d sweeps were passed on", len(swept), polls)
		}
	})
}
