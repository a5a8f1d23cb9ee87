package hosttest

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/passphrase"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/presence"
	"warren/node/records"
	"warren/node/statedir"
	"warren/node/view"
)

// Technician is the local user who has founded every World.
const Technician = 4711

// World is the mesh "firm" as its controller "hub" sees it.
type World struct {
	// Host is for the feature under test. It has no engine and no outbox.
	Host   host.Host
	Home   statedir.Files
	Member statedir.Member
	Owner  ed25519.PrivateKey
	View   *view.Cache
	Self   identity.NodeID
	Plan   plan.Plan

	// Order is what the controllers do with a command. At first they take each, and keep none.
	Order func(proto.Message) (uint64, error)
	// Ledger is what they have of invites and claims.
	Ledger *warrenv1.LedgerResponse
	// Controller answers what this machine asks of them; while it is nil, none is up.
	Controller http.Handler
	// Picture is what gossip knows, and Answers are the peers that answer a ping.
	Picture func() []gossip.Member
	Answers map[identity.NodeID]bool
	// Clients is what gateways say of their clients.
	Clients presence.ClientReports

	t testing.TB
}

// New founds the mesh.
func New(t testing.TB) *World {
	t.Helper()
	home := statedir.At(platform.Dir(t.TempDir()))
	m, err := enrol.Found(home, enrol.Founding{
		Mesh: "firm", Node: "hub", UID: Technician, Now: time.Now(), Range: netip.MustParsePrefix("10.99.0.0/16"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return Open(t, home, m)
}

// Open is the World of a mesh that was founded in home.
func Open(t testing.TB, home statedir.Files, m statedir.Member) *World {
	t.Helper()
	kept, errKept := home.Technician()
	key, errKey := home.NodeKey()
	id, errID := m.MeshID()
	held, errView := view.Open(id, home.View())
	if err := errors.Join(errKept, errKey, errID, errView); err != nil {
		t.Fatal(err)
	}
	w := &World{
		t: t, Home: home, Member: m, Owner: ed25519.NewKeyFromSeed(kept.Seed), View: held, Self: key.ID(),
		Order: func(proto.Message) (uint64, error) { return 0, nil }, Ledger: &warrenv1.LedgerResponse{},
		Picture: func() []gossip.Member { return nil }, Answers: map[identity.NodeID]bool{},
	}
	w.Host.Machine = host.Machine{
		ID: w.Self, Key: key, Mesh: id, MeshName: m.MeshName, Files: home, View: held,
		Plan: func() plan.Plan { return w.Plan }, Restored: func() int64 { return 0 }, Log: slog.New(slog.DiscardHandler),
	}
	w.Restart()
	return w
}

// Restart gives Host services that remember nothing.
func (w *World) Restart() {
	h := &w.Host
	log := w.Host.Machine.Log
	h.Caller = caller.Keys{Self: w.Self, Files: w.Home, View: w.View, Unlocked: new(passphrase.Unlocked)}
	h.Controllers = &controller.Links{Controllers: w.controllers, Connect: w.connect, Reachable: func() bool { return w.Controller != nil }}
	h.Tunnel = fakeEngine{w}
	h.Peers = presence.New(presence.Config{
		Self: w.Self, View: w.View, Plan: h.Machine.Plan, Engine: fakeEngine{w}, Caller: h.Caller,
		Picture:     func() []gossip.Member { return w.Picture() },
		AskGateways: func(context.Context, []trust.Device) presence.ClientReports { return w.Clients },
	})
	h.Documents = &documents.Client{Caller: h.Caller, View: w.View, Controllers: h.Controllers, Proposer: w.Proposer(), Log: log}
	h.Devices = &directory.Devices{View: w.View, Caller: h.Caller, Peers: h.Peers, Documents: h.Documents, Controllers: h.Controllers}
	h.Records = &records.Editor{View: w.View, Proposer: w.Proposer(), Documents: h.Documents, Log: log}
}

// Local is for making the local routes of a feature whose machine is a member.
func Local() host.Local {
	return host.Local{
		Options: func(...string) rpc.Option { return fault.Conversion() },
		Joined:  func() error { return nil },
	}
}

// Machines is for records.Service. Every system may have every role.
func (w *World) Machines(context.Context) *records.Machines {
	anyRole := func(context.Context, trust.Device, string) error { return nil }
	return &records.Machines{Editor: w.Host.Records, Caller: w.Host.Caller, Devices: w.Host.Devices, MayBe: anyRole}
}

// MemberAt adds a machine with a role at a site.
func (w *World) MemberAt(name, role, site string) trust.Device {
	return w.Device(name, name, func(r *warrenv1.DeviceRecord) { r.Roles, r.Site = []string{role}, site })
}

// Change takes in changes of records that the owner signs.
func (w *World) Change(members []*warrenv1.MemberChange, sites ...*warrenv1.SiteChange) {
	w.t.Helper()
	c := w.Log().DraftChange(time.Now(), members...)
	c.Sites = sites
	s, err := trust.SignChange(c, w.Owner)
	if err != nil {
		w.t.Fatal(err)
	}
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), FromChange: w.Log().Changed(), Changes: []*warrenv1.Statement{s}})
}

// CalledBy is the context of a request from the machine whose key follows from word.
func (w *World) CalledBy(word string) context.Context {
	return peertls.WithPeer(context.Background(), peertls.Peer{ID: w.Node(word).ID(), Key: w.Node(word).Public()})
}

// Log is the trust log in force.
func (w *World) Log() *trust.Log { return w.View.Now().Log }

// Node is the key of a machine by name.
func (w *World) Node(name string) identity.NodeKey {
	w.t.Helper()
	seed := sha256.Sum256([]byte("node " + name))
	k, err := identity.NodeKeyFromSeed(seed[:])
	if err != nil {
		w.t.Fatal(err)
	}
	return k
}

// Add appends a record that the owner signs.
func (w *World) Add(body any) {
	w.t.Helper()
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{w.Sign(body)}})
}

// Sign is the next entry, signed by the owner.
func (w *World) Sign(body any) *warrenv1.Statement {
	w.t.Helper()
	s, err := trust.SignEntry(w.Log().Draft(time.Now(), body), w.Owner)
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

// Merge takes in what a controller has sent.
func (w *World) Merge(v *warrenv1.View) {
	w.t.Helper()
	if _, err := w.View.Merge(v); err != nil {
		w.t.Fatal(err)
	}
}

// Device adds a machine whose key follows from the word.
func (w *World) Device(name, word string, edit ...func(*warrenv1.DeviceRecord)) trust.Device {
	w.t.Helper()
	k := w.Node(word)
	ipv4, err := w.Log().FreeIPv4(k.ID())
	if err != nil {
		w.t.Fatal(err)
	}
	r := &warrenv1.DeviceRecord{
		Key: k.Public(), Name: name, Roles: []string{"device"}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: time.Now().Unix(), NotAfter: time.Now().Add(trust.ManagedLifetime).Unix(),
	}
	for _, e := range edit {
		e(r)
	}
	w.Add(r)
	d, _ := w.Log().Device(k.ID())
	return d
}

// Revoke takes in a revocation that the owner signs.
func (w *World) Revoke(kind warrenv1.RevocationKind, target []byte) {
	w.t.Helper()
	s, err := trust.SignRevocation(w.Log().Mesh(), kind, target, "test", time.Now(), w.Owner)
	if err != nil {
		w.t.Fatal(err)
	}
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Revocations: []*warrenv1.Statement{s}})
}

// RevokeNode revokes a machine.
func (w *World) RevokeNode(d trust.Device) {
	w.t.Helper()
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:])
}

// Meets makes the plan let this machine meet others.
func (w *World) Meets(list ...trust.Device) {
	w.Plan.Mesh.Peers = nil
	for _, d := range list {
		w.Plan.Mesh.Peers = append(w.Plan.Mesh.Peers, mesh.Peer{ID: d.ID})
	}
}

// WithBranches adds the sites Paris Nord, with the gateway gw and the host printer, and
// Lyon on the same prefix. Rome has only the device till.
func (w *World) WithBranches() {
	w.MemberAt("gw", "gateway", "Paris Nord")
	w.MemberAt("till", "device", "Rome")
	w.Change(nil,
		&warrenv1.SiteChange{Site: "Lyon", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.1.0/24"}}},
		&warrenv1.SiteChange{
			Site: "Paris Nord", Routes: []*warrenv1.RouteRecord{{Prefix: "192.168.1.0/24", Virtual: "198.18.0.0/24"}},
			Hosts: []*warrenv1.HostRecord{{Name: "printer", Address: "192.168.1.9", Mac: []byte{2, 0, 0, 0, 0, 9}}},
		})
}
