package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"

	"warren/mesh/identity"
)

// maxPacket is the size of the longest accepted packet. memberlist fills 1,200 bytes and adds a
// checksum.
const maxPacket = 1400

// protocolVersion is the only version of memberlist's protocol in use, and delegateVersion the only
// version of our payloads. A member that claimed other versions would stop all members from
// exchanging state (memberlist v0.7.0, state.go, verifyProtocol).
const (
	protocolVersion = 2
	delegateVersion = 1
)

// These are memberlist's states of a member.
const (
	stateAlive   = 0
	stateSuspect = 1
	stateDead    = 2
	stateLeft    = 3
)

// guard decodes, checks and re-encodes every incoming message before memberlist sees it, because
// memberlist trusts all input. A message that passes is well formed, concerns only members, and
// carries only metadata that its member has signed.
//
// Throughout, source is the peer that really sent the bytes, as its overlay address proves.
// Addresses inside a message are never trusted, but derived again from node IDs.
type guard struct {
	peers *peerTable
	mesh  identity.MeshID
	label string // identifies the mesh at the start of each packet and stream
	port  uint16
	stats *counters
	// nack tells a peer that we cannot make the indirect ping that it requested.
	nack func(to identity.NodeID, seq uint32)
}

// checkPacket checks a packet from source, and returns a packet with its acceptable messages for
// memberlist. It returns nil if there are none.
func (g *guard) checkPacket(source identity.NodeID, b []byte) ([]byte, error) {
	if len(b) > maxPacket {
		return nil, fmt.Errorf("packet of %d bytes: %w", len(b), errMalformed)
	}

	b, err := g.stripLabel(b)
	if err != nil {
		return nil, err
	}

	// The optional checksum is a type byte and a CRC-32 of the rest.
	if len(b) > 5 && b[0] == kindCRC {
		if crc32.ChecksumIEEE(b[5:]) != binary.BigEndian.Uint32(b[1:5]) {
			return nil, fmt.Errorf("checksum: %w", errMalformed)
		}
		b = b[5:]
	}

	parts, err := splitCompound(b)
	if err != nil {
		return nil, err
	}

	// A malformed message rejects the whole packet; any other refusal drops only that message.
	kept := make([][]byte, 0, len(parts))
	for _, part := range parts {
		out, err := g.checkMessage(source, part)
		switch {
		case errors.Is(err, errMalformed):
			return nil, err
		case err != nil:
			g.stats.countRefusal(err)
		case out != nil:
			kept = append(kept, out)
		}
	}
	return g.joinParts(kept), nil
}

func (g *guard) labelPrefix() []byte {
	return append([]byte{kindLabel, byte(len(g.label))}, g.label...)
}

func (g *guard) stripLabel(b []byte) ([]byte, error) {
	n := 2 + len(g.label)
	hasLabel := len(b) > n && b[0] == kindLabel
	if !hasLabel || int(b[1]) != len(g.label) || string(b[2:n]) != g.label {
		return nil, fmt.Errorf("label of another pool: %w", errMalformed)
	}
	return b[n:], nil
}

// splitCompound returns the parts of a compound message, or b alone if it is not compound. Compound
// messages do not nest.
func splitCompound(b []byte) ([][]byte, error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("empty: %w", errMalformed)
	}
	if b[0] != kindCompound {
		return [][]byte{b}, nil
	}
	if len(b) < 2 {
		return nil, fmt.Errorf("compound without a length: %w", errMalformed)
	}

	n := int(b[1])
	rest := b[2:]
	if len(rest) < 2*n {
		return nil, fmt.Errorf("compound of %d parts in %d bytes: %w", n, len(b), errMalformed)
	}

	sizes := rest[:2*n]
	rest = rest[2*n:]
	parts := make([][]byte, 0, n)
	for i := range n {
		size := int(binary.BigEndian.Uint16(sizes[2*i:]))
		if size == 0 || size > len(rest) {
			return nil, fmt.Errorf("part of %d bytes: %w", size, errMalformed)
		}
		parts = append(parts, rest[:size])
		rest = rest[size:]
	}
	return parts, nil
}

// joinParts builds the packet that memberlist sees.
func (g *guard) joinParts(parts [][]byte) []byte {
	if len(parts) == 0 {
		return nil
	}
	out := g.labelPrefix()
	if len(parts) == 1 {
		return append(out, parts[0]...)
	}

	out = append(out, kindCompound, byte(len(parts)))
	for _, p := range parts {
		out = binary.BigEndian.AppendUint16(out, uint16(len(p)))
	}
	return append(out, bytes.Join(parts, nil)...)
}

// checkMessage checks and re-encodes one message of a packet. It returns neither bytes nor an error
// for a valid message that memberlist must not see.
func (g *guard) checkMessage(source identity.NodeID, b []byte) ([]byte, error) {
	kind := b[0]
	if kind == kindUser {
		// memberlist passes this message to our delegate without its sender, so prefix the sender's
		// ID.
		return append(append([]byte{kindUser}, source[:]...), b[1:]...), nil
	}

	r := bytes.NewReader(b[1:])
	m, err := readMessage(r)
	if err != nil {
		return nil, errors.Join(errMalformed, err)
	}
	if r.Len() > 0 {
		return nil, fmt.Errorf("%d bytes too many: %w", r.Len(), errMalformed)
	}

	var p packer
	switch kind {
	case kindPing:
		return g.checkPing(source, m)
	case kindIndirectPing:
		return g.checkIndirectPing(source, m)
	case kindAck:
		p.beginMessage(kindAck, 2)
		p.putNumber("SeqNo", uint64(m.seq))
		p.putText("Payload", nil)
	case kindNack:
		p.beginMessage(kindNack, 1)
		p.putNumber("SeqNo", uint64(m.seq))
	case kindAlive:
		return g.checkAlive(source, m)
	case kindSuspect, kindDead:
		return g.checkAccusation(source, kind, m)
	default:
		return nil, fmt.Errorf("message of type %d: %w", kind, errMalformed)
	}
	return p, nil
}

// checkPing accepts a ping only if it is addressed to this machine and names its real sender,
// because the response goes to the node named in it.
func (g *guard) checkPing(source identity.NodeID, m message) ([]byte, error) {
	if m.node != g.peers.self.String() || m.sourceNode != source.String() {
		return nil, errForged
	}

	var p packer
	p.beginMessage(kindPing, 5)
	p.putNumber("SeqNo", uint64(m.seq))
	p.putText("Node", []byte(m.node))
	p.putText("SourceAddr", g.overlayIP(source))
	p.putNumber("SourcePort", uint64(g.port))
	p.putText("SourceNode", []byte(m.sourceNode))
	return p, nil
}

// checkIndirectPing checks a request to ping a third member on behalf of source.
func (g *guard) checkIndirectPing(source identity.NodeID, m message) ([]byte, error) {
	if m.sourceNode != source.String() {
		return nil, errForged
	}
	target, err := parseNode(m.node)
	if err != nil || target == g.peers.self || target == source {
		return nil, errForged
	}

	if quiet, _ := g.peers.isQuiet(target); quiet || !g.peers.isPeer(target) {
		// The target is not our peer, or is quiet: the controllers report its presence, so we never
		// ping it. Decline with a nack, or the requester would consider itself unhealthy.
		if m.nack {
			g.nack(source, m.seq)
		}
		return nil, nil
	}

	var p packer
	p.beginMessage(kindIndirectPing, 8)
	p.putNumber("SeqNo", uint64(m.seq))
	p.putText("Target", g.overlayIP(target))
	p.putNumber("Port", uint64(g.port))
	p.putText("Node", []byte(m.node))
	p.putFlag("Nack", m.nack)
	p.putText("SourceAddr", g.overlayIP(source))
	p.putNumber("SourcePort", uint64(g.port))
	p.putText("SourceNode", []byte(m.sourceNode))
	return p, nil
}

// checkAlive checks a claim that a member is alive, and stores the signed metadata in it.
func (g *guard) checkAlive(source identity.NodeID, m message) ([]byte, error) {
	id, err := parseNode(m.node)
	if err != nil {
		return nil, err
	}
	if !supportsVersions(m.versions) {
		return nil, fmt.Errorf("protocol versions %v: %w", m.versions, errForged)
	}

	if err := g.peers.acceptAlive(source, id, m.meta, m.incarnation); err != nil {
		return nil, err
	}
	return g.packAlive(id, m.incarnation, m.meta, m.versions), nil
}

func (g *guard) packAlive(id identity.NodeID, incarnation uint32, meta, versions []byte) []byte {
	var p packer
	p.beginMessage(kindAlive, 6)
	p.putNumber("Incarnation", uint64(incarnation))
	p.putText("Node", []byte(id.String()))
	p.putText("Addr", g.overlayIP(id))
	p.putNumber("Port", uint64(g.port))
	p.putText("Meta", meta)
	p.putText("Vsn", versions)
	return p
}

// checkAccusation checks a claim that a member is suspect or dead. A claim of death is downgraded
// to a suspicion, unless the member itself or a second peer makes it.
func (g *guard) checkAccusation(source identity.NodeID, kind byte, m message) ([]byte, error) {
	id, err := parseNode(m.node)
	if err != nil {
		return nil, err
	}
	accuser, err := parseNode(m.from)
	if err != nil {
		return nil, err
	}

	var noMetadata []byte // an accusation in a packet carries none
	if err := g.peers.acceptAccusation(id, accuser, m.incarnation, noMetadata); err != nil {
		return nil, err
	}
	if kind == kindDead && !g.peers.confirmDeath(source, id, m.incarnation) {
		kind = kindSuspect
	}
	return packAccusation(kind, m.incarnation, id, accuser), nil
}

func packAccusation(kind byte, incarnation uint32, id, accuser identity.NodeID) []byte {
	var p packer
	p.beginMessage(kind, 3)
	p.putNumber("Incarnation", uint64(incarnation))
	p.putText("Node", []byte(id.String()))
	p.putText("From", []byte(accuser.String()))
	return p
}

// peekOutgoing returns the kind of the first message in one of our own packets, and its sequence
// number if it is a ping. An unreadable packet yields kindCompound, which no single message has.
func (g *guard) peekOutgoing(b []byte) (kind byte, seq uint32) {
	b, err := g.stripLabel(b)
	if err != nil {
		return kindCompound, 0
	}
	if len(b) > 5 && b[0] == kindCRC {
		b = b[5:]
	}

	parts, err := splitCompound(b)
	if err != nil {
		return kindCompound, 0
	}

	if kind = parts[0][0]; kind == kindPing {
		m, _ := readMessage(bytes.NewReader(parts[0][1:])) // memberlist has encoded it, so it is well formed
		seq = m.seq
	}
	return kind, seq
}

func (g *guard) overlayIP(id identity.NodeID) []byte { return g.mesh.Address(id).AsSlice() }

func (g *guard) addrPort(id identity.NodeID) netip.AddrPort {
	return netip.AddrPortFrom(g.mesh.Address(id), g.port)
}

// parseNode parses a member's name, which must be a node ID in canonical form.
func parseNode(s string) (identity.NodeID, error) {
	id, err := identity.ParseNodeID(s)
	if err != nil || id.String() != s || id.IsZero() {
		return identity.NodeID{}, fmt.Errorf("name %.40q: %w", s, errMalformed)
	}
	return id, nil
}

// supportsVersions reports whether a member's version list is compatible with ours. The list has
// the minimum, maximum and current version of the protocol, and then the same for the delegate.
func supportsVersions(v []byte) bool {
	if len(v) != 6 || v[0] < 1 {
		return false
	}

	protocolOK := v[0] <= protocolVersion && v[1] >= protocolVersion && v[2] == protocolVersion
	delegateOK := v[3] <= delegateVersion && v[4] >= delegateVersion && v[5] == delegateVersion
	return protocolOK && delegateOK
}
