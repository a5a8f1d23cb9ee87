package discovery

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/agentless/signed"
	"warren/feature/agentless/sources"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

// rig is a mesh whose site Paris has the route 192.168.1.0/24. Its sources, its catalogue and
// its LAN are fakes, so nothing is dialled; test/lab has the story with real ones.
type rig struct {
	*Discovery
	fleetv1connect.UnimplementedCatalogServiceHandler
	world *hosttest.World
	admin context.Context

	lan       []*agentlessv1.Host
	summaries []*fleetv1.DeviceSummary
	stored    []sources.Listed

	mu                   sync.Mutex
	events, swept, saved []string
}

func newRig(t *testing.T) *rig {
	r := &rig{world: hosttest.New(t), admin: caller.As(t.Context(), hosttest.Technician)}
	r.world.MemberAt("gw", "gateway", "Paris")
	r.route("Paris", "192.168.1.0/24", "198.18.0.0/24")
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(r))
	mux.Handle(rpc.Service(agentlessv1connect.RegisterSweepServiceHandler).Handler(r))
	r.world.Controller, r.world.Host.Outbox = mux, r
	r.open()
	r.lan = []*agentlessv1.Host{
		{Address: "192.168.1.2", Addresses: []string{"192.168.1.102"}, Name: "Core Switch.lan", Kind: "snmp", Target: "192.168.1.2"},
		{Address: "192.168.1.3", Name: "gw", Kind: "http", Target: "https://192.168.1.3/", Options: map[string]string{"insecure": "true"}},
		{Address: "192.168.1.4", Class: "server", Kind: "ipmi", Target: "192.168.1.4"},
		{Address: "192.168.1.5", Mac: "02:00:00:00:00:05", Kind: "ping", Target: "192.168.1.5"},
		{Address: "192.168.1.6", Name: "localhost"},
		{Address: "192.168.1.7", Name: "core-switch", Kind: "http", Target: "http://192.168.9.9/"},
	}
	return r
}

func (r *rig) open() {
	r.Discovery = &Discovery{Sources: r}
	r.Feature().Open(r.world.Host)
}

func (r *rig) route(site, prefix, virtual string) {
	r.world.Change(nil, &warrenv1.SiteChange{Site: site, Routes: []*warrenv1.RouteRecord{{Prefix: prefix, Virtual: virtual}}})
}

func (r *rig) service() service { return service{r.Discovery} }

func (r *rig) Put(lane fleet.Lane, entry []byte) error {
	var e fleetv1.Event
	err := proto.Unmarshal(entry, &e)
	r.events = append(r.events, fmt.Sprint(lane, " ", e.GetKind(), " ", e.GetSummary()))
	return err
}

func (r *rig) Summaries(context.Context, *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	return &fleetv1.SummariesResponse{Summaries: r.summaries}, nil
}

func (r *rig) Kept(_ context.Context, req *agentlessv1.KeptRequest) (*agentlessv1.KeptSweep, error) {
	return r.lastSweep(req.GetSubnet())
}

func (r *rig) List(context.Context, string) ([]sources.Listed, error) {
	return slices.Clone(r.stored), nil
}

func (r *rig) find(name string) int {
	return slices.IndexFunc(r.stored, func(l sources.Listed) bool { return l.Signed.GetName() == name })
}

func (r *rig) Taken(context.Context) (func(string) bool, error) {
	return func(name string) bool { return name == "gw" || r.find(name) >= 0 }, nil
}

func (r *rig) Save(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SourceStatus, error) {
	s := req.GetSource()
	r.saved = append(r.saved, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %v %s", s.GetName(), s.GetKind(), s.GetTarget(), s.GetSite(), s.GetOptions(), req.GetSecret())))
	_, _ = r.Remove(ctx, s.GetName(), false)
	r.stored = append(r.stored, sources.Listed{SourceStatus: &agentlessv1.SourceStatus{Revision: 1}, Signed: signed.Source{Source: s}})
	return nil, nil
}

func (r *rig) Remove(_ context.Context, name string, _ bool) (*agentlessv1.SourceStatus, error) {
	r.stored = slices.DeleteFunc(r.stored, func(l sources.Listed) bool { return l.Signed.GetName() == name })
	return nil, nil
}

func (r *rig) PollStored(ctx context.Context, name string) (*agentlessv1.TryResponse, error) {
	return r.PollOnce(ctx, r.stored[r.find(name)].Signed.Source, nil)
}

func (r *rig) PollOnce(_ context.Context, draft *agentlessv1.Source, secret []byte) (*agentlessv1.TryResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.swept = append(r.swept, strings.TrimSpace(draft.GetTarget()+" "+string(secret)))
	poll := &agentlessv1.Poll{State: online, Hosts: slices.DeleteFunc(slices.Clone(r.lan), func(h *agentlessv1.Host) bool {
		return !netip.MustParsePrefix(draft.GetTarget()).Contains(netip.MustParseAddr(h.GetAddress()))
	})}
	draft = proto.CloneOf(draft)
	if len(secret) > 0 {
		draft.Secret = &agentlessv1.Secret{}
	}
	r.RecordSweep(draft, poll)
	return &agentlessv1.TryResponse{Poller: "gw", Poll: poll}, nil
}

// same fails unless a list is as wanted, and empties it.
func same(t *testing.T, got *[]string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, *got); diff != "" {
		t.Error(diff)
	}
	*got = nil
}

func refused(t *testing.T, err error, kind fault.Kind, words string) {
	t.Helper()
	if fault.KindOf(err) != kind || !strings.Contains(errorText(err), words) {
		t.Errorf("got %q, want %v with %q", errorText(err), kind, words)
	}
}

func (r *rig) discover(t *testing.T, req *agentlessv1.DiscoverRequest) *agentlessv1.DiscoverResponse {
	t.Helper()
	res, err := r.service().Discover(r.admin, req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func TestOnlyAdminsSweepAndOnlySignedSubnets(t *testing.T) {
	r := newRig(t)
	r.route("Paris", "10.0.0.0/16", "198.19.0.0/16")
	r.world.MemberAt("gw2", "gateway", "Lyon")
	_, err := r.service().Discover(caller.As(t.Context(), 1), &agentlessv1.DiscoverRequest{})
	refused(t, err, fault.Denied, "")
	_, err = r.service().Discover(r.admin, &agentlessv1.DiscoverRequest{Site: "rome"})
	refused(t, err, fault.NotFound, "no site")
	_, err = r.service().Discover(r.admin, &agentlessv1.DiscoverRequest{Site: "lyon"})
	refused(t, err, fault.Invalid, "no signed route")
	r.route("Lyon", "10.4.0.0/19", "198.18.32.0/19")
	_, err = r.service().Discover(r.admin, &agentlessv1.DiscoverRequest{Site: "lyon"})
	refused(t, err, fault.Invalid, "wider than the /20 that can be swept; try: warren sources add subnet NAME 10.4.0.0/24 --site lyon")
	_, err = r.service().Adopt(r.admin, &agentlessv1.AdoptRequest{Addresses: []string{"172.16.0.1"}})
	refused(t, err, fault.NotFound, "no signed route or subnet holds")
	if res := r.discover(t, &agentlessv1.DiscoverRequest{Last: true}); len(res.GetHosts()) > 0 || len(res.GetSweeps()) != 3 {
		t.Errorf("before any sweep: %v", res)
	}
	same(t, &r.swept)

	res := r.discover(t, &agentlessv1.DiscoverRequest{Site: "paris"})
	if sweeps := res.GetSweeps(); len(res.GetHosts()) != len(r.lan) || !strings.Contains(sweeps[0].GetProblem(), "wider") || sweeps[1].GetPoller() != "gw" {
		t.Errorf("%v", res)
	}
	if last := r.discover(t, &agentlessv1.DiscoverRequest{Last: true}); len(last.GetHosts()) != len(r.lan) {
		t.Errorf("the last sweep: %v", last)
	}
	same(t, &r.swept, "192.168.1.0/24")
}

func TestMembersAreKnownOnlyWhereTheyCanBe(t *testing.T) {
	r := newRig(t)
	summary := func(name, site, address, mac string) *fleetv1.DeviceSummary {
		return &fleetv1.DeviceSummary{Node: r.world.MemberAt(name, "device", site).ID.String(), Ips: []string{address}, Macs: []string{mac}}
	}
	r.summaries = []*fleetv1.DeviceSummary{
		summary("by-address", "Paris", "192.168.1.102", "02:00:00:00:00:02"),
		summary("elsewhere", "Lyon", "192.168.1.3", "02:00:00:00:00:03"),
		summary("by-mac", "", "192.168.1.55", "02:00:00:00:00:05"),
		summary("former-lease", "Paris", "192.168.1.5", "02:00:00:00:00:99"),
	}
	var got []string
	for _, h := range r.discover(t, &agentlessv1.DiscoverRequest{}).GetHosts() {
		got = append(got, h.GetMember())
	}
	same(t, &got, "by-address", "", "", "by-mac", "", "")
}

func TestSchedule(t *testing.T) {
	r := newRig(t)
	r.route("Paris", "192.168.2.0/24", "198.18.2.0/24")
	r.route("Paris", "10.0.0.0/16", "198.19.0.0/16")
	schedule := func(every uint32) (out []string) {
		res, err := r.service().Schedule(r.admin, &agentlessv1.ScheduleRequest{Site: "paris", EveryMs: every, Community: []byte("lab")})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range res.GetSweeps() {
			out = append(out, fmt.Sprint(s.GetSubnet(), " ", s.GetEveryMs(), " ", s.GetProblem() != ""))
		}
		return out
	}
	got := schedule(60_000)
	same(t, &got, "10.0.0.0/16 0 true", "192.168.1.0/24 60000 false", "192.168.2.0/24 60000 false")
	same(t, &r.saved, "lan-paris subnet 192.168.1.0/24 Paris map[] lab", "lan-paris-192-168-2-0 subnet 192.168.2.0/24 Paris map[] lab")

	_, _ = r.Save(r.admin, &agentlessv1.SaveRequest{Source: &agentlessv1.Source{Name: "part", Kind: subnetKind, Target: "10.0.7.0/24", Site: "Paris"}})
	schedule(120_000)
	if len(r.stored) != 3 {
		t.Errorf("another interval leaves %d sources", len(r.stored))
	}
	got = schedule(0)
	same(t, &got, "10.0.7.0/24 120000 false", "192.168.1.0/24 0 false", "192.168.2.0/24 0 false")
	if len(r.stored) != 1 {
		t.Errorf("%d sources are left", len(r.stored))
	}
}
