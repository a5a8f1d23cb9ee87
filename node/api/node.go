package api

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/jobs/direct"
	"warren/feature/sessions/forwards"
	"warren/feature/sessions/hostshell"
	"warren/fleet/inventory"
	"warren/fleet/job"
	"warren/fleet/search"
	"warren/mesh/engine"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/monitor"
	dns "warren/node/names"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/statedir"
	"warren/node/view"
	"warren/session/broker"
	"warren/session/shell"
)

// Controller is what this machine knows of one.
type Controller struct {
	ID        identity.NodeID
	Voter     bool
	Leader    bool
	Reachable bool
}

// Member is a node that is a member, as handlers use it. It is immutable.
type Member struct {
	Self      identity.NodeID
	Files     statedir.Files
	View      *view.Cache
	Plan      func() plan.Plan
	Proposer  proposer.Proposer
	Engine    *engine.Engine
	Presence  *Presence
	Clients   *ClientGateway
	Gossip    Gossip
	Hub       *broker.Hub
	Broker    *broker.Broker
	Inventory *inventory.Collector
	Opened    *Opened
	// Terminals are those held on this machine; TerminalHosts hold ours.
	Terminals     *shell.Terminals
	TerminalHosts *TerminalHosts
	Forwards      *forwards.Table
	Names         *dns.Publisher
	Exit          ExitChoice
	SharedReads   *SharedReads
	Audit         Audit
	// HostKeys are the SSH keys of adopted hosts; HostProber is a gateway's.
	HostKeys   *hostshell.Keys
	HostProber HostProber
	// Direct are the jobs that this node hands out itself; Actions are those built in.
	Direct  *direct.Table
	Actions func() []job.Action
	// Fleet reaches any controller that answers; Metrics are this machine's own.
	Fleet   connect.HTTPClient
	Metrics http.Handler
	// Links reach one controller or another.
	Links *monitor.Links
	// Controllers tells how the controllers are, as seen from here.
	Controllers func(ctx context.Context) []Controller
	// Contact is when a controller was heard last; zero is not since the start.
	Contact func() time.Time
	// Clocks asks controllers and peers for the time.
	Clocks func(ctx context.Context) []Clock
	// GatewayState is what this machine states of itself as a gateway.
	GatewayState func(details bool) *gatewayv1.State
	// Backup gives what a controller's backup is made of.
	Backup func(ctx context.Context) (part []byte, stale bool, err error)
	// OwnRunner connects to this machine's RunnerService, as the peer port does to others'.
	OwnRunner func(ctx context.Context) (net.Conn, error)
	// Problems are what the other parts of the node find wrong just now.
	Problems func() []problem.Problem
	Log      *slog.Logger

	// summaries are the catalogue's as of the last search.
	summaries search.Mirror

	clientPresence clientPresence
}

// Gossip is what this machine hears from its peers and tells them. What it says
// authorises nothing.
type Gossip interface {
	// Picture tells how every peer is.
	Picture() []gossip.Member
	// Say spreads a statement, and does not wait for that.
	Say(*warrenv1.Statement)
}

// settle is how long a write waits for this machine's own View to have it.
const settle = 5 * time.Second

// propose orders a command and waits until this machine's View has it.
func (m *Member) propose(ctx context.Context, body proto.Message) (uint64, error) {
	revision, err := m.Proposer.Propose(ctx, body)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, settle)
	defer cancel()
	if err := m.View.Await(ctx, revision); err != nil {
		m.Log.Warn("change was ordered but has not come back yet", "revision", revision)
	}
	return revision, nil
}

// log is the trust log in force.
func (m *Member) log() *trust.Log { return m.View.Now().Log }

// device finds the one live machine that word names.
func (m *Member) device(word string) (trust.Device, error) {
	d, err := FindDevice(m.log(), word)
	if err != nil {
		return d, err
	}
	if d.Revoked {
		return d, fault.New(fault.Denied, "device %q was revoked", d.Name).Because("revoked").Try("a new invite, to let it join again").Says(fault.DeviceRevoked, d.Name)
	}
	return d, nil
}

// person is the technician who works from this machine, for the local caller
// of ctx: the user who joined, or root.
func (m *Member) person(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	kept, err := m.Files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		return trust.Technician{}, nil, fault.New(fault.Denied, "no technician works from this machine").
			Try("again on the machine that you joined from as a technician").Because("no-technician").Says(fault.NoTechnician)
	}
	if err != nil {
		return trust.Technician{}, nil, err
	}
	if uid := callerOf(ctx); uid < 0 || uid != 0 && uid != kept.UID {
		return trust.Technician{}, nil, fault.New(fault.Denied, "the technician's key here belongs to another user").Try("again as that user, or as " + platform.Admin).Says(fault.OtherUsersKey)
	}
	key := ed25519.NewKeyFromSeed(kept.Seed)
	pub, _ := key.Public().(ed25519.PublicKey)
	t, ok := m.log().Technician(pub)
	switch {
	case !ok:
		return t, nil, fault.New(fault.Denied, "the mesh does not know this machine's technician yet").Because("no-technician").Try("again in a moment, then warren status").Says(fault.UnknownTechnician)
	case t.Revoked:
		return t, nil, fault.New(fault.Denied, "technician %q was revoked", t.Name).Because("revoked").Try("ask an admin for a new invite").Says(fault.TechnicianRevoked, t.Name)
	}
	return t, key, nil
}

// admin is person, where that person is an admin.
func (m *Member) admin(ctx context.Context) (trust.Technician, ed25519.PrivateKey, error) {
	t, key, err := m.person(ctx)
	if err == nil && !t.Admin {
		err = fault.New(fault.Denied, "technician %q is not an admin", t.Name).Try("again on an admin's machine; warren technicians lists them").Says(fault.NotAdmin)
	}
	return t, key, err
}
