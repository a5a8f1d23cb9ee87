package peertls

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/mesh/identity"
)

// Protocols by ALPN name.
const (
	Enrol = "warren-enrol/1" // machines that want to join
	Node  = "warren-node/1"  // members
	Raft  = "warren-raft/1"  // controllers
	// Anyone stands for unauthenticated TLS clients that name none of these protocols: other
	// machines' DERP clients, and browsers.
	Anyone = ""
)

// Limits on the handshakes and connections that callers can hold open.
const (
	HandshakeTimeout = 5 * time.Second
	MaxHandshakes    = 256
	// These apply to one source address. A branch office behind one NAT has many machines, but they
	// do not all connect at once. Authenticated members do not count.
	MaxHandshakesPerSource = 32
	MaxConnsPerSource      = 512
	// HandshakesPerMember is added to an address's handshake limit for each member's connection
	// from it.
	HandshakesPerMember = 4
	// MaxConnsPerMember allows for the few connections needed for calls and, between controllers,
	// for Raft.
	MaxConnsPerMember = 64
)

// Config configures a Listener.
type Config struct {
	Key identity.NodeKey
	// Admit decides whether an authenticated key may use a protocol. It must not block.
	Admit func(id identity.NodeID, key ed25519.PublicKey, protocol string) error
	// Anyone is the certificate for clients of the protocol Anyone. If it is nil, they are refused.
	Anyone *tls.Certificate
	// Browsers, unless nil, replaces that certificate for clients that do not accept Ed25519.
	Browsers *tls.Certificate
	// PassDomain is a lower-case domain, or empty. Connections for its subdomains are delivered on
	// Listener.Passed without a handshake.
	PassDomain string
	Log        *slog.Logger
}

// Listener serves a node's single TLS port. A client proves its node key in the handshake and picks
// a protocol by ALPN, and the Listener hands the connection to that protocol's queue.
type Listener struct {
	cfg    Config
	tls    *tls.Config
	queues map[string]*queue
	passed chan Passed

	sources sourceLimiter

	mu   sync.Mutex
	live map[*Conn]struct{}
}

// NewListener returns a Listener for the protocols. It binds no socket.
func NewListener(cfg Config, protocols ...string) (*Listener, error) {
	conf, err := identity.ServerConfig(cfg.Key, protocols, cfg.Admit)
	if err != nil {
		return nil, err
	}

	l := &Listener{cfg: cfg, tls: conf, queues: map[string]*queue{}, passed: make(chan Passed), live: map[*Conn]struct{}{}}
	if cfg.Anyone != nil {
		conf.GetConfigForClient = anonymousConfigSelector(protocols, cfg.Anyone, cfg.Browsers)
		protocols = append(slices.Clone(protocols), Anyone)
	}
	for _, p := range protocols {
		l.queues[p] = &queue{conns: make(chan *Conn), closed: make(chan struct{})}
	}
	return l, nil
}

// anonymousConfigSelector returns a GetConfigForClient function. A client that names one of
// protocols has to prove a node key. Any other client is not authenticated, and reaches only the
// queue for Anyone.
func anonymousConfigSelector(protocols []string, anyone, browsers *tls.Certificate) func(*tls.ClientHelloInfo) (*tls.Config, error) {
	tls13 := &tls.Config{
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if browsers != nil && !slices.Contains(hello.SignatureSchemes, tls.Ed25519) {
				return browsers, nil
			}
			return anyone, nil
		},
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
	}

	// Windows 10 and Server 2019 have no TLS 1.3, and have to download packages. The node's key is
	// never used with them, only the certificate for browsers, which nothing trusts.
	tls12 := &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return browsers, nil },
		CipherSuites:   []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384},
		MinVersion:     tls.VersionTLS12, SessionTicketsDisabled: true,
	}

	return func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		for _, p := range hello.SupportedProtos {
			if slices.Contains(protocols, p) {
				return nil, nil // nil selects the configuration for members
			}
		}
		if browsers != nil && !slices.Contains(hello.SupportedVersions, tls.VersionTLS13) {
			return tls12, nil
		}
		return tls13, nil
	}
}

// Protocol returns the net.Listener of one protocol.
func (l *Listener) Protocol(name string) net.Listener { return l.queues[name] }

// Run accepts on every socket until ctx ends, then closes all connections.
func (l *Listener) Run(ctx context.Context, sockets ...net.Listener) error {
	g, ctx := errgroup.WithContext(ctx)
	slots := make(chan struct{}, MaxHandshakes)
	for _, s := range sockets {
		g.Go(func() error { return l.acceptLoop(ctx, g, s, slots) })
	}

	g.Go(func() error {
		<-ctx.Done()
		for _, s := range sockets {
			_ = s.Close()
		}
		for _, q := range l.queues {
			_ = q.Close()
		}
		l.closeIf(func(*Conn) bool { return true })
		return nil
	})
	return g.Wait()
}

func (l *Listener) acceptLoop(ctx context.Context, g *errgroup.Group, s net.Listener, slots chan struct{}) error {
	for {
		raw, err := s.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("accept on %s: %w", s.Addr(), err)
			}
			select { // probably out of file descriptors: wait for some to close
			case <-ctx.Done():
				return nil
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}

		// Excess connections are dropped rather than queued, so that a flood cannot keep other
		// callers out.
		from := connSource(raw)
		if !l.sources.beginHandshake(from) {
			_ = raw.Close()
			continue
		}
		select {
		case slots <- struct{}{}:
		default:
			l.sources.endHandshake(from)
			_ = raw.Close()
			continue
		}

		g.Go(func() error {
			defer func() { <-slots }()
			l.handshakeAndQueue(ctx, raw, from)
			return nil
		})
	}
}

// handshakeAndQueue runs the handshake and queues the connection. A failed handshake is the
// client's problem, so it is logged at debug level.
func (l *Listener) handshakeAndQueue(ctx context.Context, raw net.Conn, from netip.Addr) {
	defer l.sources.endHandshake(from)
	hctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()

	if l.cfg.PassDomain != "" {
		raw = l.tryPassThrough(hctx, raw, from)
		if raw == nil { // passed on or closed
			return
		}
	}

	t := tls.Server(raw, l.tls)
	if err := t.HandshakeContext(hctx); err != nil {
		l.cfg.Log.Debug("handshake refused", "from", raw.RemoteAddr(), "err", err)
		_ = raw.Close()
		return
	}

	c, err := newConn(t)
	if err != nil {
		_ = t.Close()
		return
	}
	q := l.queues[c.protocol]
	if q == nil {
		_ = t.Close()
		return
	}

	c.from = from
	c.sources = &l.sources
	c.member = c.protocol != Anyone && c.protocol != Enrol
	if !l.sources.addConn(from, c.member, c.id) {
		_ = raw.Close()
		return
	}

	c.onClose = func() {
		l.mu.Lock()
		delete(l.live, c)
		l.mu.Unlock()
	}
	l.mu.Lock()
	l.live[c] = struct{}{}
	l.mu.Unlock()

	select {
	case q.conns <- c:
	case <-q.closed:
		_ = c.Close()
	case <-ctx.Done():
		_ = c.Close()
	}
}

// Recheck closes every connection whose key Admit no longer lets in.
func (l *Listener) Recheck() {
	l.closeIf(func(c *Conn) bool {
		return c.protocol != Anyone && l.cfg.Admit(c.id, c.key, c.protocol) != nil
	})
}

func (l *Listener) closeIf(shouldClose func(*Conn) bool) {
	l.mu.Lock()
	var closing []*Conn
	for c := range l.live {
		if shouldClose(c) {
			closing = append(closing, c)
		}
	}
	l.mu.Unlock()

	for _, c := range closing {
		_ = c.Close()
	}
}

// queue is a net.Listener fed by handshakes.
type queue struct {
	conns  chan *Conn
	closed chan struct{}
	once   sync.Once
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

func (q *queue) Addr() net.Addr { return &net.TCPAddr{} }

// Conn is a connection whose other end has proven its key, unless its protocol
// is Anyone. It hides the TLS layer, so that net/http serves HTTP/2 on it as on
// a plain connection.
type Conn struct {
	net.Conn
	underlying net.Conn
	id         identity.NodeID
	key        ed25519.PublicKey
	protocol   string
	onClose    func()

	from    netip.Addr
	sources *sourceLimiter // nil at the dialling end

	mu             sync.Mutex // guards the following
	member, closed bool
}

func newConn(t *tls.Conn) (*Conn, error) {
	state := t.ConnectionState()
	if state.NegotiatedProtocol == Anyone {
		return &Conn{Conn: t, underlying: t.NetConn(), protocol: Anyone}, nil
	}

	id, key, err := identity.PeerOf(state)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: t, underlying: t.NetConn(), id: id, key: key, protocol: state.NegotiatedProtocol}, nil
}

// NetConn returns the connection beneath TLS.
func (c *Conn) NetConn() net.Conn { return c.underlying }

// Peer returns the authenticated node at the other end.
func (c *Conn) Peer() (identity.NodeID, ed25519.PublicKey) { return c.id, c.key }

// Proven records that the client of an Anyone connection has proved by other means that it is a
// member. The connection then no longer counts against its address's limit for non-members.
func (c *Conn) Proven() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.member || c.closed || c.sources == nil {
		return
	}

	c.member = true
	const asStranger, asMember = false, true
	c.sources.removeConn(c.from, asStranger, c.id)
	c.sources.addConn(c.from, asMember, c.id)
}

// Close closes once; later calls do nothing.
func (c *Conn) Close() error {
	c.mu.Lock()
	wasClosed := c.closed
	c.closed = true
	if !wasClosed && c.sources != nil {
		c.sources.removeConn(c.from, c.member, c.id)
	}
	c.mu.Unlock()
	if wasClosed {
		return nil
	}

	err := c.Conn.Close()
	if c.onClose != nil {
		c.onClose()
	}
	return err
}
