package presence

import (
	"strings"
	"testing"

	"warren/mesh"
	"warren/mesh/identity"
)

func TestWhyNoMemberCarriesPackets(t *testing.T) {
	hq := mesh.Relay{ID: identity.NodeID{1}, Name: "hq"}
	for want, c := range map[string]struct {
		all  []mesh.Relay
		home identity.NodeID
	}{
		"no relay that both can reach": {nil, hq.ID},
		"nor through the relay hq":     {[]mesh.Relay{{ID: identity.NodeID{2}, Name: "x"}, hq}, hq.ID},
		"not connected to a relay":     {[]mesh.Relay{hq}, identity.NodeID{}},
	} {
		got, _ := explainNoRelay(mesh.Config{Relays: c.all}, mesh.Peer{ID: identity.NodeID{9}, Home: c.home})
		if !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestAMemberIsNoWayToItself(t *testing.T) {
	hq := mesh.Relay{ID: identity.NodeID{1}, Name: "hq"}
	if got, _ := explainNoRelay(mesh.Config{Relays: []mesh.Relay{hq}}, mesh.Peer{ID: hq.ID, Home: hq.ID}); got != "" {
		t.Errorf("%q", got)
	}
}

func TestPathThroughAMember(t *testing.T) {
	got := Path{Online: true, Pong: mesh.Pong{Kind: mesh.PathMemberTLS, Via: "hq"}}.Wire()
	if got.GetKind() != "member-tls" || got.GetVia() != "hq" || got.GetEndpoint() != "" {
		t.Errorf("got %v", got)
	}
}
