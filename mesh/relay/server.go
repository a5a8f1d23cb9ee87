package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"tailscale.com/types/logger"

	"warren/mesh"
)

// ErrPortTaken says that a UDP port belongs to another program.
var ErrPortTaken = errors.New("port is taken")

// Config configures a Server.
type Config struct {
	// Port is the node's listen port; the three above it are used.
	Port uint16
	// Host is the address on which STUN listens; the zero value means all. The packet relay always
	// listens on all addresses, because its library has no other option.
	Host netip.Addr
	// Loopback keeps everything on this machine.
	Loopback bool
	// Self is this machine's public WireGuard key. The machine is a client of its own relay.
	Self [32]byte
	// Disco is this machine's public key for path discovery (NAT traversal).
	Disco [32]byte
	// Addresses returns the addresses at which the packet relay can be reached. It is called for
	// each allocation.
	Addresses func() []netip.Addr
	// Pages serves the HTTP paths that DERP does not use; nil responds with 404.
	Pages http.Handler
	// Log receives the server's messages; nil discards them.
	Log *slog.Logger
}

// Server is the relay that a publicly reachable machine runs for members behind NATs. STUN tells
// them their public addresses. DERP, Tailscale's relay protocol over TLS, carries their messages.
// The packet relay forwards their UDP packets if they find no direct path.
type Server struct {
	cfg     Config
	members atomic.Pointer[memberKeys]
	stun    []*stunServer
	derp    *derpServer
	relay   *packetRelay
}

// New opens the UDP ports. A caller that does not go on to call Run must call Close.
func New(cfg Config) (*Server, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}

	s := &Server{cfg: cfg}
	s.Apply(mesh.Config{}) // no peers yet, so only this machine is admitted
	s.derp = newDERP(s.isMember, cfg.Pages, cfg.Log)

	for _, port := range cfg.STUN() {
		for _, host := range cfg.stunHosts() {
			st, err := listenSTUN(netip.AddrPortFrom(host, port), s.derp.membersAt)
			if err != nil {
				s.Close()
				return nil, err
			}
			s.stun = append(s.stun, st)
		}
	}

	var err error
	if s.relay, err = openPacketRelay(cfg); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// STUN returns the ports that answer STUN.
func (c Config) STUN() []uint16 { return []uint16{c.Port + 1, c.Port + 2} }

// Relay returns the port of the packet relay.
func (c Config) Relay() uint16 { return c.Port + 3 }

func (c Config) stunHosts() []netip.Addr {
	switch {
	case c.Loopback:
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	case c.Host.IsValid():
		return []netip.Addr{c.Host}
	}
	return []netip.Addr{netip.IPv6Unspecified()} // IPv4 too
}

// memberKeys holds the public keys of the members that may use the relay.
type memberKeys struct {
	discoByWireGuard map[[32]byte][32]byte
	discoKeys        map[[32]byte]struct{}
}

// hasDiscoKey reports whether a member has that disco key.
func (m *memberKeys) hasDiscoKey(key [32]byte) bool {
	_, ok := m.discoKeys[key]
	return ok
}

// Apply allows the peers of cfg and this machine to use the relay, and disconnects all other DERP
// clients.
func (s *Server) Apply(cfg mesh.Config) {
	m := &memberKeys{make(map[[32]byte][32]byte, len(cfg.Peers)+1), make(map[[32]byte]struct{}, len(cfg.Peers)+1)}
	add := func(wireGuard, disco [32]byte) {
		m.discoByWireGuard[wireGuard] = disco
		m.discoKeys[disco] = struct{}{}
	}
	add(s.cfg.Self, s.cfg.Disco)
	for _, p := range cfg.Peers {
		add(p.WireGuard, p.Disco)
	}

	s.members.Store(m)
	if s.derp != nil {
		s.derp.disconnectFormerMembers()
	}
}

func (s *Server) isMember(key [32]byte) bool {
	_, ok := s.members.Load().discoByWireGuard[key]
	return ok
}

// Run serves until ctx ends. The listener must return connections whose TLS handshake is done;
// their clients are not yet authenticated.
func (s *Server) Run(ctx context.Context, listener net.Listener) error {
	defer s.Close()

	g, ctx := errgroup.WithContext(ctx)
	for _, st := range s.stun {
		g.Go(func() error { return st.run(ctx) })
	}
	g.Go(func() error { return s.serveDERP(ctx, listener) })
	return g.Wait()
}

func (s *Server) serveDERP(ctx context.Context, listener net.Listener) error {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true) // DERP takes the connection over
	srv := &http.Server{
		Handler: s.derp, Protocols: protocols, MaxHeaderBytes: 4 << 10,
		ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 10 * time.Second,
		ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second,
		ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
	}

	defer context.AfterFunc(ctx, func() { _ = srv.Close() })()
	err := srv.Serve(listener)
	if ctx.Err() == nil {
		return fmt.Errorf("serve derp: %w", err)
	}
	return nil
}

// Close shuts down a server on which Run is not called. It may be called more than once.
func (s *Server) Close() {
	for _, st := range s.stun {
		_ = st.conn.Close()
	}
	if s.derp != nil {
		s.derp.close()
	}
	if s.relay != nil {
		s.relay.close()
	}
}

func libraryLog(log *slog.Logger) logger.Logf {
	return func(format string, args ...any) {
		if ctx := context.Background(); log.Enabled(ctx, slog.LevelDebug) {
			log.DebugContext(ctx, "library spoke", "text", fmt.Sprintf(format, args...))
		}
	}
}
