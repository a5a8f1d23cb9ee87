package gossip

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/identity"
)

// This file spreads signed statements among the peers. A statement is a revocation, which has
// priority, or else a "fact", such as a machine's tunnel keys or endpoints. Each member verifies
// what it receives, and passes on the new statements in UDP packets. Lost statements are repaired
// at memberlist's periodic state exchange (push/pull): the peers swap summaries of what they have,
// and send each other the missing statements as batches over TCP streams.

const (
	// In each gossipInterval, gossipFanout peers get up to packetsPerPeer full packets each. Every
	// statement is sent retransmitMult times, or twice or three times as often in pools of ten or a
	// hundred members.
	gossipInterval = 200 * time.Millisecond
	gossipFanout   = 3
	packetsPerPeer = 4
	retransmitMult = 6
	packetCapacity = MaxBroadcast + lengthPrefixSize
	// maxQueued limits the statements that wait to be sent.
	maxQueued = 1024
	// batchSenders goroutines send batches over streams. A peer gets at most maxBatches at a time.
	batchSenders = 3
	maxBatches   = 4
)

// receivedStatement is an unverified statement from a peer.
type receivedStatement struct {
	from      identity.NodeID
	statement *warrenv1.Statement
	hash      [32]byte
}

// outgoingBatch is an encoded list of statements for one peer.
type outgoingBatch struct {
	to   identity.NodeID
	data []byte
}

// Broadcast spreads a statement that this machine has already merged, such as its own new keys or
// endpoints, or a revocation.
func (p *Pool) Broadcast(s *warrenv1.Statement) error {
	if !isGossipType(s) {
		return fmt.Errorf("broadcast: a statement of type %.40q does not travel by gossip", s.GetType())
	}
	if n := proto.Size(s); n > MaxStatement {
		return fmt.Errorf("broadcast: statement of %d bytes is over %d", n, MaxStatement)
	}

	p.mu.Lock()
	p.seen.add(identity.HashOf(s))
	p.mu.Unlock()

	const isOrigin = true
	return p.spreadStatement(s, isOrigin)
}

// queueReceived queues the statements of a message for verification. It does not block: a statement
// that finds its queue full is counted as dropped, and arrives again later.
func (p *Pool) queueReceived(from identity.NodeID, b []byte) {
	list, err := decodeStatements(b)
	if err != nil {
		p.stats.malformed.Add(1)
		return
	}

	for _, s := range list {
		received := receivedStatement{from, s, identity.HashOf(s)}
		p.mu.Lock()
		known := p.seen.has(received.hash)
		p.mu.Unlock()
		if known {
			p.stats.old.Add(1)
			continue
		}

		queue := p.factQueue
		isRevocation := s.GetType() == string(identity.TypeRevocation)
		if !p.peers.allowStatement(from, isRevocation) {
			p.stats.limited.Add(1)
			continue
		}

		if isRevocation {
			queue = p.revocationQueue
		}
		select {
		case queue <- received:
		default:
			p.stats.dropped.Add(1)
		}
	}
}

// allowStatement reports whether a peer's rate limit lets one more of its statements be verified.
// Without the limit, a peer that sends forgeries could keep the queues full and other peers'
// statements out.
func (t *peerTable) allowStatement(id identity.NodeID, isRevocation bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p != nil && isRevocation {
		return p.revocations.Allow()
	}
	return p != nil && p.facts.Allow()
}

// mergeReceived passes queued statements to Config.Merge one by one, revocations first, until ctx
// ends.
func (p *Pool) mergeReceived(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case received := <-p.revocationQueue:
			p.mergeOne(received)
			continue
		default:
		}

		select {
		case <-ctx.Done():
			return nil
		case received := <-p.revocationQueue:
			p.mergeOne(received)
		case received := <-p.factQueue:
			p.mergeOne(received)
		}
	}
}

func (p *Pool) mergeOne(received receivedStatement) {
	p.mu.Lock()
	known := p.seen.has(received.hash)
	p.mu.Unlock()
	if known {
		p.stats.old.Add(1)
		return
	}

	isNew, err := p.cfg.Merge(received.statement)
	if err != nil {
		// The statement may be accepted later, once the member's record has arrived.
		p.stats.refused.Add(1)
		p.cfg.Log.Debug("statement was refused", "node", received.from.Short(), "err", err)
		return
	}

	p.mu.Lock()
	p.seen.add(received.hash)
	p.mu.Unlock()
	if !isNew {
		p.stats.old.Add(1)
		return
	}

	p.stats.merged.Add(1)
	const isOrigin = false
	if err := p.spreadStatement(received.statement, isOrigin); err != nil {
		p.cfg.Log.Warn("statement was not passed on", "err", err)
	}
}

// broadcast is a statement in the retransmit queue. Its name is the statement's subject, such as
// one machine's endpoints. A newer statement on the same subject replaces it.
type broadcast struct {
	name string
	data []byte
}

func (b *broadcast) Invalidates(o memberlist.Broadcast) bool {
	other, ok := o.(*broadcast)
	return ok && other.name == b.name
}
func (b *broadcast) Name() string    { return b.name }
func (b *broadcast) Message() []byte { return b.data }
func (b *broadcast) Finished()       {}

// spreadStatement queues a statement for the peers. isOrigin is set if it starts at this machine.
func (p *Pool) spreadStatement(s *warrenv1.Statement, isOrigin bool) error {
	name, _, err := peekSubject(s)
	if err != nil {
		return err
	}
	data, err := proto.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode statement: %w", err)
	}

	// In a large mesh, packets skip the quiet peers, which rely on the controllers for updates. So
	// revocations also go over streams there, even while no controller is reachable (Stranded).
	state := p.state.Load()
	gossipMayMissPeers := len(state.Quiet) > 0 || state.Stranded
	if s.GetType() == string(identity.TypeRevocation) && gossipMayMissPeers {
		select {
		case p.revocationsToPush <- s:
		default:
			p.stats.dropped.Add(1)
		}
	}

	if len(data) > MaxBroadcast {
		p.stats.oversize.Add(1)
		p.spreadOversize(appendStatements(nil, data), isOrigin)
		return nil
	}

	p.queue.QueueBroadcast(&broadcast{string(name[:]), data})
	p.queue.Prune(maxQueued)
	trySignal(p.wakeGossip)

	// Random gossip tends to miss the leaves, which have few peers, so they get a direct copy.
	p.leaves.add(p.peers.leafPeers(), name, data)
	return nil
}

// spreadOversize sends a message that is too long for a packet over streams. Its origin sends it to
// all online peers. Any other member sends it to a few peers, in case the origin failed, and to the
// less connected peers, which may not be peers of the origin.
func (p *Pool) spreadOversize(message []byte, isOrigin bool) {
	if isOrigin {
		for _, id := range p.peers.pickRandom(noLimit, amongOnline) {
			p.queueBatch(id, message)
		}
		return
	}

	to := append(p.peers.pickRandom(gossipFanout, amongOnline), p.peers.lessConnectedPeers()...)
	slices.SortFunc(to, func(a, b identity.NodeID) int { return slices.Compare(a[:], b[:]) })
	for _, id := range slices.Compact(to) {
		p.queueBatch(id, message)
	}
}

// gossipStatements sends the queued statements to a few peers at a time, until each has been sent
// often enough. It uses separate packets because memberlist puts its own updates first, and those
// take half a minute to drain when a hundred members change their metadata.
func (p *Pool) gossipStatements(ctx context.Context, list *memberlist.Memberlist) error {
	tick := time.NewTicker(gossipInterval)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.wakeGossip:
		}

		for p.queue.NumQueued() > 0 {
			watch := p.peers.watchChanges()
			to := p.peers.pickRandom(gossipFanout, amongOnline)
			if len(to) == 0 {
				select {
				case <-ctx.Done():
					return nil
				case <-watch:
				}
				continue
			}

			for _, id := range to {
				p.sendQueued(list, id)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
			}
		}
	}
}

// sendQueued sends one peer the statements that are due, each once.
func (p *Pool) sendQueued(list *memberlist.Memberlist, to identity.NodeID) {
	p.sendInPackets(list, to, p.queue.GetBroadcasts(lengthPrefixSize, packetsPerPeer*packetCapacity))
}

// sendInPackets packs encoded statements into packets, and sends them to one peer.
func (p *Pool) sendInPackets(list *memberlist.Memberlist, to identity.NodeID, statements [][]byte) {
	at := memberlist.Address{Addr: p.guard.addrPort(to).String(), Name: to.String()}
	var parts [][]byte
	size := 0
	flush := func() {
		if len(parts) == 0 {
			return
		}
		if err := list.SendToAddress(at, appendStatements(nil, parts...)); err != nil {
			p.stats.unsent.Add(1)
		}
		parts = parts[:0]
		size = 0
	}

	for _, data := range statements {
		if size+len(data)+lengthPrefixSize > packetCapacity {
			flush()
		}
		parts = append(parts, data)
		size += len(data) + lengthPrefixSize
	}
	flush()
}

// localSummary summarises the statements that this machine has: the highest counter for each
// subject of a fact, a digest of all revocations, and which revocations are the most recent.
func (p *Pool) localSummary() summary {
	state := p.state.Load()
	s := summary{
		facts: map[subject]uint64{}, recentRevocations: make(map[subject]bool, len(state.recentRevocations)),
		revocationCount: uint32(len(state.Revocations)), revocationDigest: state.revocationDigest,
	}

	for _, f := range p.factCache.entriesFor(p.cfg.Facts()) {
		s.facts[f.subject] = max(s.facts[f.subject], f.counter)
	}
	for key := range state.recentRevocations {
		s.recentRevocations[key] = true
	}
	return s
}

// sendMissing sends a peer the statements that its summary b lacks: first revocations, and then
// facts from newest to oldest.
func (p *Pool) sendMissing(peer identity.NodeID, b []byte) {
	theirs, err := decodeSummary(b)
	if err != nil {
		p.stats.malformed.Add(1)
		return
	}

	state := p.state.Load()
	var lacking []*warrenv1.Statement
	if theirs.revocationDigest != state.revocationDigest {
		for key, r := range state.recentRevocations {
			if !theirs.recentRevocations[key] {
				lacking = append(lacking, r)
			}
		}
	}
	for _, f := range slices.Backward(p.factCache.entriesFor(p.cfg.Facts())) {
		if have, ok := theirs.facts[f.subject]; !ok || have < f.counter {
			lacking = append(lacking, f.statement)
		}
	}

	for _, message := range encodeBatches(lacking) {
		p.queueBatch(peer, message)
	}
}

// encodeBatches packs statements into at most maxBatches messages. The rest wait for the next
// push/pull.
func encodeBatches(list []*warrenv1.Statement) [][]byte {
	var out [][]byte
	var parts [][]byte
	size := 0
	flush := func() {
		if len(parts) > 0 {
			out = append(out, appendStatements(nil, parts...))
		}
		parts = nil
		size = 0
	}

	for _, s := range list {
		data, err := proto.Marshal(s)
		if err != nil || len(data) > MaxStatement || !isGossipType(s) {
			continue
		}
		if size+len(data)+lengthPrefixSize > maxBatch-1 || len(parts) == maxStatements {
			flush()
			if len(out) == maxBatches {
				return out
			}
		}
		parts = append(parts, data)
		size += len(data) + lengthPrefixSize
	}

	flush()
	return out
}

func (p *Pool) queueBatch(to identity.NodeID, message []byte) {
	select {
	case p.batches <- outgoingBatch{to, message}:
	default:
		p.stats.dropped.Add(1)
	}
}

// sendBatches sends queued batches over streams, until ctx ends.
func (p *Pool) sendBatches(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case batch := <-p.batches:
			p.sendBatch(list, batch)
		}
	}
}

func (p *Pool) sendBatch(list *memberlist.Memberlist, batch outgoingBatch) {
	defer p.peers.allowDials(batch.to)() // permits the stream even to a quiet peer
	n := &memberlist.Node{Name: batch.to.String(), Addr: p.guard.overlayIP(batch.to), Port: mesh.GossipPort}
	if err := list.SendReliable(n, batch.data); err != nil {
		p.stats.unsent.Add(1)
		p.cfg.Log.Debug("batch was not sent", "node", batch.to.Short(), "err", err)
	}
}
