package gossip

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"warren/mesh/identity"
)

// The memberlist gossip library trusts its input, so the guard reads each TCP stream first and
// gives memberlist a validated, re-encoded copy. A stream carries a ping, a push/pull (both sides
// list all members that they know), or a user message with a batch of warren's signed statements.
// Throughout, source is the peer at the other end.

// These are the limits of a gossip stream, which is a TCP connection with one memberlist exchange.
const (
	// MaxStream is how much one side may send, in bytes.
	MaxStream = 1 << 20
	// MaxMembers is how many members one side may list.
	MaxMembers = 2048
	// maxSummary and maxBatch limit warren's own payloads in a stream, in bytes.
	maxSummary = 128 << 10
	maxBatch   = 64 << 10
)

// limitStream returns a reader of at most MaxStream bytes of r.
func limitStream(r io.Reader) *bufio.Reader {
	return bufio.NewReader(io.LimitReader(r, MaxStream))
}

// checkRequest reads and validates the whole request on a stream that a peer has opened, and
// returns the copy for memberlist.
func (g *guard) checkRequest(source identity.NodeID, r *bufio.Reader) ([]byte, error) {
	// A request starts with a type byte, a length byte and the label that identifies the mesh,
	// followed by the type of the message.
	head := make([]byte, 2+len(g.label)+1)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, err
	}
	rest, err := g.stripLabel(head)
	if err != nil {
		return nil, err
	}

	var body []byte
	switch kind := rest[0]; kind {
	case kindPing:
		body, err = g.checkStreamPing(source, r)
	case kindPushPull:
		body, err = g.checkPushPull(source, r)
	case kindUser:
		body, err = g.checkUserMessage(source, r)
	default:
		err = fmt.Errorf("stream of type %d: %w", kind, errMalformed)
	}
	if err != nil {
		return nil, err
	}
	return append(g.labelPrefix(), body...), nil
}

// checkResponse reads and validates a peer's response on a stream that we opened, and returns the
// copy for memberlist. A response has no label.
func (g *guard) checkResponse(source identity.NodeID, r *bufio.Reader) ([]byte, error) {
	kind, err := r.ReadByte()
	if err != nil {
		return nil, err
	}

	var p packer
	switch kind {
	case kindPushPull:
		return g.checkPushPull(source, r)
	case kindAck:
		m, err := readMessage(r)
		if err != nil {
			return nil, err
		}
		p.beginMessage(kindAck, 2)
		p.putNumber("SeqNo", uint64(m.seq))
		p.putText("Payload", nil)
	case kindError:
		m, err := readMessage(r)
		if err != nil {
			return nil, err
		}
		p.beginMessage(kindError, 1)
		p.putText("Error", fmt.Appendf(nil, "%.100q", m.failure))
	default:
		return nil, fmt.Errorf("answer of type %d: %w", kind, errMalformed)
	}
	return p, nil
}

func (g *guard) checkStreamPing(source identity.NodeID, r *bufio.Reader) ([]byte, error) {
	m, err := readMessage(r)
	if err != nil {
		return nil, err
	}
	return g.checkPing(source, m)
}

// checkUserMessage reads a batch of statements. It prefixes the batch with the sender's ID, because
// memberlist hands it to our callback without saying who sent it.
func (g *guard) checkUserMessage(source identity.NodeID, r *bufio.Reader) ([]byte, error) {
	m, err := readMessage(r)
	if err != nil {
		return nil, err
	}
	if m.userLen > maxBatch {
		return nil, fmt.Errorf("batch of %d bytes: %w", m.userLen, errMalformed)
	}

	batch := make([]byte, m.userLen)
	if _, err := io.ReadFull(r, batch); err != nil {
		return nil, err
	}

	var p packer
	p.beginMessage(kindUser, 1)
	p.putNumber("UserMsgLen", uint64(len(source)+len(batch)))
	return append(append(p, source[:]...), batch...), nil
}

// checkPushPull reads a peer's member list and its summary of statements. Entries that fail
// validation are left out. The whole list is refused if the peer does not list itself.
func (g *guard) checkPushPull(source identity.NodeID, r *bufio.Reader) ([]byte, error) {
	head, err := readMessage(r)
	if err != nil {
		return nil, err
	}
	if head.nodes > MaxMembers || head.userState > maxSummary {
		return nil, fmt.Errorf("%d members and %d bytes: %w", head.nodes, head.userState, errMalformed)
	}

	var kept packer
	listed := 0
	listsItself := false
	for range head.nodes {
		m, err := readMessage(r)
		if err != nil {
			return nil, err
		}
		id, err := parseNode(m.node)
		if err != nil {
			return nil, err
		}

		listsItself = listsItself || id == source
		if err := g.checkListEntry(source, id, m); err != nil {
			g.stats.countRefusal(err)
			continue
		}
		// One peer's word that another member has left counts only as a suspicion. memberlist
		// itself treats stateDead in a list that way.
		if m.state == stateLeft && !g.peers.confirmDeath(source, id, m.incarnation) {
			m.state = stateSuspect
		}
		g.packListEntry(&kept, id, m)
		listed++
	}

	if !listsItself {
		return nil, fmt.Errorf("the list of %s lacks itself: %w", source.Short(), errForged)
	}

	summary := make([]byte, head.userState)
	if _, err := io.ReadFull(r, summary); err != nil {
		return nil, err
	}

	// The summary gets the sender's ID as a prefix, as a batch does.
	var p packer
	p.beginMessage(kindPushPull, 3)
	p.putNumber("Nodes", uint64(listed)) // at most MaxMembers
	p.putNumber("UserStateLen", uint64(len(source)+len(summary)))
	p.putFlag("Join", head.join)
	return bytes.Join([][]byte{p, kept, source[:], summary}, nil), nil
}

// checkListEntry validates the state that the member list of source claims for member id.
func (g *guard) checkListEntry(source, id identity.NodeID, m message) error {
	if !supportsVersions(m.versions) {
		return fmt.Errorf("protocol versions %v: %w", m.versions, errForged)
	}

	switch m.state {
	case stateAlive:
		return g.peers.acceptAlive(source, id, m.meta, m.incarnation)
	case stateSuspect, stateDead, stateLeft:
		return g.peers.acceptAccusation(id, source, m.incarnation, m.meta)
	}
	return fmt.Errorf("state %d: %w", m.state, errForged)
}

func (g *guard) packListEntry(p *packer, id identity.NodeID, m message) {
	p.beginMap(7)
	p.putText("Name", []byte(m.node))
	p.putText("Addr", g.overlayIP(id))
	p.putNumber("Port", uint64(g.port))
	p.putText("Meta", m.meta)
	p.putNumber("Incarnation", uint64(m.incarnation))
	p.putNumber("State", uint64(m.state))
	p.putText("Vsn", m.versions)
}
