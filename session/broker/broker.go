package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
)

// A technician's node opens a session on a device in two calls. Hello fetches a nonce. Open sends
// the offer, a signed request that names the nonce, an OS user and a verb (the kind of session,
// such as "shell"), and gets the device's signed answer. The device decides from its plan, which
// is its own part of the access policy.

// DefaultMaxSessions is how many sessions a device serves at a time.
const DefaultMaxSessions = 256

// Config says who the device is and what it offers.
type Config struct {
	// Key is the device's identity; it signs answers.
	Key  identity.NodeKey
	Mesh identity.MeshID
	// Hub is the socket the sessions use. It must be running.
	Hub *Hub
	// Kinds serve the verbs that this device offers, one kind for each verb.
	Kinds []session.Kind
	// HostKinds serve the verbs for adopted hosts: machines in the LAN of this device, which
	// technicians reach with this device as their gateway.
	HostKinds []session.Kind
	// Serves reports whether this gateway may connect to a host at the address; nil allows any.
	Serves func(netip.Addr) bool
	// Identify returns the peer that has an overlay address. If it is nil, an EarlyHello gets no
	// response. It must not block.
	Identify func(netip.Addr) (identity.NodeID, bool)
	// MaxSessions bounds live sessions; 0 is DefaultMaxSessions.
	MaxSessions int
	// Audit receives the events of every offer and session, with the exact reason of a refusal. The
	// events of one session arrive in order. Audit must not block, and may be nil.
	Audit func(Event)
	// Record starts the recording of a session. Its errors are shown to the technician. If Record
	// is nil, no session can be recorded.
	Record func(session.Request, session.Subject) (Recording, error)
	// Log is the device's own log; nil discards messages.
	Log *slog.Logger
	// Now is the clock, with a monotonic reading; nil is time.Now.
	Now func() time.Time
}

// Broker is the device's side of all sessions. It verifies technicians' offers, and runs the
// sessions that it accepts.
type Broker struct {
	cfg       Config
	self      identity.NodeID
	kinds     map[string]session.Kind // Config.Kinds by verb
	hostKinds map[string]session.Kind // Config.HostKinds by verb

	nonces   nonceStore
	failures failureLimiter
	accepted chan *liveSession // from Open to Run
	stopped  chan struct{}     // closed when Run accepts no more

	mu       sync.Mutex
	plan     session.Plan
	sessions map[session.ID]*liveSession
	started  bool
}

// New checks cfg and starts nothing. Until Apply, the Broker accepts nothing.
func New(cfg Config) (*Broker, error) {
	if cfg.Key.IsZero() || cfg.Mesh.IsZero() || cfg.Hub == nil {
		return nil, errors.New("session broker: key, mesh and hub are needed")
	}

	if cfg.MaxSessions == 0 {
		cfg.MaxSessions = DefaultMaxSessions
	}
	if cfg.Audit == nil {
		cfg.Audit = func(Event) {}
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Log = cfg.Log.With("part", "broker")
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	b := &Broker{
		cfg: cfg, self: cfg.Key.ID(),
		accepted: make(chan *liveSession), stopped: make(chan struct{}),
		sessions: map[session.ID]*liveSession{},
	}
	var err error
	if b.kinds, err = indexByVerb(cfg.Kinds); err != nil {
		return nil, err
	}
	if b.hostKinds, err = indexByVerb(cfg.HostKinds); err != nil {
		return nil, err
	}
	return b, nil
}

func indexByVerb(list []session.Kind) (map[string]session.Kind, error) {
	kinds := map[string]session.Kind{}
	for _, k := range list {
		if _, duplicate := kinds[k.Verb()]; duplicate || !isValidLabel(k.Verb(), maxVerb) {
			return nil, fmt.Errorf("session broker: verb %q is given twice or no verb", k.Verb())
		}
		kinds[k.Verb()] = k
	}
	return kinds, nil
}

// Run serves the sessions that Open accepts until ctx ends, and returns when
// all of them have ended. It can be called once.
func (b *Broker) Run(ctx context.Context) error {
	b.mu.Lock()
	alreadyStarted := b.started
	b.started = true
	b.mu.Unlock()
	if alreadyStarted {
		return errors.New("session broker: Run was called twice")
	}

	var sessions errgroup.Group
	for {
		select {
		case live := <-b.accepted:
			sessions.Go(func() error {
				b.serveSession(ctx, live)
				return nil
			})
		case hello := <-b.cfg.Hub.hellos:
			b.answerHello(ctx, hello)
		case <-ctx.Done():
			close(b.stopped)
			return sessions.Wait()
		}
	}
}

// Apply sets the plan that says which sessions the device accepts. It ends the live sessions that p
// no longer grants, or grants with fewer rights. A plan for another node or mesh accepts nothing.
func (b *Broker) Apply(p session.Plan) {
	if p.Mesh != b.cfg.Mesh || p.Self != b.self {
		b.cfg.Log.Error("plan of another node was given, nothing is accepted", "node", p.Self.Short())
		p = session.Plan{Mesh: b.cfg.Mesh, Self: b.self}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.plan = p
	for _, live := range b.sessions {
		switch granted, err := b.authoriseOffer(live.offer); {
		// A session keeps the rights that it began with, so the new plan must include them all.
		case err != nil || !live.request.Rights.Within(granted) || b.hostMoved(live.request):
			live.end(session.ReasonRevoked)
		case mustRecord(live.request.Rights, granted):
			live.end(session.ReasonRecordNow)
		}
	}
}

// authoriseOffer returns the rights that the plan grants an offer. A technician is accepted only
// from the node that their record names. The caller holds b.mu.
func (b *Broker) authoriseOffer(o offer) (session.Rights, error) {
	t, known := b.plan.Technician(o.technician)
	if !known || t.Node != o.node {
		return session.Rights{}, fmt.Errorf("no such technician at this node: %w", errOffer)
	}
	return b.plan.Authorise(o.technician, o.host, o.verb, o.user)
}

// requestedHost returns the adopted host that o asks for, or nil. The caller holds b.mu.
func (b *Broker) requestedHost(o offer) *session.Host {
	if h, ok := b.plan.Host(o.host); ok {
		return &h
	}
	return nil
}

// hostMoved reports whether the plan now has another endpoint for the host of r. The caller holds
// b.mu.
func (b *Broker) hostMoved(r session.Request) bool {
	if r.Host == nil {
		return false
	}
	current, _ := b.plan.Host(r.Host.Name)
	return current.Endpoint(r.Verb) != r.Host.Endpoint(r.Verb)
}

// Sessions lists the live sessions, oldest first.
func (b *Broker) Sessions() []session.Info {
	b.mu.Lock()
	defer b.mu.Unlock()

	all := make([]session.Info, 0, len(b.sessions))
	for _, live := range b.sessions {
		info := live.info
		info.Host = b.requestedHost(live.offer) // its site may have been renamed
		select {
		case <-live.quit:
			info.Ending = true
		default:
		}
		all = append(all, info)
	}

	slices.SortFunc(all, func(a, b session.Info) int { return a.Since.Compare(b.Since) })
	return all
}

// End ends a live session, and sends the technician the reason. It reports whether the session
// existed.
func (b *Broker) End(id session.ID, reason string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	live, found := b.sessions[id]
	if found {
		live.end(reason)
	}
	return found
}

// Hello issues a nonce for one offer by the technician whose key the request names. from is the
// calling node, as verified by the overlay.
func (b *Broker) Hello(_ context.Context, from identity.NodeID, r *warrenv1.HelloRequest) (*warrenv1.HelloResponse, error) {
	var technician [32]byte
	if !copyExact(technician[:], r.GetTechnician()) {
		return nil, session.ErrRefused
	}

	now := b.cfg.Now()
	if b.failures.isBlocked(from, now) {
		return nil, session.ErrBusy
	}

	value := b.nonces.issue(from, technician, r.GetId(), now)
	return &warrenv1.HelloResponse{Nonce: value[:], Tcp: true}, nil // the previous release reads Tcp
}
