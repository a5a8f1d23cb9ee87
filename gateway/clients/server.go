package clients

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"warren/gateway"
	"warren/mesh/identity"
)

const (
	// reservationTime is how long the port stays open for a first client that is being added.
	reservationTime = 30 * time.Second
	// listenRetryDelay is the pause between attempts to open a port that is in use.
	listenRetryDelay = 2 * time.Second
)

// Config connects a Server to the rest of its gateway.
type Config struct {
	Key identity.NodeKey
	// Listen opens the socket. Only Run calls it.
	Listen func() (*net.UDPConn, error)
	// Forward receives the clients' IP packets, and is called from many goroutines. It must not
	// keep the slice.
	Forward func(packet []byte)
	// Answer returns the mesh's reply to a client's DNS query, or nil to drop the query. It must
	// not block.
	Answer func(client identity.NodeID, query []byte) []byte
	// Resolvers returns the name servers that get the queries to which Answer replies REFUSED. If
	// Resolvers is nil, no query is passed on.
	Resolvers func() []netip.AddrPort
}

// Server serves the clients of one gateway.
type Server struct {
	cfg     Config
	roster  atomic.Pointer[roster]
	wg      atomic.Pointer[wireGuard] // nil while the port is closed
	lastErr atomic.Pointer[error]
	// changed wakes Run after Apply has replaced the roster.
	changed         chan struct{}
	reserveRequests chan chan<- reservation
}

// roster holds the clients that the server accepts. It is replaced, never changed.
type roster struct {
	// gatewayAddrs are the gateway's own overlay addresses.
	gatewayAddrs []netip.Prefix
	// byKey maps a WireGuard public key to its client.
	byKey     map[[32]byte]*client
	byAddress map[netip.Addr]*client
}

// reservation is Run's answer to a call of Reserve.
type reservation struct {
	port uint16
	err  error
}

// New returns a Server without clients.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, changed: make(chan struct{}, 1), reserveRequests: make(chan chan<- reservation)}
	s.roster.Store(&roster{})
	s.lastErr.Store(new(error))
	return s
}

// Apply sets the clients and the gateway's own overlay addresses. Unchanged clients keep their
// sessions. Apply must not be called concurrently with itself.
func (s *Server) Apply(clients []gateway.Client, gatewayAddrs []netip.Prefix) {
	previous := s.roster.Load()
	isUnchanged := func(c gateway.Client) bool {
		old := previous.byKey[c.WireGuard]
		return old != nil && old.ID == c.ID && slices.Equal(old.Addresses, c.Addresses)
	}
	hasChanged := func(c gateway.Client) bool { return !isUnchanged(c) }
	if len(clients) == len(previous.byKey) && !slices.ContainsFunc(clients, hasChanged) && slices.Equal(gatewayAddrs, previous.gatewayAddrs) {
		return
	}

	next := &roster{gatewayAddrs: gatewayAddrs, byKey: map[[32]byte]*client{}, byAddress: map[netip.Addr]*client{}}
	for _, c := range clients {
		state := previous.byKey[c.WireGuard]
		if hasChanged(c) {
			state = &client{Client: c}
		}
		next.byKey[c.WireGuard] = state
		for _, a := range c.Addresses {
			next.byAddress[a] = state
		}
	}
	s.roster.Store(next)

	if wg := s.wg.Load(); wg != nil {
		_ = wg.syncPeers() // Run tries again, and reports the error
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Run keeps the port open while there are clients, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	defer s.close()
	// reservationEnd is nil unless the port is reserved.
	var reservationEnd, retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-retry:
		case <-reservationEnd:
			reservationEnd = nil
		case answer := <-s.reserveRequests:
			port, err := s.ensureOpen(ctx)
			answer <- reservation{port, err}
			reservationEnd = time.After(reservationTime)
		}

		// With clients the port has to be open, and needs no reservation. Without clients it is
		// closed, unless it is still reserved.
		var err error
		if len(s.roster.Load().byKey) > 0 {
			reservationEnd = nil
			if _, err = s.ensureOpen(ctx); err != nil {
				retry = time.After(listenRetryDelay)
			}
		} else if reservationEnd == nil {
			s.close()
		}
		s.lastErr.Store(&err)
	}
}

// ensureOpen opens the port and starts the WireGuard device, unless they are open already. In both
// cases it brings the device's peers in line with the roster.
func (s *Server) ensureOpen(ctx context.Context) (port uint16, err error) {
	wg := s.wg.Load()
	if wg != nil {
		return wg.bind.port(), wg.syncPeers()
	}

	socket, err := s.cfg.Listen()
	if err != nil {
		return 0, err
	}
	wg = newWireGuard(ctx, s.cfg, socket, s.roster.Load)
	if err := wg.start(s.cfg.Key); err != nil {
		wg.close()
		return 0, err
	}

	s.wg.Store(wg) // before the peers are added, so that no Apply is missed
	return wg.bind.port(), wg.syncPeers()
}

func (s *Server) close() {
	if wg := s.wg.Swap(nil); wg != nil {
		wg.close()
	}
}

// Reserve opens the port for a client that is about to be added. If the port cannot be opened, it
// returns the error of Config.Listen.
func (s *Server) Reserve(ctx context.Context) (port uint16, err error) {
	answer := make(chan reservation, 1)
	select {
	case s.reserveRequests <- answer:
		r := <-answer
		return r.port, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// Err returns the reason why clients are not being served, such as a port that is in use, or nil.
func (s *Server) Err() error { return *s.lastErr.Load() }

// Deliver sends a copy of an IP packet to the client that it is addressed to. It does not block,
// and drops the packet if the queue is full or the client has no session.
func (s *Server) Deliver(packet []byte) {
	if wg := s.wg.Load(); wg != nil {
		wg.link.sendToClient(packet)
	}
}

// Tunnels returns the status of every client, in no particular order.
func (s *Server) Tunnels() []Tunnel {
	var out []Tunnel
	for _, c := range s.roster.Load().byKey {
		out = append(out, c.tunnelStatus())
	}
	return out
}
