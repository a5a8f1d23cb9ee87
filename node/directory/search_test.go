package directory_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

// fakeSummaries is a catalogue that has these summaries, and hangs if it has none.
type fakeSummaries struct {
	fleetv1connect.CatalogServiceClient
	list []*fleetv1.DeviceSummary
}

func (c fakeSummaries) Summaries(ctx context.Context, _ *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	if c.list == nil {
		<-ctx.Done()
	}
	return &fleetv1.SummariesResponse{Summaries: c.list}, ctx.Err()
}

func TestSearchSaysWhyThereIsNoInventory(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	private := func(r *warrenv1.DeviceRecord) { r.Ownership, r.Owner = warrenv1.Ownership_OWNERSHIP_BYOD, "kim" }
	w.RevokeNode(w.Device("gone", "gone"))
	c := fakeSummaries{list: []*fleetv1.DeviceSummary{
		{Node: w.Device("web", "web").ID.String(), Inventory: &fleetv1.Inventory{Hostname: "web"}},
		{Node: w.Device("new", "new").ID.String()},
		{Node: w.Device("silent", "silent", private).ID.String()},
		{Node: w.Device("shy", "shy", private).ID.String(), Inventory: &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_OFF}},
	}}
	r, err := w.Host.Devices.SearchThrough(t.Context(), c, &fleetv1.SearchRequest{Selector: []string{"true"}})
	got := map[string]string{}
	for _, hit := range r.GetHits() {
		got[hit.GetRecord().GetName()] = strings.TrimPrefix(hit.GetInventoryState().String(), "INVENTORY_STATE_")
	}
	want := map[string]string{"web": "REPORTED", "new": "NOTHING_YET", "silent": "NOT_ASKED", "shy": "NOT_SHARED", "hub": "NO_ACCESS"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff, err)
	}
	r, err = w.Host.Devices.SearchThrough(t.Context(), c, &fleetv1.SearchRequest{Query: `device.hostname != "db"`})
	if r.GetTotal() != 1 || r.GetUndecided() != 4 {
		t.Errorf("%v, %v; want one match and four undecided", r, err)
	}
}

func TestCountsLeaveOutRevokedMachinesUnlessAsked(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	w.RevokeNode(w.Device("gone", "gone"))
	w.Device("web", "web")
	const devices = `device.name != "hub"`
	for _, c := range []struct {
		query, countBy string
		// want has the total, the revoked machines, the hits and the sum of the counts.
		want [4]int
	}{
		{devices, "", [4]int{1, 1, 2, 0}},
		{devices, "customer", [4]int{1, 1, 0, 1}},
		{devices, "state", [4]int{2, 0, 0, 2}},
		{devices, "device.revoked", [4]int{2, 0, 0, 2}},
		{"device.revoked", "customer", [4]int{1, 0, 0, 1}},
		{`device.state == "revoked"`, "", [4]int{1, 0, 1, 0}},
	} {
		r, err := w.Host.Devices.SearchThrough(t.Context(), fakeSummaries{}, &fleetv1.SearchRequest{Query: c.query, CountBy: c.countBy, RecordsOnly: true})
		got := [4]int{int(r.GetTotal()), int(r.GetRevoked()), len(r.GetHits())}
		for _, count := range r.GetCounts() {
			got[3] += int(count.GetCount())
		}
		if err != nil || got != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestSearchGivesUpOnAControllerThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New(t).Host.Devices
		for _, c := range []struct {
			req  *fleetv1.SearchRequest
			wait time.Duration
			kind fault.Kind
		}{
			{&fleetv1.SearchRequest{Query: "device.online", RecordsOnly: true}, 0, 0},
			{&fleetv1.SearchRequest{CountBy: "site"}, 0, 0},
			{&fleetv1.SearchRequest{Query: "hub online"}, directory.OptionalWait, 0},
			{&fleetv1.SearchRequest{Query: "device.disk.free > 0"}, directory.RequiredWait, fault.Unavailable},
		} {
			start := time.Now()
			if _, err := m.SearchThrough(t.Context(), fakeSummaries{}, c.req); fault.KindOf(err) != c.kind || time.Since(start) != c.wait {
				t.Errorf("%v: %v after %s", c.req, err, time.Since(start))
			}
		}
	})
}
