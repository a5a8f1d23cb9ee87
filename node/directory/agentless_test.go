package directory_test

import (
	"context"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

// fakeCatalogue has one printer without an agent.
type fakeCatalogue struct {
	fleetv1connect.UnimplementedCatalogServiceHandler
}

func (fakeCatalogue) Summaries(context.Context, *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	id := fleet.DeviceID("0123456789abcdef", "")
	return &fleetv1.SummariesResponse{All: true, Cursor: &fleetv1.CatalogCursor{}, Summaries: []*fleetv1.DeviceSummary{{
		Node: id, Inventory: &fleetv1.Inventory{Class: "printer", Hardware: &fleetv1.Hardware{Firmware: "2.1"}},
		Record: &fleetv1.DeviceRecord{
			Id: id, Name: "laser", Role: fleet.RoleAgentless, Site: "paris", Online: true, State: "online", Agentless: &fleetv1.AgentlessRecord{Source: "laser", Kind: "snmp"},
		},
	}}}, nil
}

func listed(r *fleetv1.SearchResponse, err error) string {
	if err != nil {
		return fault.KindOf(err).String()
	}
	var words []string
	for _, hit := range r.GetHits() {
		words = append(words, hit.GetRecord().GetName())
	}
	return strings.Join(words, " ")
}

func TestDevicesWithoutAnAgentAreInTheSameList(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	w.MemberAt("till", "device", "paris")
	_, w.Controller = rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(fakeCatalogue{})
	x, ctx := w.Host.Devices, caller.As(t.Context(), hosttest.Technician)
	for _, c := range []struct {
		req          *fleetv1.SearchRequest
		all, members string
	}{
		{&fleetv1.SearchRequest{RecordsOnly: true}, "hub laser till", "hub till"},
		{&fleetv1.SearchRequest{MembersOnly: true}, "hub till", "hub till"},
		{&fleetv1.SearchRequest{Selector: []string{"site:paris"}}, "laser till", "till"},
		{&fleetv1.SearchRequest{Selector: []string{"laser"}}, "laser", "not found"},
		{&fleetv1.SearchRequest{Query: `device.class == "printer" && device.firmware == "2.1" && device.source.kind == "snmp"`}, "laser", ""},
		{&fleetv1.SearchRequest{Query: `device.class == "computer"`}, "hub till", "hub till"},
	} {
		// An unknown word makes a search ask for saved ones, which this controller cannot answer.
		got := []string{listed(x.SearchAll(ctx, c.req)), strings.Replace(listed(x.Search(ctx, c.req)), "unavailable", "not found", 1)}
		if diff := cmp.Diff([]string{c.all, c.members}, got); diff != "" {
			t.Errorf("%v: %s", c.req, diff)
		}
	}
	if r, err := x.SearchAll(ctx, &fleetv1.SearchRequest{Query: "device.updates.pending > 0"}); r.GetUndecided() != 2 {
		t.Errorf("a field that only members have: %v, %v", r, err)
	}
}

func TestWithoutAControllerTheyAreNeverOnline(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	ctx, req := caller.As(t.Context(), hosttest.Technician), &fleetv1.SearchRequest{Query: `device.role == "agentless"`, RecordsOnly: true}
	if r, err := w.Host.Devices.SearchAll(ctx, req); len(r.GetHits()) > 0 || !strings.Contains(r.GetNoAgentless(), "are not listed") {
		t.Errorf("before any has answered: %v, %v", r, err)
	}
	_, w.Controller = rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(fakeCatalogue{})
	w.Restart()
	if r, err := w.Host.Devices.SearchAll(ctx, req); len(r.GetHits()) != 1 || !r.GetHits()[0].GetRecord().GetOnline() || r.GetNoAgentless() != "" {
		t.Fatalf("while one answers: %v, %v", r, err)
	}
	w.Controller = nil
	if r, err := w.Host.Devices.SearchAll(ctx, req); listed(r, err) != "laser" || !strings.Contains(r.GetNoAgentless(), "last known") {
		t.Errorf("afterwards: %v, %v", r, err)
	}
	service := directory.Service{Devices: func(context.Context) *directory.Devices { return w.Host.Devices }}
	if r, err := service.Describe(ctx, &fleetv1.DescribeRequest{Device: "laser"}); r.GetHit().GetRecord().GetState() != "unknown" || r.GetHit().GetRecord().GetOnline() {
		t.Errorf("its description: %v, %v", r, err)
	}
	if r, err := w.Host.Devices.SearchAll(caller.As(t.Context(), 1), req); len(r.GetHits()) > 0 || r.GetNoAgentless() != "" {
		t.Errorf("another local user: %v, %v", r, err)
	}
}
