package sites

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/consensus/policy"
	"warren/gateway/reach"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/presence"
)

func TestListSites(t *testing.T) {
	w := newWorld(t)
	w.WithBranches()
	all, err := siteService{sitesOf(w)}.List(t.Context(), &gatewayv1.ListSitesRequest{})
	if err != nil || len(all.GetSites()) != 3 {
		t.Fatal(all, err)
	}
	want := &gatewayv1.Site{
		Name: "Paris Nord", Label: "paris-nord", Domain: "paris-nord.firm.internal", Members: 1,
		Gateways: []*gatewayv1.Gateway{{Id: w.Node("gw").ID().String(), Name: "gw", State: "no-access"}},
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
	want.Gateways[0].State = "unknown"
	want.Routes[0].Granted = true
	want.Hosts[0].Verbs = []string{"shell"}
	if diff := cmp.Diff(want, newSiteIndex(w.Log().Unfiltered(), p, w.Self).describeSite("paris-nord"), protocmp.Transform()); diff != "" {
		t.Error(diff)
	}
	for word, found := range map[string]bool{"PARIS nord": true, "rome": true, "paris": false, " ": false} {
		got, err := siteService{sitesOf(w)}.List(t.Context(), &gatewayv1.ListSitesRequest{Site: word})
		if found && len(got.GetSites()) != 1 || !found && fault.KindOf(err) != fault.NotFound {
			t.Errorf("%q: %v, %v", word, got, err)
		}
	}
}

func TestRoutesGoToTheFirstGatewayThatReachesThem(t *testing.T) {
	const (
		lost  = gatewayv1.Reach_REACH_LOST
		quiet = gatewayv1.Reach_REACH_QUIET
		good  = gatewayv1.Reach_REACH_GOOD
	)
	site := &gatewayv1.Site{
		Gateways: []*gatewayv1.Gateway{{Name: "1", State: presence.StateOffline}, {Name: "2", State: stateReady}, {Name: "3", State: stateReady}},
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
	w := newWorld(t)
	w.WithBranches()
	s := stateService{Key: w.Node("gw"), View: w.View, State: func(bool) *gatewayv1.State {
		return &gatewayv1.State{Troubles: []*gatewayv1.Trouble{{Code: "lan-no-route"}}}
	}}
	for caller, want := range map[identity.NodeID]int{w.Self: 1, w.Node("till").ID(): 0} {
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
