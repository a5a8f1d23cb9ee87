package api

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/store"
	"warren/consensus/store/storetest"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/followers"
	"warren/node/peertls"
	"warren/node/proposer"
	"warren/node/view"
)

// leader is a world whose hub serves members on a real node port, with a
// real store of one voter.
type leader struct {
	*world
	service ControllerService
	witness WitnessService
	address string
	spread  chan *warrenv1.Statement // what was told on
}

func newController(t *testing.T) *leader {
	t.Helper()
	c := &leader{world: newWorld(t), spread: make(chan *warrenv1.Statement, 16)}
	key, err := c.Home.NodeKey()
	if err != nil {
		t.Fatal(err)
	}
	var network storetest.Network
	s, err := store.Open(store.Config{Dir: t.TempDir(), Self: key.ID(), Transport: network.Layer(key.ID())})
	if err != nil {
		t.Fatal(err)
	}
	l, err := peertls.NewListener(peertls.Config{
		Key: key, Admit: func(identity.NodeID, ed25519.PublicKey, string) error { return nil }, Log: slog.New(slog.DiscardHandler),
	}, peertls.Node)
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c.address = socket.Addr().String()
	founded := make(chan struct{})
	cluster := &proposer.Cluster{
		Local: proposer.Local{Store: s, Founded: founded}, Self: key.ID(),
		Remote: proposer.Remote{Key: key, Controllers: func() []proposer.Controller { return nil }}, IsController: func() bool { return true },
	}
	c.service = ControllerService{
		View: c.View, Proposer: cluster, Rates: NewRates(), Followers: followers.New(followers.Config{Self: key.ID(), View: c.View}),
		Spread: func(s *warrenv1.Statement) { c.spread <- s },
		Enter:  func(context.Context, any, func(*trust.Log) bool) error { return nil },
	}
	c.witness = WitnessService{
		View: c.View, Replica: ordered{cluster}, Witness: audit.NewWitness(c.Log().Mesh(), c.Log().IsController), Key: key,
		Caller: Caller, Rates: NewRates(),
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	wg.Go(func() { _ = l.Run(ctx, socket) })
	wg.Go(func() {
		_ = peertls.Serve(ctx, ControllerServer(ClusterService{ControllerService: &c.service, Cluster: cluster}, c.witness, http.NotFoundHandler()), l.Protocol(peertls.Node))
	})
	t.Cleanup(func() { cancel(); wg.Wait() })

	founding, err := command.New(&warrenv1.MeshFounded{Entries: c.Log().Entries(0), Policy: c.View.Now().PolicyText})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Bootstrap(c.patient(), founding); err != nil {
		t.Fatal(err)
	}
	close(founded)
	return c
}

func (c *leader) patient() context.Context { return waittest.Context(c.t) }

// as is a client that holds the key of a machine.
func (c *leader) as(key identity.NodeKey) *client.Controller {
	hub, err := c.Home.NodeKey()
	if err != nil {
		c.t.Fatal(err)
	}
	out := client.NewController(nil, key, hub.ID(), []string{c.address})
	c.t.Cleanup(out.Close)
	return out
}

func (c *leader) propose(key identity.NodeKey, body proto.Message) error {
	c.t.Helper()
	cmd, err := command.New(body)
	if err != nil {
		c.t.Fatal(err)
	}
	raw, err := cmd.Encode()
	if err != nil {
		c.t.Fatal(err)
	}
	_, err = c.as(key).Propose(c.patient(), &warrenv1.ProposeRequest{Command: raw})
	return err
}

func (c *leader) invitation() *warrenv1.InviteMade {
	c.t.Helper()
	secret, err := invite.NewSecret(rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	id, log := make([]byte, 8), c.Log()
	_, _ = rand.Read(id)
	mesh := log.Mesh()
	head := log.Entries(0)
	now := time.Now().Unix()
	hash := identity.HashOf(head[3])
	s, err := invite.Sign(&warrenv1.Invite{
		Mesh: mesh[:], Id: id, Key: invite.Key(secret).Public().(ed25519.PublicKey), Role: "device", Uses: 1, Approval: true,
		Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, NotBefore: now, NotAfter: now + 3600, Head: hash[:], HeadSequence: 3, Inviter: enrol.Owner,
	}, c.Owner)
	if err != nil {
		c.t.Fatal(err)
	}
	return &warrenv1.InviteMade{Invite: s}
}

func (c *leader) revocation(id identity.NodeID, key ed25519.PrivateKey) *warrenv1.Revoked {
	c.t.Helper()
	s, err := trust.SignRevocation(c.Log().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, id[:], "test", time.Now(), key)
	if err != nil {
		c.t.Fatal(err)
	}
	return &warrenv1.Revoked{Revocation: s}
}

func TestWhoMayOrder(t *testing.T) {
	t.Parallel()
	c := newController(t)
	hub, err := c.Home.NodeKey()
	if err != nil {
		t.Fatal(err)
	}
	cam, box := c.Device("cam", "cam"), c.Device("box", "box")
	gone := c.Device("gone", "gone")
	c.RevokeNode(gone)
	camKey := c.Node("cam")
	for name, tt := range map[string]struct {
		key    identity.NodeKey
		body   proto.Message
		reason string // of a denial; "" is none, "-" any
	}{
		"the controller's technician":        {hub, c.invitation(), ""},
		"a plain machine":                    {camKey, c.invitation(), "no-technician"},
		"a stranger":                         {c.Node("stranger"), c.invitation(), "no-member"},
		"a revoked machine":                  {c.Node("gone"), c.invitation(), "revoked"},
		"a founding":                         {hub, &warrenv1.MeshFounded{Entries: c.Log().Entries(0)}, "-"},
		"a claim":                            {hub, &warrenv1.InviteClaimed{Claim: &warrenv1.Statement{}}, "-"},
		"another's farewell":                 {camKey, c.revocation(box.ID, c.Node("box").Signer()), "no-technician"},
		"a farewell that another signed":     {camKey, c.revocation(cam.ID, c.Node("box").Signer()), "no-technician"},
		"an admin's word by a plain machine": {camKey, c.revocation(box.ID, c.Owner), "no-technician"},
	} {
		err := c.propose(tt.key, tt.body)
		switch f := fault.Of(err); {
		case tt.reason == "":
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		case err == nil || f.Kind != fault.Denied || tt.reason != "-" && f.Reason != tt.reason:
			t.Errorf("%s: %v (%q), want a denial %q", name, err, fault.Of(err), tt.reason)
		}
	}
	// Its own farewell may come from anybody, as far as the state knows them.
	if err := c.propose(camKey, c.revocation(cam.ID, camKey.Signer())); fault.Of(err) != nil && fault.Of(err).Reason == "no-technician" {
		t.Errorf("a machine may not say farewell: %v", err)
	}
	_, err = c.as(hub).Propose(c.patient(), &warrenv1.ProposeRequest{Command: []byte("nonsense")})
	if fault.KindOf(err) != fault.Invalid {
		t.Errorf("nonsense: %v", err)
	}
}

func TestWhoMayReadTheLedger(t *testing.T) {
	t.Parallel()
	c := newController(t)
	hub, err := c.Home.NodeKey()
	if err != nil {
		t.Fatal(err)
	}
	c.Device("cam", "cam")
	if err := c.propose(hub, c.invitation()); err != nil {
		t.Fatal(err)
	}
	r, err := c.as(hub).Ledger(c.patient(), &warrenv1.LedgerRequest{})
	if err != nil || len(r.GetInvites()) != 1 {
		t.Errorf("%v, %v", r, err)
	}
	for name, reason := range map[string]string{"cam": "no-technician", "stranger": "no-member"} {
		_, err := c.as(c.Node(name)).Ledger(c.patient(), &warrenv1.LedgerRequest{})
		if fault.KindOf(err) != fault.Denied || fault.Of(err).Reason != reason {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAMemberStatesItsOwnEndpointsOnly(t *testing.T) {
	t.Parallel()
	c := newController(t)
	cam, box := c.Device("cam", "cam"), c.Device("box", "box")
	at := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.7:41820")}
	var facts []*warrenv1.Statement
	for _, name := range []string{"cam", "box"} {
		s, err := identity.SignEndpoints(c.Node(name), c.Log().Mesh(), at, 1, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		facts = append(facts, s)
	}
	for range 2 {
		if _, err := c.as(c.Node("cam")).Announce(c.patient(), &warrenv1.AnnounceRequest{Facts: facts}); err != nil {
			t.Fatal(err)
		}
	}
	if e, ok := c.View.Facts().Endpoints(cam.ID); !ok || len(e.Addresses) != 1 {
		t.Errorf("its own: %v, %v", e, ok)
	}
	if _, ok := c.View.Facts().Endpoints(box.ID); ok {
		t.Error("it spoke for another")
	}
	// Members that follow another controller hear of it too, once.
	if len(c.spread) != 1 || !proto.Equal(<-c.spread, facts[0]) {
		t.Error("what it stated was not spread, or more than that")
	}
}

func TestFollowTellsWhatIsNewAndARevokedMachineOnlyThat(t *testing.T) {
	t.Parallel()
	c := newController(t)
	cam := c.Device("cam", "cam")
	stream, err := rpc.Open(c.as(c.Node("cam")).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format}))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	next := func() *warrenv1.View {
		t.Helper()
		if !stream.Receive() {
			t.Fatalf("the stream ended: %v", stream.Err())
		}
		return stream.Msg()
	}
	if v := next(); len(v.GetEntries()) != int(c.Log().Len()) || len(v.GetPolicy()) == 0 {
		t.Errorf("at first: %d entries, %d bytes of policy", len(v.GetEntries()), len(v.GetPolicy()))
	}
	held := c.Log().Len()
	c.Device("box", "box")
	if v := next(); v.GetFromSequence() != held || len(v.GetEntries()) != 1 || len(v.GetPolicy()) != 0 {
		t.Errorf("then: %d entries from %d, want one from %d", len(v.GetEntries()), v.GetFromSequence(), held)
	}
	c.RevokeNode(cam)
	v := next()
	if len(v.GetRevocations()) != 1 || len(v.GetEntries()) != 0 || len(v.GetFacts()) != 0 || len(v.GetPolicy()) != 0 {
		t.Errorf("the last word: %v", v)
	}
	if stream.Receive() || fault.Of(stream.Err()).Reason != "revoked" || fault.KindOf(stream.Err()) != fault.Denied {
		t.Errorf("after it: %v", stream.Err())
	}

	// Who comes back later is told as well, and a stranger nothing.
	for name, want := range map[string]int{"cam": 1, "stranger": 0} {
		stream, err := rpc.Open(c.as(c.Node(name)).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format}))
		if err != nil {
			t.Fatal(err)
		}
		var got int
		for stream.Receive() {
			got += len(stream.Msg().GetRevocations())
			if n := len(stream.Msg().GetEntries()) + len(stream.Msg().GetFacts()) + len(stream.Msg().GetPolicy()); n != 0 {
				t.Errorf("%s learns %v", name, stream.Msg())
			}
		}
		if got != want || fault.KindOf(stream.Err()) != fault.Denied {
			t.Errorf("%s: %d revocations, %v", name, got, stream.Err())
		}
		_ = stream.Close()
	}
}

// A controller that has just started takes its view from another, maybe an older one.
func TestAControllerStatesItsOwnFormatOnly(t *testing.T) {
	t.Parallel()
	c := newController(t)
	other := c.Device("cam", "cam").ID
	if _, err := c.View.Merge(&warrenv1.View{FromSequence: c.Log().Len(), Controller: other[:]}); err != nil {
		t.Fatal(err)
	}
	stream, err := rpc.Open(c.as(c.Node("cam")).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format}))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if !stream.Receive() {
		t.Fatal(stream.Err())
	}
	if got := stream.Msg().GetFormats(); len(got) != 1 || identity.NodeID(got[0].GetNode()) != c.Self {
		t.Errorf("it states %v, and is %s", got, c.Self)
	}
}

// Machines move all the time, and the revoked of many years are many.
func TestWhoMovesIsToldWithoutTheRevoked(t *testing.T) {
	t.Parallel()
	c := newController(t)
	c.RevokeNode(c.Device("gone", "gone"))
	c.Device("cam", "cam")
	box := c.Device("box", "box")
	stream, err := rpc.Open(c.as(c.Node("cam")).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format}))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	next := func(facts, revocations int) {
		t.Helper()
		if !stream.Receive() {
			t.Fatalf("the stream ended: %v", stream.Err())
		}
		if v := stream.Msg(); len(v.GetFacts()) != facts || len(v.GetRevocations()) != revocations {
			t.Errorf("%d facts and %d revocations, want %d and %d", len(v.GetFacts()), len(v.GetRevocations()), facts, revocations)
		}
	}
	next(0, 1)
	s, err := identity.SignEndpoints(c.Node("box"), c.Log().Mesh(), []netip.AddrPort{netip.MustParseAddrPort("192.0.2.7:41820")}, 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.View.Facts().Merge(s); err != nil {
		t.Fatal(err)
	}
	next(1, 0)
	c.RevokeNode(box)
	next(0, 2)
}

// TestAMemberThatComesBackIsSentWhatItLacks: a controller that restarts has all
// members come back at once, and each holds nearly everything.
func TestAMemberThatComesBackIsSentWhatItLacks(t *testing.T) {
	t.Parallel()
	c := newController(t)
	c.Device("cam", "cam")
	c.Device("box", "box")
	endpoints := func(name string, counter uint64) *warrenv1.Statement {
		at := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.7:41820")}
		s, err := identity.SignEndpoints(c.Node(name), c.Log().Mesh(), at, counter, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	state := func(s *warrenv1.Statement) {
		if _, err := c.View.Facts().Merge(s); err != nil {
			t.Fatal(err)
		}
	}
	state(endpoints("box", 1))
	follow := func(digest []byte, own ...*warrenv1.Statement) (first int, next func() int) {
		stream, err := rpc.Open(c.as(c.Node("cam")).Follow(c.patient(), &warrenv1.FollowRequest{Format: view.Format, FactsDigest: digest, Facts: own}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = stream.Close() })
		next = func() int {
			if !stream.Receive() {
				t.Fatalf("the stream ended: %v", stream.Err())
			}
			return len(stream.Msg().GetFacts())
		}
		return next(), next
	}
	all := len(c.View.Facts().All())
	if n, _ := follow(nil); n != all {
		t.Errorf("a member that says nothing of what it holds gets %d statements, want all %d", n, all)
	}
	held, _ := c.View.Facts().Digest()
	n, next := follow(held[:])
	if n != 0 {
		t.Errorf("a member that holds everything gets %d statements", n)
	}
	state(endpoints("box", 2))
	if n := next(); n != 1 {
		t.Errorf("after one change it gets %d statements", n)
	}
	if n, _ := follow(held[:]); n != all {
		t.Errorf("a member that lacks something gets %d statements, want all %d", n, all)
	}
	// It has moved while it was away: that is news to the controller alone.
	moved := endpoints("cam", 1)
	own := mesh.NewDirectory(c.Log().Mesh(), func(identity.NodeID) bool { return true })
	for _, s := range append(c.View.Facts().All(), moved) {
		if _, err := own.Merge(s); err != nil {
			t.Fatal(err)
		}
	}
	held, _ = own.Digest()
	if n, _ := follow(held[:], moved); n != 0 {
		t.Errorf("a member that has moved gets %d statements", n)
	}
}
