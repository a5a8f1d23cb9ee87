package patch

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

func TestOverviewListsProgramsApartFromUpdates(t *testing.T) {
	now := time.Now()
	fresh := now.UnixMilli()
	git := func(installed string, pinned bool) *fleetv1.OutdatedProgram {
		return &fleetv1.OutdatedProgram{Manager: "winget", Id: "Git.Git", Name: "Git", Installed: installed, Available: "3", Pinned: pinned}
	}
	reported := map[string]*fleetv1.OutdatedPrograms{
		"a":         {Time: fresh, Outdated: 2, Programs: []*fleetv1.OutdatedProgram{git("2", false), git("1", false)}},
		"b":         {Time: fresh, Outdated: 1, Programs: []*fleetv1.OutdatedProgram{git("2", false)}, Unknown: "choco has failed"},
		"c":         {Time: fresh, Pinned: 1, Programs: []*fleetv1.OutdatedProgram{git("1", true)}},
		"linux":     nil,
		"no report": nil,
		"old check": {Time: now.AddDate(0, 0, -8).UnixMilli()},
	}
	inventoryOf := func(name string) *fleetv1.Inventory {
		inv := &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{Name: "windows"}, Updates: &fleetv1.Updates{ListsTime: fresh}, Programs: proto.CloneOf(reported[name])}
		if name == "linux" {
			inv.Os.Name = "debian"
		}
		return inv
	}
	found := &fleetv1.SearchResponse{}
	for _, name := range slices.Sorted(maps.Keys(reported)) {
		summary := inventoryOf(name)
		if summary.GetPrograms() != nil {
			summary.Programs.Programs = nil
		}
		found.Hits = append(found.Hits, &fleetv1.SearchHit{Record: &fleetv1.DeviceRecord{Id: name, Name: name}, Summary: &fleetv1.DeviceSummary{Inventory: summary}})
	}

	got, err := Overview(t.Context(), found, true, now, func(_ context.Context, req *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
		return &fleetv1.InventoryResponse{Inventory: inventoryOf(req.GetNode())}, nil
	})
	want := []*jobv1.Patch{
		{Name: "winget:Git.Git", Program: "Git", Available: "3", Installed: []string{"1", "2"}, Devices: []string{"a", "b"}},
		{Name: "winget:Git.Git", Program: "Git", Available: "3", Installed: []string{"1"}, Devices: []string{"c"}, Pinned: true},
	}
	if diff := cmp.Diff(want, got.GetPrograms(), protocmp.Transform()); err != nil || diff != "" || len(got.GetUpdates()) > 0 {
		t.Fatalf("error %v, updates %v, -want +got:\n%s", err, got.GetUpdates(), diff)
	}

	reasons := map[string]string{"b": "choco has failed", "no report": "not reported yet", "old check": "a week old"}
	for _, m := range got.GetMachines() {
		name := m.GetRecord().GetName()
		unknown := m.GetPrograms().GetUnknown()
		hasReason := strings.Contains(unknown, reasons[name]) && (unknown == "") == (reasons[name] == "")
		if !hasReason || (m.GetPrograms() == nil) != (name == "linux") || m.GetPending() > 0 || m.GetUnknown() != "" {
			t.Errorf("%s: got %v", name, m)
		}
	}

	counts, err := Count(found, now)
	if err != nil || !proto.Equal(counts, &jobv1.PatchCounts{Machines: 6}) {
		t.Errorf("the counts are %v, %v", counts, err)
	}
}
