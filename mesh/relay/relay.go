package relay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"tailscale.com/net/udprelay"
	"tailscale.com/net/udprelay/endpoint"
	"tailscale.com/types/key"
	"tailscale.com/types/views"
	"tailscale.com/util/usermetric"

	"warren/internal/throttle"
	"warren/mesh/internal/loopback"
)

const (
	// maxPairs limits the pairs of members that the relay serves at a time, and maxPairsPerMember
	// the pairs that one member has requested. One member may gossip with a hundred peers through
	// this relay, and sixteen such members fill it.
	maxPairs          = 2048
	maxPairsPerMember = 128
	// requestRate, per second, and requestBurst limit one member's requests for pairs. A technician
	// may connect to many machines at once.
	requestRate  = 2
	requestBurst = 64
	// maxRequesters limits the members whose request rate is tracked.
	maxRequesters = 8192
)

var (
	// errBusy is returned when a request exceeds a limit.
	errBusy = errors.New("the packet relay is busy")
	// errInvalidPair is returned unless the pair consists of the requesting member and another
	// member.
	errInvalidPair = errors.New("a way is for a member that asks, and another member")
)

// packetRelay forwards UDP packets between two members that cannot reach each other directly. One
// of them first requests an endpoint for the pair; see Allocate. Tailscale's udprelay library does
// the forwarding, and this type adds the limits.
type packetRelay struct {
	cfg    Config
	server *udprelay.Server
	// liveVNIs returns the virtual network identifiers of the pairs that the library still serves.
	// The library expires a pair whose members do not connect.
	liveVNIs func() map[uint32]bool

	requests throttle.Limiter[[32]byte] // by WireGuard key

	mu    sync.Mutex // guards pairs
	pairs map[key.SortedPairOfDiscoPublic]allocation
}

// allocation is a pair that the library serves, with the WireGuard key of the member that requested
// it.
type allocation struct {
	vni       uint32
	requester [32]byte
}

func openPacketRelay(cfg Config) (*packetRelay, error) {
	port := cfg.Relay()

	// Check first that the port is free, because the library would share it with any other socket
	// that allows that.
	for _, network := range []string{"udp4", "udp6"} {
		c, err := net.ListenUDP(network, &net.UDPAddr{Port: int(port)})
		if errors.Is(err, syscall.EADDRINUSE) {
			return nil, fmt.Errorf("listen on udp port %d: %w", port, ErrPortTaken)
		}
		if err == nil {
			_ = c.Close()
		}
	}

	// Our addresses are known. The library would otherwise discover them by querying all relays
	// every half minute.
	const onlyStaticAddresses = true
	server, err := udprelay.NewServer(libraryLog(cfg.Log), port, onlyStaticAddresses, new(usermetric.Registry), nil)
	if err != nil {
		return nil, fmt.Errorf("open packet relay: %w", err)
	}

	r := &packetRelay{
		cfg: cfg, server: server, pairs: map[key.SortedPairOfDiscoPublic]allocation{},
		requests: throttle.Limiter[[32]byte]{Interval: time.Second / requestRate, Burst: requestBurst, MaxKeys: maxRequesters},
	}
	r.liveVNIs = r.sessionVNIs
	if cfg.Loopback {
		// The library listens on all addresses, so confine its sockets to this machine afterwards.
		if err := loopback.Pin(port); err != nil {
			r.close()
			return nil, err
		}
	}
	return r, nil
}

func (r *packetRelay) close() { _ = r.server.Close() }

// Allocate reserves an endpoint on the packet relay for two members, identified by their disco
// (path discovery) keys. from is the WireGuard key of the requester, which must be one of the two.
func (s *Server) Allocate(from [32]byte, a, b key.DiscoPublic) (endpoint.ServerEndpoint, error) {
	members := s.members.Load()
	requester, other := a.Raw32(), b.Raw32() //nolint:staticcheck // the only accessor for raw bytes
	if members.discoByWireGuard[from] != requester {
		requester, other = other, requester
	}

	requesterDisco, ok := members.discoByWireGuard[from]
	requesterInPair := ok && requesterDisco == requester
	if !requesterInPair || requester == other || !members.hasDiscoKey(other) {
		return endpoint.ServerEndpoint{}, errInvalidPair
	}
	return s.relay.allocatePair(from, a, b)
}

func (r *packetRelay) allocatePair(from [32]byte, a, b key.DiscoPublic) (endpoint.ServerEndpoint, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	pair := key.NewSortedPairOfDiscoPublic(a, b)
	if !r.requests.Allow(from) || !r.hasCapacity(from, pair) {
		return endpoint.ServerEndpoint{}, errBusy
	}

	var addrs []netip.AddrPort
	for _, addr := range r.advertisedAddresses() {
		addrs = append(addrs, netip.AddrPortFrom(addr, r.cfg.Relay()))
	}
	r.server.SetStaticAddrPorts(views.SliceOf(addrs))

	allocated, err := r.server.AllocateEndpoint(a, b)
	if _, exists := r.pairs[pair]; err == nil && !exists {
		r.pairs[pair] = allocation{allocated.VNI, from}
	}
	return allocated, err
}

// hasCapacity forgets the pairs that the library has expired, and reports whether pair already
// exists or fits within the limits.
func (r *packetRelay) hasCapacity(from [32]byte, pair key.SortedPairOfDiscoPublic) bool {
	live := r.liveVNIs()
	requesterPairs := 0
	for p, a := range r.pairs {
		switch {
		case !live[a.vni]:
			delete(r.pairs, p)
		case a.requester == from:
			requesterPairs++
		}
	}

	_, exists := r.pairs[pair]
	return exists || (requesterPairs < maxPairsPerMember && len(r.pairs) < maxPairs)
}

func (r *packetRelay) sessionVNIs() map[uint32]bool {
	live := make(map[uint32]bool, len(r.pairs))
	for _, session := range r.server.GetSessions() {
		live[session.VNI] = true
	}
	return live
}

func (r *packetRelay) advertisedAddresses() []netip.Addr {
	if r.cfg.Loopback || r.cfg.Addresses == nil {
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	}
	return r.cfg.Addresses()
}
