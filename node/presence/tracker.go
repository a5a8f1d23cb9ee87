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
	// pingCacheTime is how long the results of a round of pings are reused.
	pingCacheTime = 2 * time.Second
	// LookWait is how long a peer has to answer a ping.
	LookWait = time.Second
	// LookAtOnce bounds how many peers are pinged at a time.
	LookAtOnce = 64
	// firstWait is how long a list of machines waits for the first round of pings.
	firstWait = 2 * time.Second
	// neededFor is how long a machine is included in the rounds after somebody has tried to reach
	// it.
	neededFor = 5 * time.Minute
)

// Engine is what a Tracker needs of the tunnels.
type Engine interface {
	Ping(context.Context, identity.NodeID) (mesh.Pong, error)
	Dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error)
}

// Config configures a Tracker.
type Config struct {
	Self   identity.NodeID
	View   *view.Cache      // this machine's copy of the trust log and the policy
	Plan   func() plan.Plan // this machine's current configuration, with its peers and relays
	Engine Engine
	Caller caller.Keys
	// Picture returns the gossip state of every peer.
	Picture func() []gossip.Member
	// AskGateways asks the gateways about some of their stock WireGuard clients. It may be nil.
	AskGateways func(ctx context.Context, clients []trust.Device) ClientReports
}

// Tracker finds out on demand which peers are reachable, by pinging them, and caches the results.
// Gossip tells only who is up; a ping also shows the Path, direct or through a relay. If there is
// none, the Path says why, in English (Reason) and as a code that the web console translates
// (Said).
type Tracker struct {
	cfg     Config
	clients clientPresence

	roundMu sync.Mutex // one round of pings at a time; other callers wait and share its result

	mu         sync.Mutex
	roundAt    time.Time
	last       map[identity.NodeID]Path // the latest result for each peer
	roundPaths []Path
	// needed holds when somebody last tried to reach each machine.
	needed map[identity.NodeID]time.Time
}

// New returns a Tracker. It starts no goroutine.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, last: map[identity.NodeID]Path{}, needed: map[identity.NodeID]time.Time{}}
}

// Look runs a round of pings to the peers, and returns their paths in the order of the plan. The
// result is at most pingCacheTime old, and takes little more than LookWait.
func (t *Tracker) Look(ctx context.Context) []Path {
	t.roundMu.Lock()
	defer t.roundMu.Unlock()

	currentPlan := t.cfg.Plan()
	peers := currentPlan.Mesh.Peers
	neverUp := currentPlan.Silent // permitted peers that have announced no tunnel keys yet

	// Leave out the machines of customers that this machine's users may not see. A relay has the
	// machines of all customers as peers.
	if visibleLog := t.cfg.View.Shown(t.cfg.Self); visibleLog.Hides() {
		hidden := func(id identity.NodeID) bool {
			_, shown := visibleLog.Device(id)
			return !shown
		}
		peers = slices.DeleteFunc(slices.Clone(peers), func(p mesh.Peer) bool { return hidden(p.ID) })
		neverUp = slices.DeleteFunc(slices.Clone(neverUp), hidden)
	}

	if recent, ok := t.recentRound(peers, neverUp); ok {
		return recent
	}

	paths := make([]Path, len(peers)+len(neverUp))
	var g errgroup.Group
	g.SetLimit(LookAtOnce)
	shouldPing := t.pingFilter(currentPlan)
	for i, peer := range peers {
		if !shouldPing(peer.ID) {
			paths[i] = Path{ID: peer.ID, Reason: "no tunnel is open; one opens when it is needed", Said: fault.Said{Code: fault.TunnelClosed}}
			continue
		}
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, LookWait)
			defer cancel()
			paths[i] = t.Ask(ctx, peer)
			return nil
		})
	}
	_ = g.Wait()
	for i, id := range neverUp {
		paths[len(peers)+i] = Path{ID: id, Reason: NotUp, Said: fault.Said{Code: fault.NotUp}}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.roundAt = time.Now()
	t.roundPaths = paths
	return paths
}

// recentRound returns the last round of pings, if it is fresh and was of the same machines.
func (t *Tracker) recentRound(peers []mesh.Peer, neverUp []identity.NodeID) ([]Path, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.roundAt) >= pingCacheTime || len(t.roundPaths) != len(peers)+len(neverUp) {
		return nil, false
	}

	wasPinged := func(path Path, peer mesh.Peer) bool { return path.ID == peer.ID && path.Said.Code != fault.NotUp }
	return t.roundPaths, slices.EqualFunc(t.roundPaths[:len(peers)], peers, wasPinged)
}

// pingFilter returns a function that reports whether Look should ping a peer. A ping opens a
// tunnel, so a machine with many peers in a large mesh pings only controllers and recently needed
// machines.
func (t *Tracker) pingFilter(p plan.Plan) func(identity.NodeID) bool {
	isSmallMesh := p.Pool == nil
	hasFewPeers := len(p.Mesh.Peers) < plan.OnePool
	if isSmallMesh || hasFewPeers {
		return func(identity.NodeID) bool { return true }
	}

	ids := t.cfg.View.Now().Log.Controllers()
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.needed, func(_ identity.NodeID, at time.Time) bool { return time.Since(at) > neededFor })
	newestFirst := slices.SortedFunc(maps.Keys(t.needed), func(a, b identity.NodeID) int { return t.needed[b].Compare(t.needed[a]) })
	ids = mesh.Sorted(append(ids, newestFirst[:min(len(newestFirst), LookAtOnce)]...))

	// Forget the results that will no longer be refreshed.
	maps.DeleteFunc(t.last, func(id identity.NodeID, _ Path) bool { return !mesh.Among(ids, id) })
	return func(id identity.NodeID) bool { return mesh.Among(ids, id) }
}

// markNeeded notes that somebody wants to reach a machine.
func (t *Tracker) markNeeded(id identity.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.needed[id] = time.Now()
}

// ensureFirstRound pings the peers if that has not happened since this node started, so that a list
// of machines does not show them all as not asked. In a large mesh some may still be shown so,
// because pinging many offline machines takes longer than firstWait.
func (t *Tracker) ensureFirstRound(ctx context.Context) {
	t.mu.Lock()
	hasPinged := !t.roundAt.IsZero()
	t.mu.Unlock()
	if hasPinged {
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

// Last returns the result of the latest ping to a peer. It sends no ping.
func (t *Tracker) Last(id identity.NodeID) (Path, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	path, ok := t.last[id]
	return path, ok
}

// explainNoRelay returns a message suffix and a code that say why a peer is not reachable through a
// relay either. peer.Home is the relay at which the peer waits for messages. The suffix is empty if
// the peer is a relay itself.
func explainNoRelay(c mesh.Config, peer mesh.Peer) (suffix string, code fault.Said) {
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

// relayName returns the name to show for a relay. A hidden customer's relay stays anonymous.
func (t *Tracker) relayName(name string) string {
	if visibleLog := t.cfg.View.Shown(t.cfg.Self); name != "" && visibleLog.Hides() {
		if _, shown := visibleLog.DeviceByName(name); !shown {
			return "a member"
		}
	}
	return name
}

// Ask pings one peer until it answers or ctx ends, and records the result.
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
		var suffix string
		relays := slices.Clone(t.cfg.Plan().Mesh.Relays)
		for i, r := range relays {
			relays[i].Name = t.relayName(r.Name)
		}
		suffix, out.Said = explainNoRelay(mesh.Config{Relays: relays}, peer)
		out.Said.Args = append([]string{strconv.Itoa(len(peer.Endpoints))}, out.Said.Args...)
		out.Reason = fmt.Sprintf("no answer from its %d known addresses%s", len(peer.Endpoints), suffix)
		if len(peer.Endpoints) == 1 {
			out.Reason = "no answer from its only known address" + suffix
		}
	}

	// Record the result. Since is kept for as long as the path stays the same.
	t.mu.Lock()
	defer t.mu.Unlock()
	before, seen := t.last[peer.ID]
	out.Since = time.Now()
	sameRoute := before.Pong.Kind == out.Pong.Kind && before.Pong.Via == out.Pong.Via && before.Pong.Endpoint == out.Pong.Endpoint
	if seen && before.Online == out.Online && sameRoute {
		out.Since = before.Since
	}
	t.last[peer.ID] = out
	return out
}

// Picture returns the gossip state of the peers, sorted by ID. The caller must not change it.
func (t *Tracker) Picture() []gossip.Member { return t.cfg.Picture() }

func (t *Tracker) isAsleep(id identity.NodeID) bool {
	return slices.ContainsFunc(t.cfg.Picture(), func(m gossip.Member) bool { return m.ID == id && m.Asleep() })
}

// Heard returns the gossip state of the peers, keyed by ID.
func (t *Tracker) Heard() map[identity.NodeID]gossip.Member {
	peers := t.cfg.Picture()
	out := make(map[identity.NodeID]gossip.Member, len(peers))
	for _, peer := range peers {
		out[peer.ID] = peer
	}
	return out
}
