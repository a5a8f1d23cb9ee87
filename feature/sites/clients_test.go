package sites

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/gateway/clients"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/fault"
	"warren/node/followers"
	"warren/node/peertls"
	"warren/node/presence"
)

// withPhone is a mesh with the gateway box in paris, and its client phone.
func withPhone(t *testing.T) (*world, pendingClient) {
	w := newWorld(t)
	c := pendingClient{
		req:      &gatewayv1.AddClientRequest{Name: "phone"},
		gateway:  w.Device("box", "box", func(r *warrenv1.DeviceRecord) { r.Roles, r.Site = []string{trust.RoleGateway}, "paris" }),
		prepared: &gatewayv1.PrepareClientResponse{Wireguard: make([]byte, 32), NodeKey: w.Node("phone").Public(), Endpoint: "192.0.2.1:51820"},
	}
	c.key, _ = ecdh.X25519().GenerateKey(rand.Reader)
	a, after, err := c.draftRecords(w.Log(), w.Owner)
	if err != nil {
		t.Fatal(err)
	}
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: a.Entries, Changes: after.Changes(0)})
	return w, c
}

func TestClientKeyServesOnlyForRenewalByItsGateway(t *testing.T) {
	w, c := withPhone(t)
	w.Device("kiosk", "kiosk")
	controller := api.ControllerService{View: w.View, Rates: api.NewRates(), Followers: followers.New(followers.Config{}), Enter: func(context.Context, any, func(*trust.Log) bool) error { return nil }}
	phone, _ := w.Log().Device(c.nodeID())
	here, err := phone.SignStillHere(w.Log().Mesh(), time.Now(), w.Node("phone"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"box", "kiosk", "phone"} {
		if _, err := controller.Renew(w.CalledBy(name), &warrenv1.RenewRequest{Statement: here}); (err == nil) != (name == "box") {
			t.Errorf("%s renews the phone: %v", name, err)
		}
		if _, err := controller.Announce(w.CalledBy(name), &warrenv1.AnnounceRequest{}); (err != nil) != (name == "phone") {
			t.Errorf("%s calls a controller: %v", name, err)
		}
		fact, _ := identity.SignEndpoints(w.Node(name), w.Log().Mesh(), []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:1")}, 1, time.Now())
		if taken, err := w.View.Facts().Merge(fact); taken == (name == "phone") {
			t.Errorf("%s states its endpoints: %v, %v", name, taken, err)
		}
	}
}

func TestGatewayPreparesClientsForAdminsOnly(t *testing.T) {
	w, _ := withPhone(t)
	w.Device("kiosk", "kiosk")
	g := &peerClientService{Key: w.Node("box"), View: w.View, Server: clients.New(clients.Config{})}
	admin := peertls.WithPeer(t.Context(), peertls.Peer{ID: w.Self})
	for ctx, want := range map[context.Context]fault.Kind{t.Context(): fault.Denied, w.CalledBy("kiosk"): fault.Denied, admin: fault.Invalid} {
		if _, err := g.Prepare(ctx, &gatewayv1.PrepareClientRequest{Wireguard: []byte("short")}); fault.KindOf(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestClientStates(t *testing.T) {
	w, c := withPhone(t)
	phone, _ := w.Log().Device(c.nodeID())
	w.Meets(c.gateway)
	for want, reports := range map[string]presence.ClientReports{
		"online connected": {phone.ID: {Connected: true, Seen: true}},
		"offline idle":     {phone.ID: {Seen: true}},
		"offline never":    {phone.ID: nil},
		"unknown unknown":  {},
	} {
		w.Clients = reports
		w.Restart()
		w.Host.Peers.LookFirst(t.Context())
		if got := w.Host.Peers.Sight().State(phone) + " " + describeClient(w.Log().Unfiltered(), phone, reports).GetState(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	w.Meets()
	w.Restart()
	if got := w.Host.Peers.Sight().State(phone); got != presence.StateNoAccess {
		t.Errorf("without access to its gateway it is %s", got)
	}
}

func TestClientEndpointHoldsNoOtherText(t *testing.T) {
	for given, want := range map[string]string{
		"vpn.example.org": "vpn.example.org:7", "192.0.2.1:443": "192.0.2.1:443", "2001:db8::1": "[2001:db8::1]:7", "[2001:db8::1]": "[2001:db8::1]:7",
		"": "", "a:0": "", "a b": "", "a:1\nMTU = 9": "", "[fe80::1%x\nMTU = 9]:1": "",
	} {
		if got := withDefaultPort(given, "7"); isValidEndpoint(got) != (want != "") || want != "" && got != want {
			t.Errorf("%q is %q, valid: %v", given, got, isValidEndpoint(got))
		}
	}
}

func TestHostForClients(t *testing.T) {
	interfaces := []net.Addr{&net.IPNet{IP: net.ParseIP("10.0.0.2")}, &net.IPNet{IP: net.ParseIP("2001:db8::2")}}
	var endpoints []netip.AddrPort
	for _, c := range [][2]string{{"10.0.0.2:1", "10.0.0.2 false"}, {"[2001:db8::2]:1", "2001:db8::2 false"}, {"100.64.0.2:1", "2001:db8::2 false"}, {"192.0.2.1:1", "192.0.2.1 true"}} {
		endpoints = append(endpoints, netip.MustParseAddrPort(c[0]))
		if host, nat := hostForClients(nil, endpoints, interfaces); fmt.Sprint(host, " ", nat) != c[1] {
			t.Errorf("of %v: %s %v, want %s", endpoints, host, nat, c[1])
		}
	}
	if host, nat := hostForClients([]string{"vpn.example.org:41820"}, endpoints, interfaces); host != "vpn.example.org" || nat {
		t.Errorf("with --public: %s %v", host, nat)
	}
}

func TestAllowedIPsOfAClient(t *testing.T) {
	w, c := withPhone(t)
	c.req.Endpoint = "192.168.3.2"
	sites := []*warrenv1.SiteChange{
		{Site: "paris", Routes: []*warrenv1.RouteRecord{
			{Prefix: "192.168.1.0/24", Virtual: "198.18.1.0/24"}, // lyon has it too
			{Prefix: "192.168.2.0/24", Virtual: "198.18.2.0/24"},
			{Prefix: "192.168.3.0/24", Virtual: "198.18.3.0/24"}, // holds the endpoint
		}},
		{Site: "lyon", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "172.30.0.0/24"}}},
	}
	for i := range 250 {
		sites[1].Routes = append(sites[1].Routes, &warrenv1.RouteRecord{Prefix: fmt.Sprintf("10.1.%d.0/24", i), Virtual: fmt.Sprintf("198.19.%d.0/24", i)})
	}
	now := w.View.Now()
	var err error
	if now.Log, err = now.Log.Would(&warrenv1.Change{Sites: sites}); err != nil {
		t.Fatal(err)
	}
	got, err := c.buildResponse(now)
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("AllowedIPs = 10.99.0.0/16, %s, 198.18.0.0/15, %s, 172.30.0.0/24, 192.168.2.0/24, 10.1.0.0/24, ", now.Log.Mesh().Prefix(), now.Log.VirtualPools()[1])
	if !strings.Contains(got.GetConfig(), want) || !strings.Contains(fmt.Sprint(got.GetWarnings()), "no room for 220") || !strings.Contains(got.GetSuggestedGrant(), "paris-lan") {
		t.Errorf("%s%q\n%s\nwant %s", got.GetConfig(), got.GetWarnings(), got.GetSuggestedGrant(), want)
	}
}

func TestEndpointsThatTheInternetCannotReachAreNamed(t *testing.T) {
	for endpoint, warns := range map[string]bool{
		"192.168.1.2:51820": true, "100.70.0.9:51820": true, "192.0.2.1:51820": false, "vpn.example.org:51820": false,
	} {
		_, warnings := pendingClient{prepared: &gatewayv1.PrepareClientResponse{Endpoint: endpoint}}.chooseEndpoint()
		if (len(warnings) > 0) != warns {
			t.Errorf("%s: warnings %q", endpoint, warnings)
		}
	}
}
