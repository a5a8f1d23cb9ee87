package api

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/gateway/reach"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// twoBranches has Paris Nord, with the gateway gw, and Lyon on one prefix. Rome has
// only the device till.
func twoBranches(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.device("gw", "gw", func(r *warrenv1.DeviceRecord) { r.Roles, r.Site = []string{"gateway"}, "Paris Nord" })
	w.device("till", "till", func(r *warrenv1.DeviceRecord) { r.Site = "Rome" })
	c := w.log().DraftChange(time.Now())
	c.Sites = []*warrenv1.SiteChange{
		{Site: "Lyon", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.1.0/24"}}},
		{
			Site: "Paris Nord", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.0.0/24"}},
			Hosts: []*warrenv1.HostRecord{{Name: "printer", Address: "192.168.1.9", Mac: []byte{2, 0, 0, 0, 0, 9}}},
		},
	}
	s, err := trust.SignChange(c, w.owner)
	if err != nil {
		t.Fatal(err)
	}
	w.merge(&warrenv1.View{FromSequence: w.log().Len(), Changes: []*warrenv1.Statement{s}})
	return w
}

func TestListSites(t *testing.T) {
	w := twoBranches(t)
	all, err := siteService{w.local}.List(t.Context(), &gatewayv1.ListSitesRequest{})
	if err != nil || len(all.GetSites()) != 3 {
		t.Fatal(all, err)
	}
	want := &gatewayv1.Site{
		Name: "Paris Nord", Label: "paris-nord", Domain: "paris-nord.firm.internal", Members: 1,
		Gateways: []*gatewayv1.Gateway{{Id: w.node("gw").ID().String(), Name: "gw", State: "no-access"}},
		Routes:   []*gatewayv1.Route{{Prefix: "192.168.1.0/24", Virtual: "198.18.0.0/24", Name: "paris-nord-lan", SharedWith: []string{"Lyon"}}},
		Hosts: []*gatewayv1.Host{{
			Name: "printer", Address: "192.168.1.9", Virtual: "198.18.0.9", DnsName: "printer.paris-nord.firm.internal",
			Mac: "02:00:00:00:00:09", SshPort: 22, WebPort: 80, VncPort: 5900,
		}},
	}
	if diff := cmp.Diff(want, all.Sites[1], protocmp.Transform()); diff != "" {
		t.Error(diff)
	}
	p, err := policy.Parse([]byte(`{"grants": [{"src": ["owner"], "dst": ["paris-nord-lan"], "verbs": ["shell"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	want.Gateways[0].State, want.Routes[0].Granted, want.Hosts[0].Verbs = "unknown", true, []string{"shell"}
	if diff := cmp.Diff(want, newSiteIndex(w.log(), p, w.member().Self).site("paris-nord"), protocmp.Transform()); diff != "" {
		t.Error(diff)
	}
	for word, found := range map[string]bool{"PARIS nord": true, "rome": true, "paris": false, " ": false} {
		got, err := siteService{w.local}.List(t.Context(), &gatewayv1.ListSitesRequest{Site: word})
		if found && len(got.GetSites()) != 1 || !found && fault.KindOf(err) != fault.NotFound {
			t.Errorf("%q: %v, %v", word, got, err)
		}
	}
}

func TestRoutesGoToTheFirstGatewayThatReachesThem(t *testing.T) {
	const lost, quiet, good = gatewayv1.Reach_REACH_LOST, gatewayv1.Reach_REACH_QUIET, gatewayv1.Reach_REACH_GOOD
	site := &gatewayv1.Site{
		Gateways: []*gatewayv1.Gateway{{Name: "1", State: stateOffline}, {Name: "2", State: stateReady}, {Name: "3", State: stateReady}},
		Routes:   []*gatewayv1.Route{{Virtual: "a"}, {Virtual: "b"}, {Virtual: "c"}},
	}
	assignRoutes(site, []map[string]gatewayv1.Reach{nil, {"a": good, "b": quiet, "c": lost}, {"a": good, "b": good, "c": quiet}})
	var got []string
	for i := range 3 {
		got = append(got, site.Routes[i].ServedBy, site.Gateways[i].State)
	}
	if want := "2 offline 3 no-lan 3 ready"; strings.Join(got, " ") != want {
		t.Errorf("%v, want %s", got, want)
	}
}

func TestPlainDevicesAreNotToldAGatewaysTroubles(t *testing.T) {
	w := twoBranches(t)
	s := StateService{Key: w.node("gw"), View: w.view, State: func(bool) *gatewayv1.State {
		return &gatewayv1.State{Troubles: []*gatewayv1.Trouble{{Code: "lan-no-route"}}}
	}}
	for caller, want := range map[identity.NodeID]int{w.member().Self: 1, w.node("till").ID(): 0} {
		ctx := peertls.WithPeer(t.Context(), peertls.Peer{ID: caller})
		if got, err := reach.Ask(ctx, s, s.Key.ID(), true); err != nil || len(got.GetTroubles()) != want {
			t.Errorf("%v, %v; want %d troubles", got, err, want)
		}
		if _, err := s.Get(ctx, &gatewayv1.GetStateRequest{}); fault.KindOf(err) != fault.Invalid {
			t.Errorf("without a nonce: %v", err)
		}
	}
	if _, err := reach.Ask(t.Context(), s, s.Key.ID(), true); fault.KindOf(err) != fault.Denied {
		t.Errorf("a stranger: %v", err)
	}
}

func TestExplainFindsHostsAndAddresses(t *testing.T) {
	s := meaningService{twoBranches(t).local}
	explain := func(dst string) (*warrenv1.ExplainResponse, error) {
		return s.Explain(t.Context(), &warrenv1.ExplainRequest{Src: "owner", Dst: dst, Verb: "tcp:80"})
	}
	for dst, name := range map[string]string{"Printer.Paris-Nord.firm.internal": "printer", "198.18.0.9": "printer", "198.18.1.9": "lyon-lan"} {
		if got, err := explain(dst); !strings.Contains(got.GetMissing(), `"dst": ["`+name+`"]`) {
			t.Errorf("%s: %v, %v", dst, got, err)
		}
	}
	for dst, kind := range map[string]fault.Kind{"192.168.1.9": fault.Conflict, "192.0.2.1": fault.NotFound, "printer.lyon": fault.NotFound, "a.b.c": fault.Invalid} {
		if _, err := explain(dst); fault.KindOf(err) != kind {
			t.Errorf("%s: %v, want %v", dst, err, kind)
		}
	}
}
