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
	"warren/fleet/posture"
)

func TestOverview(t *testing.T) {
	now := time.Now()
	fresh, old := now.UnixMilli(), now.Add(-posture.MaxListAge-time.Minute).UnixMilli()
	type update = fleetv1.PendingUpdate
	inventories := map[string]*fleetv1.Inventory{
		"a": {RebootRequired: new(true), Updates: &fleetv1.Updates{Pending: 2, Security: 1, ListsTime: fresh, Packages: []*update{
			{Name: "nginx", Installed: "2", Available: "3", Security: true, Urgency: "low"}, {Name: "bash", Installed: "1", Available: "2"},
		}}},
		"b": {Updates: &fleetv1.Updates{Pending: 3, Security: 2, ListsTime: old, Packages: []*update{
			{Name: "nginx", Installed: "1", Available: "3", Security: true, Urgency: "high"}, {Name: "zlib", Installed: "1", Available: "2", Security: true, Urgency: "critical"},
		}}},
		"c": {Unread: []*fleetv1.UnreadSection{{Section: "updates", Reason: "no lists"}}},
		"d": nil,
		"e": {Updates: &fleetv1.Updates{ListsTime: old, StalestSource: "updates", OldKernels: 3}},
		"f": {Updates: &fleetv1.Updates{ListsTime: fresh, SecurityUnknown: true, SecurityReason: "no suite"}},
		"g": {Updates: &fleetv1.Updates{ListsTime: fresh, HeldSecurity: []string{"a", "b", "c", "d", "e", "f", "g"}}},
	}
	found := &fleetv1.SearchResponse{Hits: []*fleetv1.SearchHit{
		{InventoryState: fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS},
		{InventoryState: fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT},
		{Record: &fleetv1.DeviceRecord{Ownership: "byod"}},
	}}
	for _, name := range slices.Sorted(maps.Keys(inventories)) {
		summary := proto.CloneOf(inventories[name])
		if summary != nil {
			summary.Unread = nil
		}
		if u := summary.GetUpdates(); u != nil {
			u.Packages, u.HeldSecurity = nil, u.HeldSecurity[:min(len(u.HeldSecurity), 6)]
		}
		found.Hits = append(found.Hits, &fleetv1.SearchHit{Record: &fleetv1.DeviceRecord{Id: name, Name: name}, Summary: &fleetv1.DeviceSummary{Inventory: summary}})
	}
	read := func(_ context.Context, req *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
		return &fleetv1.InventoryResponse{Inventory: inventories[req.GetNode()]}, nil
	}
	counts, err := Count(found, now)
	if want := (&jobv1.PatchCounts{Machines: 7, MissingSecurity: 3, Unknown: 4, NoAccess: 1}); err != nil || !proto.Equal(counts, want) {
		t.Errorf("the counts are %v, %v", counts, err)
	}
	if _, err := Count(&fleetv1.SearchResponse{NoInventory: "no controller answers"}, now); err == nil {
		t.Error("machines are counted without a controller")
	}

	got, err := Overview(t.Context(), found, true, now, read)
	want := &jobv1.PendingPatches{
		NoAccess: 1,
		Machines: []*jobv1.MachinePatches{
			{Pending: 2, Security: 1, ListsTime: fresh, RebootRequired: new(true)},
			{Pending: 3, Security: 2, ListsTime: old, Stale: true, Unlisted: 1},
			{Unknown: "no lists"},
			{Unknown: "it has not reported yet"},
			{ListsTime: old, Stale: true, StalestSource: "updates", OldKernels: 3, SecurityUnknown: true, SecurityReason: "the package list of updates is 7 days old"},
			{ListsTime: fresh, SecurityUnknown: true, SecurityReason: "no suite"},
			{ListsTime: fresh, HeldSecurity: []string{"a", "b", "c", "d", "e", "f", "g"}},
		},
		Updates: []*jobv1.Patch{
			{Name: "zlib", Available: "2", Security: true, Urgency: "critical", Installed: []string{"1"}, Devices: []string{"b"}},
			{Name: "nginx", Available: "3", Security: true, Urgency: "high", Installed: []string{"1", "2"}, Devices: []string{"a", "b"}},
			{Name: "bash", Available: "2", Installed: []string{"1"}, Devices: []string{"a"}},
		},
	}
	if diff := cmp.Diff(want, got, protocmp.Transform(), protocmp.IgnoreFields(&jobv1.MachinePatches{}, "record")); err != nil || diff != "" {
		t.Errorf("error %v, -want +got:\n%s", err, diff)
	}

	found.NoInventory = "no controller answered"
	if _, err := Overview(t.Context(), found, false, now, read); err == nil || !strings.Contains(err.Error(), found.GetNoInventory()) {
		t.Errorf("without a controller: %v", err)
	}
}
