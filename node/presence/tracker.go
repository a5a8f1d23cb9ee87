package presence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/consensus/trust"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/plan"
	"warren/node/view"
)

const (
	// lookFresh is how long a look at the peers is good for.
	lookFresh = 2 * time.Second
	// LookWait is how long a peer has to answer.
	LookWait = time.Second
	// LookAtOnce bounds how many peers are asked at a time.
	LookAtOnce = 64
	// firstWait is how long a list of machines waits for the first look.
	firstWait = 2 * time.Second
	// neededFor is how long the path to a machine is looked after once somebody has reached for it.
	neededFor = 5 * time.Minute
)

// Engine is what a Tracker needs of the tunnels.
type Engine interface {
	Ping(context.Context, identity.NodeID) (mesh.Pong, error)
	Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
}

// Config of a Tracker.
type Config struct {
	Self   identity.NodeID
	View   *view.Cache
	Plan   func() plan.Plan
	Engine Engine
	Caller caller.Keys
	// Picture is what gossip knows of every peer.
	Picture func() []gossip.Member
	// AskGateways asks about some stock WireGuard clients; it may be nil.
	AskGateways func(ctx context.Context, clients []trust.Device) ClientReports
}

// Tracker finds out who answers, when somebody wants to know.
type Tracker struct {
	cfg     Config
	clients clientPresence

	looking sync.Mutex // one look at a time; others wait and share it

	mu   sync.Mutex
	at   time.Time
	last map[identity.NodeID]Path
	list []Path
	// needed is when somebody last reached for a machine.
	needed map[identity.NodeID]time.Time
}

// New makes a Tracker, and starts nothing.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, last: map[identity.NodeID]Path{}, needed: map[identity.NodeID]time.Time{}}
}

// Look tells about every peer that is not hidden here, in the order of the plan: at most
// lookFresh old, and within little more than LookWait.
func (t *Tracker) Look(ctx context.Context) []Path {
	t.looking.Lock()
	defer t.looking.Unlock()
	t.mu.Lock()
	if time.Since(t.at) < lookFresh {
		defer t.mu.Unlock()
		return t.list
	}
	t.mu.Unlock()
	now := t.cfg.Plan()
	peers := now.Mesh.Peers
	silent := now.Silent
	if log := t.cfg.View.Shown(t.cfg.Self); log.Hides() { // a relay meets the machines of all customers
		hidden := func(id identity.NodeID) bool {
			_, shown := log.Device(id)
			return !shown
		}
		peers = slices.DeleteFunc(slices.Clone(peers), func(p mesh.Peer) bool { return hidden(p.ID) })
		silent = slices.DeleteFunc(slices.Clone(silent), hidden)
	}
	list := make([]Path, len(peers)+len(silent))
	var g errgroup.Group
	g.SetLimit(LookAtOnce)
	asks := t.asks(now)
	for i, peer := range peers {
		if !asks(peer.ID) {
			list[i] = Path{ID: peer.ID, Reason: "no tunnel is open; one opens when it is needed", Said: fault.Said{Code: fault.TunnelClosed}}
			continue
		}
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, LookWait)
			defer cancel()
			list[i] = t.Ask(ctx, peer)
			return nil
		})
	}
	_ = g.Wait()
	for i, id := range silent {
		list[len(peers)+i] = Path{ID: id, Reason: NotUp, Said: fault.Said{Code: fault.NotUp}}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at = time.Now()
	t.list = list
	return list
}

// asks tells which peers a look pings. A ping opens a tunnel, so that a machine with many
// peers in a large mesh asks only controllers, and machines that somebody has needed lately.
func (t *Tracker) asks(p plan.Plan) func(identity.NodeID) bool {
	if p.Pool == nil || len(p.Mesh.Peers) < plan.OnePool {
		return func(identity.NodeID) bool { return true }
	}
	ids := t.cfg.View.Now().Log.Controllers()
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.needed, func(_ identity.NodeID, at time.Time) bool { return time.Since(at) > neededFor })
	lately := slices.SortedFunc(maps.Keys(t.needed), func(a, b identity.NodeID) int { return t.needed[b].Compare(t.needed[a]) })
	ids = mesh.Sorted(append(ids, lately[:min(len(lately), LookAtOnce)]...))
	maps.DeleteFunc(t.last, func(id identity.NodeID, _ Path) bool { return !mesh.Among(ids, id) })
	return func(id identity.NodeID) bool { return mesh.Among(ids, id) }
}

// need notes that somebody wants to reach a machine.
func (t *Tracker) need(id identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.needed[id] = time.Now()
}

// first looks at the peers where nobody has since this node started, so that a
// list of machines does not say of all that they were never asked. In a large
// mesh that is true of some, as a look at many that are off takes longer.
func (t *Tracker) first(ctx context.Context) {
	t.mu.Lock()
	asked := !t.at.IsZero()
	t.mu.Unlock()
	if asked {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.Look(context.WithoutCancel(ctx))
	}()
	select {
	case <-done:
	case <-time.After(firstWait):
	case <-ctx.Done():
	}
}

// Last is what was heard of a peer when it was asked last, without asking it.
func (t *Tracker) Last(id identity.NodeID) (Path, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	path, ok := t.last[id]
	return path, ok
}

// between says why no member carries packets to a peer either; a peer that is
// such a member itself is left without.
func between(c mesh.Config, peer mesh.Peer) (words string, said fault.Said) {
	if peer.Home == peer.ID {
		return "", fault.Said{Code: fault.NoPong}
	}
	if len(c.Relays) == 0 {
		return ", and there is no relay that both can reach", fault.Said{Code: fault.NoPongNorMember}
	}
	for _, r := range c.Relays {
		if r.ID == peer.Home {
			return ", nor through the relay " + r.Name + ", to which it was last connected", fault.Said{Code: fault.NoPongNorThere, Args: []string{r.Name}}
		}
	}
	return ", and it is not connected to a relay", fault.Said{Code: fault.NoPongNorHome}
}

// relayName is what a relay is called here: one of a hidden customer has no name.
func (t *Tracker) relayName(name string) string {
	if log := t.cfg.View.Shown(t.cfg.Self); name != "" && log.Hides() {
		if _, shown := log.DeviceByName(name); !shown {
			return "a member"
		}
	}
	return name
}

// Ask asks one peer until it answers or ctx ends.
func (t *Tracker) Ask(ctx context.Context, peer mesh.Peer) Path {
	out := Path{ID: peer.ID}
	pong, err := t.cfg.Engine.Ping(ctx, peer.ID)
	switch {
	case err == nil:
		out.Online = true
		out.Pong = pong
		out.Pong.Via = t.relayName(pong.Via)
	case len(peer.Endpoints) == 0:
		out.Reason = "it has not published an address yet"
		out.Said.Code = fault.NoAddress
	case errors.Is(err, mesh.ErrUnknownPeer):
		out.Reason = "the tunnel to it is not set up yet"
		out.Said.Code = fault.NoTunnel
	default:
		var words string
		relays := slices.Clone(t.cfg.Plan().Mesh.Relays)
		for i, r := range relays {
			relays[i].Name = t.relayName(r.Name)
		}
		words, out.Said = between(mesh.Config{Relays: relays}, peer)
		out.Said.Args = append([]string{strconv.Itoa(len(peer.Endpoints))}, out.Said.Args...)
		out.Reason = fmt.Sprintf("no answer from its %d known addresses%s", len(peer.Endpoints), words)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	before, seen := t.last[peer.ID]
	out.Since = time.Now()
	if seen && before.Online == out.Online && before.Pong.Kind == out.Pong.Kind &&
		before.Pong.Via == out.Pong.Via && before.Pong.Endpoint == out.Pong.Endpoint {
		out.Since = before.Since
	}
	t.last[peer.ID] = out
	return out
}

// Picture is Heard as a list, sorted by ID.
func (t *Tracker) Picture() []gossip.Member { return t.cfg.Picture() }

// Heard tells how the peers are, as far as gossip knows.
func (t *Tracker) Heard() map[identity.NodeID]gossip.Member {
	picture := t.cfg.Picture()
	out := make(map[identity.NodeID]gossip.Member, len(picture))
	for _, peer := range picture {
		out[peer.ID] = peer
	}
	return out
}
