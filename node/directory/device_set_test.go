package directory_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/search"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

const brokerID = "fedcba9876543210"

// fakeBroker is a catalogue that has the printer, and a real index of the sensors of one source.
type fakeBroker struct {
	fakeCatalogue
	index search.Index
	finds atomic.Int32
}

func (b *fakeBroker) Summaries(ctx context.Context, req *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	out, err := b.fakeCatalogue.Summaries(ctx, req)
	out.Sources = []*fleetv1.DeviceRecord{brokerRecord("", "broker")}
	return out, err
}

func (b *fakeBroker) Find(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	b.finds.Add(1)
	return b.index.Find(ctx, req, func(string) bool { return true })
}

func (*fakeBroker) Inventory(context.Context, *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
	return &fleetv1.InventoryResponse{}, nil
}

func brokerRecord(key, name string) *fleetv1.DeviceRecord {
	return &fleetv1.DeviceRecord{
		Id: fleet.DeviceID(brokerID, key), Name: name, Role: fleet.RoleAgentless, Site: "lyon", Online: true, State: "online",
		Agentless: &fleetv1.AgentlessRecord{Source: "broker", Kind: "mqtt"},
	}
}

// withSensors has the members hub and till, the printer laser, and sensors with these labels, of
// which every second one is in the cellar.
func withSensors(t *testing.T, labels ...string) (*hosttest.World, *fakeBroker, context.Context) {
	t.Helper()
	w, b := hosttest.New(t), &fakeBroker{}
	w.MemberAt("till", "device", "paris")
	for i, label := range labels {
		r := brokerRecord(label, label+".broker")
		b.index.Put(&fleetv1.DeviceSummary{Node: r.GetId(), Record: r, Inventory: &fleetv1.Inventory{Class: "sensor", Area: []string{"cellar", ""}[i%2]}})
	}
	w.WithDocuments(fleet.SearchDocument, "down")
	mux := http.NewServeMux()
	mux.Handle("/", w.Controller)
	mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(b))
	w.Controller = mux
	return w, b, caller.As(t.Context(), hosttest.Technician)
}

func TestSensorsAreInTheSameList(t *testing.T) {
	t.Parallel()
	w, b, ctx := withSensors(t, "a", "k", "z")
	x := w.Host.Devices
	for _, c := range []struct {
		req  *fleetv1.SearchRequest
		want string
		asks bool
	}{
		{&fleetv1.SearchRequest{}, "a.broker hub k.broker laser till z.broker", true},
		{&fleetv1.SearchRequest{OnlyMany: true}, "a.broker k.broker z.broker", true},
		{&fleetv1.SearchRequest{WithoutMany: true}, "hub laser till", false},
		{&fleetv1.SearchRequest{MembersOnly: true}, "hub till", false},
		{&fleetv1.SearchRequest{Selector: []string{"site:paris"}}, "laser till", false},
		{&fleetv1.SearchRequest{Selector: []string{"site:lyon"}, Query: "cellar"}, "a.broker z.broker", true},
		{&fleetv1.SearchRequest{Selector: []string{"K.broker", fleet.DeviceID(brokerID, "a"), `device.name == "till"`}}, "a.broker k.broker till", true},
		{&fleetv1.SearchRequest{Selector: []string{"broker"}}, "a.broker k.broker z.broker", true},
		{&fleetv1.SearchRequest{Selector: []string{"b.broker"}}, "not found", true},
		{&fleetv1.SearchRequest{Query: `device.class == "sensor" && device.area + 1 == 2`}, "invalid", true},
	} {
		b.finds.Store(0)
		if got := listed(x.SearchAll(ctx, c.req)); !strings.HasPrefix(got, c.want) || len(got) > len(c.want) && c.want != "invalid" || b.finds.Load() > 0 != c.asks {
			t.Errorf("%v: %q after %d questions, want %q", c.req, got, b.finds.Load(), c.want)
		}
	}
	r, err := x.SearchAll(ctx, &fleetv1.SearchRequest{CountBy: "area"})
	if c := r.GetCounts(); len(c) != 2 || c[0].GetValue() != "" || c[0].GetCount() != 4 || c[1].GetCount() != 2 || r.GetTotal() != 6 {
		t.Errorf("by area: %v, %v", r, err)
	}
	service := directory.Service{Devices: func(context.Context) *directory.Devices { return x }}
	if _, err := service.SaveSearch(ctx, &fleetv1.SaveSearchRequest{Name: "down", Query: `device.area == "cellar"`}); err != nil {
		t.Fatal(err)
	}
	b.index.Remove(fleet.DeviceID(brokerID, "a"))
	if got := listed(x.SearchAll(ctx, &fleetv1.SearchRequest{Query: "down"})) + listed(x.SearchAll(ctx, &fleetv1.SearchRequest{Selector: []string{"down"}})); got != "z.brokerz.broker" {
		t.Errorf("a saved search, as a query and as a selector: %q", got)
	}
	for word, source := range map[string]bool{"broker": true, "k.broker": false} {
		if r, err := service.Describe(ctx, &fleetv1.DescribeRequest{Device: word}); r.GetHit().GetRecord().GetName() != word || r.GetIsSource() != source {
			t.Errorf("the description of %s: %v, %v", word, r, err)
		}
	}
}

func TestEveryPageIsAPartOfTheWholeList(t *testing.T) {
	t.Parallel()
	w, _, ctx := withSensors(t, "a", "b", "c", "d", "i", "k", "m", "u", "z")
	all := strings.Fields(listed(w.Host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{})))
	for offset := range len(all) + 5 {
		for _, limit := range []int{1, 4} {
			r, err := w.Host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{Offset: uint32(offset), Limit: uint32(limit)})
			if want := strings.Join(all[min(offset, len(all)):min(offset+limit, len(all))], " "); listed(r, err) != want || r.GetTotal() != 12 {
				t.Errorf("%d from %d: %q of %d, want %q", limit, offset, listed(r, err), r.GetTotal(), want)
			}
		}
	}
}

func TestAJobGetsAllThatItSelectsOrAnError(t *testing.T) {
	t.Parallel()
	labels := make([]string, directory.MaxFromDeviceSets+1)
	for i := range labels {
		labels[i] = fmt.Sprint("s", i)
	}
	w, _, ctx := withSensors(t, labels...)
	_, inSets, err := w.Host.Devices.Finder(ctx).SelectedWithDeviceSets(ctx, []string{"s1.broker", "s2.broker", "site:lyon"}, nil, `device.area == "cellar"`)
	if want := directory.MaxFromDeviceSets/2 + 2; len(inSets) != want || !slices.ContainsFunc(inSets, func(d search.Device) bool { return d.Record.GetName() == "s1.broker" }) {
		t.Errorf("%d devices, want %d with the one that is named; %v", len(inSets), want, err)
	}
	if _, _, err := w.Host.Devices.Finder(ctx).SelectedWithDeviceSets(ctx, []string{"site:lyon"}, nil, ""); fault.KindOf(err) != fault.Invalid {
		t.Errorf("too many: %v", err)
	}
	w.Controller = nil
	if _, _, err := w.Host.Devices.Finder(ctx).SelectedWithDeviceSets(ctx, []string{"site:lyon"}, nil, ""); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("without a controller: %v", err)
	}
}

func TestWithoutAControllerSensorsAreSaidToBeMissing(t *testing.T) {
	t.Parallel()
	w, _, ctx := withSensors(t, "a")
	if got := listed(w.Host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{Selector: []string{"a.broker"}})); got != "a.broker" {
		t.Fatal(got)
	}
	w.Controller = nil
	if r, err := w.Host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{}); listed(r, err) != "hub laser till" || !strings.Contains(r.GetNoAgentless(), "The devices of broker are missing") {
		t.Errorf("the list: %v, %v", r, err)
	}
	if _, err := w.Host.Devices.SearchAll(ctx, &fleetv1.SearchRequest{Selector: []string{"a.broker"}}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("by name: %v", err)
	}
}

func TestAVirtualMachineIsDescribedWithItsMember(t *testing.T) {
	t.Parallel()
	w, b, ctx := withSensors(t)
	vm := brokerRecord("i-1", "web.broker")
	vm.Agentless.Member = w.Device("web", "web").ID.String()
	b.index.Put(&fleetv1.DeviceSummary{Node: vm.GetId(), Record: vm})
	service := directory.Service{Devices: func(context.Context) *directory.Devices { return w.Host.Devices }}
	if r, err := service.Describe(ctx, &fleetv1.DescribeRequest{Device: "web.broker"}); r.GetLinked().GetName() != "web" {
		t.Error(r, err)
	}
}
