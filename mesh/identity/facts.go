package identity

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
)

// Each node publishes two statements (signed messages) that peers need to open a tunnel to it: one
// with its tunnel keys, and one with its endpoints, the addresses on the physical network at which
// it can be reached. It signs both with its node key, the Ed25519 key that is its identity.

// These limit the lists in an endpoint statement.
const (
	MaxEndpoints = 16
	MaxPublic    = 4
	// MaxTLS and MaxSTUN limit a relay's ports.
	MaxTLS  = 4
	MaxSTUN = 2
)

// Keys is the content of a verified key statement: a node's public keys for WireGuard and for disco
// (path discovery). The node has proved that it holds their private halves.
type Keys struct {
	Node      NodeID
	NodeKey   ed25519.PublicKey
	WireGuard [32]byte
	Disco     [32]byte
	Counter   uint64 // a statement with a higher counter replaces this one
}

// Endpoints is the content of an endpoint statement, in which a node publishes its underlay
// addresses.
type Endpoints struct {
	Node      NodeID
	NodeKey   ed25519.PublicKey
	Addresses []netip.AddrPort
	// Public are the "HOST:PORT" addresses at which machines anywhere can reach the node.
	Public []string
	// Relay describes the node's relay service; nil if it is not a relay.
	Relay *RelayService
	// Home is the relay to which the node stays connected, so that peers without a direct path can
	// reach it there. Zero means none.
	Home    NodeID
	Counter uint64 // a statement with a higher counter replaces this one
	Time    time.Time
}

// RelayService lists the ports of a node's relay. They are on the hosts of its public addresses, or
// on 127.0.0.1 if it has none.
type RelayService struct {
	// Certificate is the SHA-256 of its TLS certificate.
	Certificate [32]byte
	// TLS are TCP ports in addition to the ports of the public addresses.
	TLS []uint16
	// STUN are the UDP ports that answer STUN.
	STUN []uint16
	// PacketRelay is the UDP port that relays packets; 0 is none.
	PacketRelay uint16
}

// SignKeys makes the key statement of node in mesh, with the proofs that it
// holds both X25519 keys.
func SignKeys(node NodeKey, mesh MeshID, wireguard, disco *ecdh.PrivateKey, counter uint64, now time.Time) (*warrenv1.Statement, error) {
	m := &warrenv1.Keys{
		Mesh: mesh[:], Node: node.Public(), Wireguard: wireguard.PublicKey().Bytes(), Disco: disco.PublicKey().Bytes(),
		Counter: counter, Time: now.UnixMilli(),
	}

	var err error
	if m.WireguardProof, err = signXEdDSA(wireguard, possessionMessage(m, proofWireGuard)); err != nil {
		return nil, fmt.Errorf("sign with the wireguard key: %w", err)
	}
	if m.DiscoProof, err = signXEdDSA(disco, possessionMessage(m, proofDisco)); err != nil {
		return nil, fmt.Errorf("sign with the disco key: %w", err)
	}

	return Sign(TypeKeys, m, node.Signer())
}

// The two X25519 keys sign under different types, so that the proof for one key is not valid for
// the other.
const (
	proofWireGuard Type = TypeKeys + "/wireguard"
	proofDisco     Type = TypeKeys + "/disco"
)

// possessionMessage returns the bytes that an X25519 key signs to prove that the node has its
// private half. They bind both keys to the mesh, the node and the statement's counter.
func possessionMessage(m *warrenv1.Keys, t Type) []byte {
	b := slices.Concat(m.GetMesh(), m.GetNode(), m.GetWireguard(), m.GetDisco()) // 32 bytes each
	return signingInput(t, binary.BigEndian.AppendUint64(b, m.GetCounter()))
}

// OpenKeys verifies and decodes a key statement for mesh. The node that it describes must be its
// only signer, and both keys must have a valid proof of possession.
func OpenKeys(s *warrenv1.Statement, mesh MeshID) (Keys, error) {
	var m warrenv1.Keys
	signers, err := Open(s, TypeKeys, &m)
	if err != nil {
		return Keys{}, err
	}
	if err := checkSelfSigned(signers, m.GetMesh(), m.GetNode(), mesh); err != nil {
		return Keys{}, err
	}
	if len(m.GetWireguard()) != 32 || len(m.GetDisco()) != 32 {
		return Keys{}, fmt.Errorf("keys of the wrong size: %w", ErrStatement)
	}

	k := Keys{Node: NodeIDOf(m.GetNode()), NodeKey: m.GetNode(), Counter: m.GetCounter()}
	copy(k.WireGuard[:], m.GetWireguard())
	copy(k.Disco[:], m.GetDisco())

	if !verifyXEdDSA(k.WireGuard, possessionMessage(&m, proofWireGuard), m.GetWireguardProof()) ||
		!verifyXEdDSA(k.Disco, possessionMessage(&m, proofDisco), m.GetDiscoProof()) {
		return Keys{}, fmt.Errorf("a key whose private half the node did not prove to hold: %w", ErrStatement)
	}
	return k, nil
}

// SignEndpoints makes the endpoint statement of a node that is not a relay and has no home relay.
func SignEndpoints(node NodeKey, mesh MeshID, addresses []netip.AddrPort, counter uint64, now time.Time, public ...string) (*warrenv1.Statement, error) {
	return Endpoints{Addresses: addresses, Public: public, Counter: counter, Time: now}.Sign(node, mesh)
}

// Sign makes the endpoint statement of node in mesh, taking Node and NodeKey from node. It omits
// the endpoints that OpenEndpoints would refuse, and list entries beyond the limits.
func (e Endpoints) Sign(node NodeKey, mesh MeshID) (*warrenv1.Statement, error) {
	m := &warrenv1.Endpoints{
		Mesh: mesh[:], Node: node.Public(), Counter: e.Counter, Time: e.Time.UnixMilli(),
		Public: e.Public[:min(len(e.Public), MaxPublic)], Rendezvous: e.Relay.toProto(), // the schema's name for a relay
	}
	if !e.Home.IsZero() {
		m.Home = e.Home[:]
	}

	for _, a := range e.Addresses {
		a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
		if len(m.Addresses) < MaxEndpoints && validEndpoint(mesh, a) {
			m.Addresses = append(m.Addresses, a.String())
		}
	}
	return Sign(TypeEndpoints, m, node.Signer())
}

// OpenEndpoints verifies and decodes an endpoint statement for mesh. It refuses overlay addresses,
// because a tunnel cannot run through itself.
func OpenEndpoints(s *warrenv1.Statement, mesh MeshID) (Endpoints, error) {
	var m warrenv1.Endpoints
	signers, err := Open(s, TypeEndpoints, &m)
	if err != nil {
		return Endpoints{}, err
	}
	if err := checkSelfSigned(signers, m.GetMesh(), m.GetNode(), mesh); err != nil {
		return Endpoints{}, err
	}

	if len(m.GetAddresses()) > MaxEndpoints {
		return Endpoints{}, fmt.Errorf("%d endpoints, want at most %d: %w", len(m.GetAddresses()), MaxEndpoints, ErrStatement)
	}
	if len(m.GetPublic()) > MaxPublic {
		return Endpoints{}, fmt.Errorf("%d public addresses, want at most %d: %w", len(m.GetPublic()), MaxPublic, ErrStatement)
	}
	for _, p := range m.GetPublic() {
		if !ValidHostPort(p) {
			return Endpoints{}, fmt.Errorf("public address %.60q: %w", p, ErrStatement)
		}
	}
	if n := len(m.GetHome()); n != 0 && n != len(NodeID{}) {
		return Endpoints{}, fmt.Errorf("home of %d bytes: %w", n, ErrStatement)
	}

	e := Endpoints{
		Node: NodeIDOf(m.GetNode()), NodeKey: m.GetNode(), Public: m.GetPublic(),
		Counter: m.GetCounter(), Time: time.UnixMilli(m.GetTime()),
	}
	copy(e.Home[:], m.GetHome())
	if e.Relay, err = decodeRelayService(m.GetRendezvous()); err != nil {
		return Endpoints{}, err
	}

	for _, text := range m.GetAddresses() {
		a, err := netip.ParseAddrPort(text)
		if err != nil {
			return Endpoints{}, fmt.Errorf("endpoint %.60q: %w", text, ErrStatement)
		}
		a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
		if !validEndpoint(mesh, a) {
			return Endpoints{}, fmt.Errorf("endpoint %s cannot be one: %w", a, ErrStatement)
		}
		e.Addresses = append(e.Addresses, a)
	}
	return e, nil
}

// validEndpoint reports whether other machines could send to the unmapped address a. An IPv6 zone
// is refused because it is meaningful on one machine only, and would hide an overlay address.
func validEndpoint(mesh MeshID, a netip.AddrPort) bool {
	ip := a.Addr()
	if !a.IsValid() || a.Port() == 0 || ip.Zone() != "" {
		return false
	}
	return !mesh.Prefix().Contains(ip) && !ip.IsUnspecified() && !ip.IsMulticast()
}

// checkSelfSigned checks that a statement belongs to the wanted mesh, and that the node that it
// describes is its only signer.
func checkSelfSigned(signers Signers, mesh, node []byte, want MeshID) error {
	if string(mesh) != string(want[:]) {
		return fmt.Errorf("belongs to another mesh: %w", ErrStatement)
	}
	if len(node) != ed25519.PublicKeySize || len(signers) != 1 || !signers.Has(node) {
		return fmt.Errorf("not signed by the node it speaks of: %w", ErrStatement)
	}
	return nil
}
