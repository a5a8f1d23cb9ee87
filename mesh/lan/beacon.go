package lan

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/throttle"
	"warren/mesh/identity"
)

// Members normally learn each other's addresses from a controller. Without one, members in the same
// LAN find each other by multicast. Each sends announcements with its own statements, which are
// signed messages with its tunnel keys and its addresses. An announcement can also be a query, to
// which the other members respond with their own announcements.

const (
	// rescanInterval is how often the interfaces are listed again.
	rescanInterval = 15 * time.Second
	// A machine that has lost its peers repeats its query with a back-off between these limits. In
	// a big LAN whose internet is down, hundreds of machines send queries.
	minQueryInterval = time.Second
	maxQueryInterval = time.Minute
	// responseInterval and responseBurst limit the responses. One response reaches all who queried.
	responseInterval = 10 * time.Second
	responseBurst    = 3
	// responseJitter spreads out different machines' responses to the same query.
	responseJitter = 100 * time.Millisecond
	// settleDelay lets several changes to this machine's statements accumulate.
	settleDelay = 50 * time.Millisecond
	// maxClockSkew is how far a query's timestamp may be from our clock, so that a query recorded
	// elsewhere cannot be replayed to find out who is here. A machine whose clock is further off
	// still gets a response if its query carries a new statement.
	maxClockSkew = 5 * time.Minute
)

// Config configures a Beacon. All fields but Log, Neighbours and PunchHole are required.
type Config struct {
	Mesh identity.MeshID
	Self identity.NodeID
	// Own returns this machine's signed key and endpoint statements. Any goroutine may call it.
	Own func() []*warrenv1.Statement
	// Changed returns a channel that is closed when the result of Own may have changed.
	Changed func() <-chan struct{}
	// Take verifies and stores another machine's statement, and reports whether it was new. Several
	// goroutines may call it at once.
	Take func(*warrenv1.Statement) (bool, error)
	// Missing reports whether this machine reaches no controller, and so has to send queries.
	Missing func() bool
	// Ours reports whether an address belongs to the overlay. No announcements are sent into the
	// tunnel.
	Ours func(netip.Addr) bool
	// Neighbours returns the addresses of the members through which this machine could be rescued.
	// PunchHole sends an empty datagram from the tunnel's port.
	Neighbours func() []netip.Addr
	PunchHole  func(netip.AddrPort) error
	Log        *slog.Logger
}

// Beacon sends and receives the announcements, whose protobuf message is warrenv1.Call.
type Beacon struct {
	cfg       Config
	sealer    sealer // encrypts announcements with a key derived from the mesh ID
	senderID  []byte // random; identifies our own announcements when they loop back
	transport transport
	limiter   *throttle.Limiter[netip.Addr]
	queried   chan struct{} // signals that a query needs a response
	queries   chan Query    // from Ask to sendLoop
	awaited   awaitedMembers
}

// transport carries announcements, through the multicast groups on all interfaces.
type transport interface {
	// rescanInterfaces joins the groups on new interfaces, and reports whether there were any.
	rescanInterfaces() bool
	// send multicasts a datagram on all interfaces.
	send(datagram []byte)
	// sendTo sends a datagram to one machine. Any goroutine may call it.
	sendTo(to netip.Addr, datagram []byte)
	// receive passes datagrams from on-link sources to handle until ctx ends. Several goroutines
	// may call handle at once, and it must not keep the bytes.
	receive(ctx context.Context, handle func(from netip.Addr, datagram []byte)) error
}

// New opens the sockets. On a machine without multicast, the Beacon neither receives nor sends.
func New(cfg Config) (*Beacon, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Log = cfg.Log.With("part", "lan")
	return newBeacon(cfg, openGroups(cfg.Ours, cfg.Log))
}

func newBeacon(cfg Config, t transport) (*Beacon, error) {
	s, err := newSealer(cfg.Mesh)
	if err != nil {
		return nil, err
	}

	b := &Beacon{
		cfg: cfg, sealer: s, senderID: make([]byte, senderIDSize), transport: t, limiter: newSourceLimiter(),
		queried: make(chan struct{}, 1), queries: make(chan Query),
	}
	_, _ = crand.Read(b.senderID) // never fails
	return b, nil
}

// Run sends and receives announcements until ctx ends.
func (b *Beacon) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return b.transport.receive(ctx, b.receiveDatagram) })
	g.Go(func() error { return b.sendLoop(ctx) })
	g.Go(func() error { return b.punchHoles(ctx) })
	return g.Wait()
}

// sendLoop does all the multicasting. It announces changed statements, repeats the query while no
// controller is reachable, and responds to other machines' queries.
func (b *Beacon) sendLoop(ctx context.Context) error {
	const asQuery, asResponse = true, false
	var announced []*warrenv1.Statement // the statements that were last announced
	responseLimit := rate.NewLimiter(rate.Every(responseInterval), responseBurst)
	responsePending := false
	queryInterval := minQueryInterval
	queriedAt := time.Time{}

	responseTimer := time.NewTimer(time.Hour) // has no effect until a query resets it
	checkTimer := time.NewTimer(0)
	defer responseTimer.Stop()
	defer checkTimer.Stop()

	for {
		// Announce this machine's statements if they differ from the last announcement.
		changed := b.cfg.Changed()
		if statements := b.cfg.Own(); !slices.Equal(statements, announced) {
			b.transport.rescanInterfaces() // new endpoints come with new interfaces
			announced = statements
			queryInterval = minQueryInterval
			queriedAt = time.Now()
			needsQuery := b.cfg.Missing()
			b.sendAnnouncement(announced, needsQuery)
			checkTimer.Reset(withJitter(queryInterval))
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(settleDelay):
			}
		case <-checkTimer.C:
			if b.transport.rescanInterfaces() {
				announced = nil // announce again, for the new interface
			}

			// Repeat the query if it is due, and schedule the next check.
			sinceQuery := time.Since(queriedAt)
			needsQuery := b.cfg.Missing()
			switch {
			case !needsQuery:
				queryInterval = minQueryInterval
				checkTimer.Reset(rescanInterval)
			case sinceQuery >= queryInterval*3/4: // jitter can fire the timer a quarter early
				b.sendAnnouncement(announced, asQuery)
				queryInterval = min(2*queryInterval, maxQueryInterval)
				queriedAt = time.Now()
				checkTimer.Reset(min(withJitter(queryInterval), rescanInterval))
			default:
				checkTimer.Reset(min(withJitter(queryInterval-sinceQuery), rescanInterval))
			}
		case q := <-b.queries:
			b.sendQuery(q)
		case <-b.queried:
			if responsePending {
				continue // one response serves all queries
			}
			responsePending = true
			responseTimer.Reset(max(responseLimit.Reserve().Delay(), randomDelay(responseJitter)))
		case <-responseTimer.C:
			if responsePending {
				b.sendAnnouncement(announced, asResponse)
			}
			responsePending = false
		}
	}
}

func (b *Beacon) sendAnnouncement(statements []*warrenv1.Statement, isQuery bool) {
	b.sendCall(&warrenv1.Call{Question: isQuery, Statements: statements}, b.transport.send)
}

// sendCall sends the statements of call in as few datagrams as possible.
func (b *Beacon) sendCall(call *warrenv1.Call, send func(datagram []byte)) {
	statements := call.GetStatements()
	for len(statements) > 0 {
		// Try fewer and fewer statements until they fit in a datagram.
		n := min(len(statements), maxStatements)
		for ; n > 0; n-- {
			datagram, err := b.sealer.sealAnnouncement(&warrenv1.Call{
				Caller: b.senderID, Time: time.Now().UnixMilli(), Question: call.GetQuestion(), Asked: call.GetAsked(), Statements: statements[:n],
			})
			if err == nil {
				send(datagram)
				break
			}
		}

		if n == 0 {
			b.cfg.Log.Warn("own statement is too long to be called out", "type", statements[0].GetType())
			n = 1 // skip that statement
		}
		statements = statements[n:]
	}
}

// receiveDatagram handles an incoming announcement. It never responds to a non-member.
func (b *Beacon) receiveDatagram(from netip.Addr, datagram []byte) {
	if !b.limiter.Allow(from) {
		return
	}
	announcement, err := b.sealer.openDatagram(datagram)
	if err != nil || bytes.Equal(announcement.GetCaller(), b.senderID) {
		return
	}

	if len(announcement.GetAsked()) == 0 { // the statements are the sender's own
		b.awaited.deliver(announcement.GetStatements())
	}

	// Verify and store the statements. A valid one shows that they come from a member.
	anyNew := false
	fromMember := false
	for _, s := range announcement.GetStatements() {
		isNew, err := b.cfg.Take(s)
		if err != nil {
			b.cfg.Log.Debug("statement was not accepted", "from", from, "err", err)
			continue
		}
		anyNew = anyNew || isNew
		fromMember = true
	}
	if anyNew {
		b.cfg.Log.Info("a member called", "from", from)
	}

	skew := time.Since(time.UnixMilli(announcement.GetTime())).Abs()
	isFresh := anyNew || skew < maxClockSkew
	if !fromMember || !isFresh {
		return
	}

	if bytes.Equal(announcement.GetAsked(), b.cfg.Self[:]) {
		b.sendCall(&warrenv1.Call{Statements: b.cfg.Own()}, b.unicastTo(from))
	} else if announcement.GetQuestion() {
		select {
		case b.queried <- struct{}{}:
		default: // the pending response covers this query too
		}
	}
}

// withJitter varies d by up to a quarter, so that machines that started together do not query
// together.
func withJitter(d time.Duration) time.Duration { return d*3/4 + randomDelay(d/2) }

func randomDelay(limit time.Duration) time.Duration {
	return time.Duration(rand.Int64N(int64(limit) + 1))
}
