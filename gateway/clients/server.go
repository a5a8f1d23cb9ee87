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
	// reserveFor is how long the port is held for a first client that is being added.
	reserveFor = 30 * time.Second
	// listenAgain is the pause between attempts at a port that is taken.
	listenAgain = 2 * time.Second
)

// Config joins a Server to its gateway.
type Config struct {
	Key identity.NodeKey
	// Listen opens the socket. Only Run calls it.
	Listen func() (*net.UDPConn, error)
	// Forward takes the clients' IP packets, from many goroutines. It must not keep them.
	Forward func(packet []byte)
	// Answer gives the mesh's reply to a client's DNS query without blocking; nil drops the query.
	Answer func(client identity.NodeID, query []byte) []byte
	// Resolvers get the queries that Answer replies to with REFUSED. Nil is none.
	Resolvers func() []netip.AddrPort
}

// Server serves the clients of one gateway.
type Server struct {
	cfg     Config
	roster  atomic.Pointer[roster]
	wg      atomic.Pointer[wireGuard] // nil while the port is closed
	failure atomic.Pointer[error]
	changed chan struct{}
	reserve chan chan<- reservation
}

// roster holds the clients that the server accepts. It is replaced, never changed.
type roster struct {
	self      []netip.Prefix
	byKey     map[[32]byte]*client
	byAddress map[netip.Addr]*client
}

type reservation struct {
	port uint16
	err  error
}

// New makes a Server without clients.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, changed: make(chan struct{}, 1), reserve: make(chan chan<- reservation)}
	s.roster.Store(&roster{})
	s.failure.Store(new(error))
	return s
}

// Apply sets the clients and the gateway's own overlay addresses. Clients that stay
// keep their sessions. It is for one goroutine at a time.
func (s *Server) Apply(clients []gateway.Client, self []netip.Prefix) {
	before := s.roster.Load()
	same := func(c gateway.Client) bool {
		old := before.byKey[c.WireGuard]
		return old != nil && old.ID == c.ID && slices.Equal(old.Addresses, c.Addresses)
	}
	differs := func(c gateway.Client) bool { return !same(c) }
	if len(clients) == len(before.byKey) && !slices.ContainsFunc(clients, differs) && slices.Equal(self, before.self) {
		return
	}
	next := &roster{self: self, byKey: map[[32]byte]*client{}, byAddress: map[netip.Addr]*client{}}
	for _, c := range clients {
		kept := before.byKey[c.WireGuard]
		if differs(c) {
			kept = &client{Client: c}
		}
		next.byKey[c.WireGuard] = kept
		for _, a := range c.Addresses {
			next.byAddress[a] = kept
		}
	}
	s.roster.Store(next)
	if wg := s.wg.Load(); wg != nil {
		_ = wg.followRoster() // Run tries again, and reports the error
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Run keeps the port open while there are clients, until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	defer s.close()
	var reserved, retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-retry:
		case <-reserved:
			reserved = nil
		case answer := <-s.reserve:
			port, err := s.open(ctx)
			answer <- reservation{port, err}
			reserved = time.After(reserveFor)
		}
		var err error
		if len(s.roster.Load().byKey) > 0 {
			reserved = nil
			if _, err = s.open(ctx); err != nil {
				retry = time.After(listenAgain)
			}
		} else if reserved == nil {
			s.close()
		}
		s.failure.Store(&err)
	}
}

func (s *Server) open(ctx context.Context) (port uint16, err error) {
	wg := s.wg.Load()
	if wg != nil {
		return wg.bind.port(), wg.followRoster()
	}
	socket, err := s.cfg.Listen()
	if err != nil {
		return 0, err
	}
	wg = newWireGuard(ctx, s.cfg, socket, s.roster.Load)
	if err := wg.up(s.cfg.Key); err != nil {
		wg.close()
		return 0, err
	}
	s.wg.Store(wg) // before it has peers, so that Apply misses none
	return wg.bind.port(), wg.followRoster()
}

func (s *Server) close() {
	if wg := s.wg.Swap(nil); wg != nil {
		wg.close()
	}
}

// Reserve opens the port for a client that is about to be added. The error is Listen's.
func (s *Server) Reserve(ctx context.Context) (port uint16, err error) {
	answer := make(chan reservation, 1)
	select {
	case s.reserve <- answer:
		r := <-answer
		return r.port, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// Err is why clients are not served, such as a port that is taken.
func (s *Server) Err() error { return *s.failure.Load() }

// Deliver sends a copy of an IP packet to the client that it is for. It does not
// block, and drops the packet where the queue is full or the client is away.
func (s *Server) Deliver(packet []byte) {
	if wg := s.wg.Load(); wg != nil {
		wg.link.deliver(packet)
	}
}

// Tunnels tells how every client is, in no order.
func (s *Server) Tunnels() []Tunnel {
	var out []Tunnel
	for _, c := range s.roster.Load().byKey {
		out = append(out, c.tunnel())
	}
	return out
}
