package redfish_test

import (
	"strings"
	"testing"
)

func TestMemoryAndProcessorsAreReadWhereNoSummaryHasTheirHealth(t *testing.T) {
	t.Parallel()
	system := func(summaries string) string {
		return `{"Status": {"Health": "OK"}, "Memory": >~/Memory, "Processors": >~/Processors` + summaries + `}`
	}
	s := newStandIn(t, map[string]string{
		"~/Memory": `{"Members": [>~/Memory/0, {"Id": "dimm1", "Status": {"Health": "OK"}}, {"Id": "dimm2", "Status": {"State": "Absent", "Health": "Critical"}},
			{"Id": "dimm3", "Status": {"State": null, "Health": null}}]}`,
		"~/Memory/0":   `{"Id": "dimm0", "Name": "DIMM Slot", "Status": {"State": "Enabled", "Health": "Critical"}}`,
		"~/Processors": `{"Members": [{"Id": "cpu0", "Socket": "CPU 1", "Status": {"Health": "Warning"}}]}`,
	})
	const both = "component_failing Memory dimm0=2, component_failing Processor CPU 1=1"
	for summaries, want := range map[string]string{
		``: both,
		`, "MemorySummary": {"Status": {"Health": null}}, "ProcessorSummary": {"Count": 1}`:                            both,
		`, "MemorySummary": {"Status": {"HealthRollup": "Warning"}}, "ProcessorSummary": {"Status": {"Health": "OK"}}`: "component_failing Memory=1",
	} {
		s.set(map[string]string{"~/Systems/1": system(summaries)})
		if r, unread := s.poll(s.prober()); alarms(r) != want || unread != "" {
			t.Errorf("with the summaries %q: got %s, unread %q", summaries, alarms(r), unread)
		}
	}
	s.set(map[string]string{"~/Systems/1": system(""), "~/Memory/0": "", "~/Processors": ""})
	if _, unread := s.poll(s.prober()); strings.TrimSpace(unread) != "memory" {
		t.Errorf("without a listed module and without any processors, %q is unread", unread)
	}
}
