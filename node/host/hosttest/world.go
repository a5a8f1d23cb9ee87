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
	"warren/consensus/audit"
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

// Technician is the uid of the local user who founds every World.
const Technician = 4711

// World is a fixture for testing a feature without a network: the mesh "firm" as its controller
// "hub" sees it. The trust log (the signed records of the members) is real, and the methods extend
// it with the founder's key. The tunnels, gossip and Raft are fakes that the fields below control.
type World struct {
	// Host has the core's services for the feature under test, without a real tunnel or an outbox.
	Host   host.Host
	Home   statedir.Files // the state directory
	Member statedir.Member
	Owner  ed25519.PrivateKey // the key of the founding admin
	View   *view.Cache        // holds the trust log and the policy
	Self   identity.NodeID
	Plan   plan.Plan // this machine's configuration, such as its peers

	// Order stands in for Raft: it handles each proposed command, and returns the new revision. By
	// default it accepts and discards the command.
	Order func(proto.Message) (uint64, error)
	// Ledger holds the invites and join requests that the controllers return.
	Ledger *warrenv1.LedgerResponse
	// Controller serves this machine's requests to the controllers. While it is nil, no controller
	// is up.
	Controller http.Handler
	// Picture returns the peers' gossip state.
	Picture func() []gossip.Member
	// Answers holds the peers that answer a ping.
	Answers map[identity.NodeID]bool
	// Clients holds the gateways' reports about their WireGuard clients.
	Clients presence.ClientReports
	// LastRestore is what an admin has signed about the last restore of the controllers.
	LastRestore audit.Resumption

	t testing.TB
}

// New founds a mesh in a temporary directory, and returns its World.
func New(t testing.TB) *World {
	t.Helper()
	files := statedir.At(platform.Dir(t.TempDir()))
	m, err := enrol.Found(files, enrol.Founding{
		Mesh: "firm", Node: "hub", UID: Technician, Now: time.Now(), Range: netip.MustParsePrefix("10.99.0.0/16"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return Open(t, files, m)
}

// Open returns the World of a mesh that was already founded in a state directory.
func Open(t testing.TB, files statedir.Files, m statedir.Member) *World {
	t.Helper()
	technician, errTechnician := files.Technician()
	key, errKey := files.NodeKey()
	id, errID := m.MeshID()
	cache, errView := view.Open(id, files.View())
	if err := errors.Join(errTechnician, errKey, errID, errView); err != nil {
		t.Fatal(err)
	}

	w := &World{
		t: t, Home: files, Member: m, Owner: ed25519.NewKeyFromSeed(technician.Seed), View: cache, Self: key.ID(),
		Order: func(proto.Message) (uint64, error) { return 0, nil }, Ledger: &warrenv1.LedgerResponse{},
		Picture: func() []gossip.Member { return nil }, Answers: map[identity.NodeID]bool{},
	}
	w.Host.Machine = host.Machine{
		ID: w.Self, Key: key, Mesh: id, MeshName: m.MeshName, Files: files, View: cache,
		Plan: func() plan.Plan { return w.Plan }, Log: slog.New(slog.DiscardHandler),
		LastRestore: func() audit.Resumption { return w.LastRestore },
	}

	w.Restart()
	return w
}

// Restart replaces the services in w.Host by new ones, as a restart of the node would.
func (w *World) Restart() {
	h := &w.Host
	log := w.Host.Machine.Log
	h.Caller = caller.Keys{Self: w.Self, Files: w.Home, View: w.View, Unlocked: new(passphrase.Unlocked)}
	h.Controllers = &controller.Links{Controllers: w.listControllers, Connect: w.controllerTransport, Reachable: func() bool { return w.Controller != nil }}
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

// Local returns the host.Local with which a feature builds its local routes on a member.
func Local() host.Local {
	return host.Local{
		Options: func(...string) rpc.Option { return fault.Conversion() },
		Joined:  func() error { return nil },
	}
}

// Machines returns the dependencies of records.Service. It allows every role on every operating
// system.
func (w *World) Machines(context.Context) *records.Machines {
	anyRole := func(context.Context, trust.Device, string) error { return nil }
	return &records.Machines{Editor: w.Host.Records, Caller: w.Host.Caller, Devices: w.Host.Devices, MayBe: anyRole}
}

// MemberAt adds a machine with a role at a site.
func (w *World) MemberAt(name, role, site string) trust.Device {
	return w.Device(name, name, func(r *warrenv1.DeviceRecord) {
		r.Roles = []string{role}
		r.Site = site
	})
}

// Change signs changes of members and sites as the owner, and merges them into the view.
func (w *World) Change(members []*warrenv1.MemberChange, sites ...*warrenv1.SiteChange) {
	w.t.Helper()
	c := w.Log().DraftChange(time.Now(), members...)
	c.Sites = sites
	s, err := trust.SignChange(c, w.Owner)
	if err != nil {
		w.t.Fatal(err)
	}
	entryCount := w.Log().Len()
	changeCount := w.Log().Changed()
	w.Merge(&warrenv1.View{FromSequence: entryCount, FromChange: changeCount, Changes: []*warrenv1.Statement{s}})
}

// CalledBy returns the context of a request from the machine whose key is derived from keySeed.
func (w *World) CalledBy(keySeed string) context.Context {
	return peertls.WithPeer(context.Background(), peertls.Peer{ID: w.Node(keySeed).ID(), Key: w.Node(keySeed).Public()})
}

// Log returns the current trust log.
func (w *World) Log() *trust.Log { return w.View.Now().Log }

// Node returns a machine key that is derived from name.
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

// Sign returns body as the next entry of the trust log, signed by the owner.
func (w *World) Sign(body any) *warrenv1.Statement {
	w.t.Helper()
	s, err := trust.SignEntry(w.Log().Draft(time.Now(), body), w.Owner)
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

// Merge merges v into the view, as if a controller had sent it.
func (w *World) Merge(v *warrenv1.View) {
	w.t.Helper()
	if _, err := w.View.Merge(v); err != nil {
		w.t.Fatal(err)
	}
}

// Device adds a machine whose key is derived from keySeed.
func (w *World) Device(name, keySeed string, edit ...func(*warrenv1.DeviceRecord)) trust.Device {
	w.t.Helper()
	k := w.Node(keySeed)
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

// Revoke signs a revocation as the owner, and merges it into the view.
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

// Meets sets the machines that this machine may connect to: the peers in its plan.
func (w *World) Meets(list ...trust.Device) {
	w.Plan.Mesh.Peers = nil
	for _, d := range list {
		w.Plan.Mesh.Peers = append(w.Plan.Mesh.Peers, mesh.Peer{ID: d.ID})
	}
}

// WithBranches adds three sites. "Paris Nord" has the gateway "gw" and the host "printer", "Lyon"
// uses the same LAN prefix, and "Rome" has only the device "till".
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
