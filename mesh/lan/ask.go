package lan

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/identity"
)

const (
	// Ask sends its query askAttempts times, askInterval apart.
	askAttempts, askInterval = 3, 300 * time.Millisecond
	// punchInterval is half of the 30 s for which Linux remembers an unanswered datagram.
	punchInterval = 15 * time.Second
)

// Query asks one member to announce itself.
type Query struct {
	Member identity.NodeID
	// Endpoints are where the member was last known to be.
	Endpoints []netip.AddrPort
	// Statements are those of a machine that the member knows. It stores them if they are new.
	Statements []*warrenv1.Statement
}

// Ask returns the statements with which a member responds, or nil if it stays silent for a second.
// The caller has to verify them.
func (b *Beacon) Ask(ctx context.Context, q Query) []*warrenv1.Statement {
	response := b.awaited.add(q.Member)
	defer b.awaited.remove(response)

	for range askAttempts {
		select {
		case b.queries <- q:
		case <-ctx.Done():
			return nil
		}

		select {
		case statements := <-response:
			return statements
		case <-time.After(askInterval):
		}
	}
	return nil
}

// sendQuery multicasts a query, in case the member has a new address. It also sends it to the known
// addresses.
func (b *Beacon) sendQuery(q Query) {
	b.sendCall(&warrenv1.Call{Asked: q.Member[:], Statements: q.Statements}, b.transport.send)
	for _, endpoint := range q.Endpoints {
		b.sendCall(&warrenv1.Call{Asked: q.Member[:], Statements: q.Statements}, b.unicastTo(endpoint.Addr()))
	}
}

func (b *Beacon) unicastTo(to netip.Addr) func([]byte) {
	return func(datagram []byte) { b.transport.sendTo(to, datagram) }
}

// punchHoles keeps this host's firewall open for its neighbours' queries and forwarded packets,
// while it reaches no controller. A neighbour's own firewall opens when that neighbour sends.
func (b *Beacon) punchHoles(ctx context.Context) error {
	if b.cfg.Neighbours == nil {
		return nil
	}

	for pause := time.Second; retry.Pause(ctx, pause); pause = punchInterval {
		if !b.cfg.Missing() {
			continue
		}

		for _, neighbour := range b.cfg.Neighbours() {
			b.transport.sendTo(neighbour, nil)
			if err := b.cfg.PunchHole(netip.AddrPortFrom(neighbour, ForwardPort)); err != nil {
				b.cfg.Log.Debug("did not open the firewall for a neighbour", "err", err)
			}
		}
	}
	return nil
}

// awaitedMembers holds the calls of Ask that wait for a response.
type awaitedMembers struct {
	mu       sync.Mutex
	memberOf map[chan []*warrenv1.Statement]identity.NodeID
}

func (a *awaitedMembers) add(member identity.NodeID) chan []*warrenv1.Statement {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.memberOf == nil {
		a.memberOf = map[chan []*warrenv1.Statement]identity.NodeID{}
	}

	response := make(chan []*warrenv1.Statement, 1)
	a.memberOf[response] = member
	return response
}

func (a *awaitedMembers) remove(response chan []*warrenv1.Statement) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.memberOf, response)
}

// deliver passes an announcement's statements to those who wait for its sender.
func (a *awaitedMembers) deliver(statements []*warrenv1.Statement) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for response, member := range a.memberOf {
		isAboutMember := func(s *warrenv1.Statement) bool { return mesh.Subject(s) == member }
		if len(response) == 0 && slices.ContainsFunc(statements, isAboutMember) {
			response <- statements
		}
	}
}
