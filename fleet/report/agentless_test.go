package report

import (
	"fmt"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestReportsKnowDevicesWithoutAnAgent(t *testing.T) {
	f := &fakeFleet{events: []*fleetv1.DeviceEvent{
		{Node: "switch", Time: noon.UnixMilli() - 1, Event: &fleetv1.Event{Kind: "syslog", Summary: "link down"}},
		{Node: "switch", Time: noon.UnixMilli() - 2, Event: &fleetv1.Event{Kind: "hardware.changed", Summary: "firmware 1 -> 2"}},
	}}
	r := f.add("switch").GetRecord()
	r.State, r.Agentless = "unknown", &fleetv1.AgentlessRecord{Reason: "its poller gw is offline"}
	contains(t, f.text(t, "health", "csv"), "switch,köln,acme,unknown,its poller gw is offline,")
	if changes := f.text(t, "changes", "csv"); strings.Contains(changes, "link down") || !strings.Contains(changes, "firmware 1 -> 2") {
		t.Errorf("the changes are:\n%s", changes)
	}
}

func TestTheAvailabilityOfThousandsSaysThatItIsEstimated(t *testing.T) {
	f := &fakeFleet{}
	for i := range 2 * maxExactPolled {
		if i == maxExactPolled && strings.Contains(f.text(t, "availability", "html"), "estimated") {
			t.Errorf("that of %d is estimated", i)
		}
		f.add(fmt.Sprint("s", i)).Record.Agentless = &fleetv1.AgentlessRecord{}
	}
	contains(t, f.text(t, "availability", "html"), "2000 devices without an agent are estimated from one look every 8 min")
}

func TestAReportIsRefusedWhileDevicesAreMissing(t *testing.T) {
	f := &fakeFleet{}
	f.add("web")
	f.found.NoAgentless = "The devices of broker are missing."
	if _, err := f.render(t.Context(), &fleetv1.RenderReportRequest{Report: "health"}); !strings.Contains(fmt.Sprint(err), "broker are missing") {
		t.Error(err)
	}
}
