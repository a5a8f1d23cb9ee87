package relay

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"go4.org/mem"
	"tailscale.com/derp"
	"tailscale.com/derp/derpserver"
	"tailscale.com/types/key"
)

const (
	// maxClients limits all DERP connections, and maxPerKey the connections of one member. A member
	// connects again when its network changes. At the limit its oldest connection is closed, since
	// a connection from a former address looks healthy for minutes.
	maxClients = 16384
	maxPerKey  = 3
	// bytesPerSecond and burst limit the traffic that one client sends.
	bytesPerSecond = 12 << 20
	burst          = 4 << 20
	// maxGreeting limits a client's first message, which normally has about 150 bytes.
	maxGreeting = 1 << 10
)

// derpServer is the HTTP handler for DERP, Tailscale's relay protocol over TLS. It admits only
// members, and tracks which member has each connection, because Tailscale's server does not expose
// that.
type derpServer struct {
	server   *derpserver.Server
	key      key.NodePrivate
	isMember func([32]byte) bool // takes a WireGuard public key
	pages    http.Handler        // serves the paths that are not DERP's
	log      *slog.Logger

	mu      sync.Mutex // guards the following
	clients map[*client]struct{}
	serving sync.WaitGroup
}

// client is a connection that has been sent the server's key. Its key is zero until the client has
// proved its own.
type client struct {
	conn  net.Conn
	key   key.NodePublic
	since time.Time // when it was admitted
}

func newDERP(isMember func([32]byte) bool, pages http.Handler, log *slog.Logger) *derpServer {
	if pages == nil {
		pages = http.NotFoundHandler()
	}

	// Clients encrypt their greetings to this key, which lasts for one run. They learn it inside
	// TLS, whose certificate they know.
	d := &derpServer{key: key.NewNode(), isMember: isMember, pages: pages, log: log, clients: map[*client]struct{}{}}
	d.server = derpserver.New(d.key, libraryLog(log))
	d.server.UpdateRateLimits(derpserver.RateConfig{
		PerClientRateLimitBytesPerSec: bytesPerSecond, PerClientRateBurstBytes: burst,
	})
	return d
}

// ServeHTTP serves DERP's three paths, which must match exactly, and passes all other requests to
// d.pages.
func (d *derpServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.RequestURI {
	case "/derp/latency-check", "/derp/probe":
		derpserver.ProbeHandler(w, r)
	case "/derp":
		d.upgradeToDERP(w, r)
	default:
		d.pages.ServeHTTP(w, r)
	}
}

func (d *derpServer) upgradeToDERP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet || !strings.EqualFold(r.Header.Get("Upgrade"), "derp") {
		http.Error(w, "this is a relay of a warren mesh", http.StatusUpgradeRequired)
		return
	}

	c := &client{}
	if !d.addClient(c) {
		http.Error(w, "too many connections", http.StatusServiceUnavailable)
		return
	}

	conn, brw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		d.removeClient(c)
		return
	}
	d.mu.Lock()
	c.conn = conn
	d.mu.Unlock()

	fmt.Fprint(brw, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: DERP\r\nConnection: Upgrade\r\n\r\n")

	// The handler returns, so that the HTTP server's buffers, request and stack are freed. Thousands
	// of clients may wait here for days.
	alreadyRead, _ := brw.Peek(brw.Reader.Buffered())
	from := io.MultiReader(bytes.NewReader(bytes.Clone(alreadyRead)), conn)
	go d.serveClient(c, from, brw.Writer) // close ends it, and waits for it
}

// serveClient speaks DERP until the client's connection ends.
func (d *derpServer) serveClient(c *client, from io.Reader, to *bufio.Writer) {
	defer d.removeClient(c)
	defer func() { // as the HTTP server does, since a stranger's bytes must not end the node
		if cause := recover(); cause != nil {
			d.log.Error("a relay client's connection panicked", "err", cause)
		}
	}()

	// Put a gate before Tailscale's server, so that it reads nothing until the client's first frame
	// (its greeting) has proved that it is a member.
	gate := &greetingGate{from: from, admit: func(box []byte) error { return d.admitClient(c, box) }}
	const bufferSize = 64 // TLS has a buffer of its own
	d.server.Accept(context.Background(), c.conn, bufio.NewReadWriter(bufio.NewReaderSize(gate, bufferSize), to), c.conn.RemoteAddr().String())
}

func (d *derpServer) addClient(c *client) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.clients == nil || len(d.clients) >= maxClients {
		return false
	}

	d.clients[c] = struct{}{}
	d.serving.Add(1)
	return true
}

func (d *derpServer) removeClient(c *client) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.clients, c)
	d.serving.Done()
}

// admitClient authenticates a client's greeting, and checks that it is a member. The greeting has
// the client's key, and a box that only the holder of that key can have sealed for us.
func (d *derpServer) admitClient(c *client, greeting []byte) error {
	claimed := key.NodePublicFromRaw32(mem.B(greeting[:derp.KeyLen]))
	if _, ok := d.key.OpenFrom(claimed, greeting[derp.KeyLen:]); !ok {
		return errors.New("not sealed by the key it names")
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isMember(claimed.Raw32()) { //nolint:staticcheck // the only accessor for raw bytes
		return fmt.Errorf("%s is no member", claimed.ShortString())
	}

	var sameKey []*client
	for o := range d.clients {
		if o.key == claimed {
			sameKey = append(sameKey, o)
		}
	}
	if len(sameKey) >= maxPerKey {
		oldest := slices.MinFunc(sameKey, func(a, b *client) int { return a.since.Compare(b.since) })
		oldest.key = key.NodePublic{} // so that it is no longer counted
		closeAbruptly(oldest.conn)
	}

	c.key = claimed
	c.since = time.Now()
	// Tell the listener that the connection is now authenticated.
	if p, ok := c.conn.(interface{ Proven() }); ok {
		p.Proven()
	}
	return nil
}

// membersAt counts the members that are connected from an address.
func (d *derpServer) membersAt(a netip.Addr) int {
	d.mu.Lock()
	defer d.mu.Unlock()

	n := 0
	for c := range d.clients {
		if c.key.IsZero() {
			continue
		}
		if from, err := netip.ParseAddrPort(c.conn.RemoteAddr().String()); err == nil && from.Addr().Unmap() == a {
			n++
		}
	}
	return n
}

// disconnectFormerMembers closes the connections of clients that are no longer members.
func (d *derpServer) disconnectFormerMembers() {
	d.closeIf(func(k key.NodePublic) bool {
		return !k.IsZero() && !d.isMember(k.Raw32()) //nolint:staticcheck // the only accessor for raw bytes
	})
}

func (d *derpServer) closeIf(shouldClose func(key.NodePublic) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.clients {
		if c.conn != nil && shouldClose(c.key) {
			closeAbruptly(c.conn)
		}
	}
}

// closeAbruptly closes c without a TLS close_notify, which would block if the client is not
// reading.
func closeAbruptly(c net.Conn) {
	if t, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = t.NetConn()
	}
	_ = c.Close()
}

func (d *derpServer) close() {
	_ = d.server.Close()
	d.closeIf(func(key.NodePublic) bool { return true })
	d.serving.Wait()
}

// greetingGate lets the rest of a client's stream through once its first frame has
// been admitted.
type greetingGate struct {
	from     io.Reader
	admit    func(greeting []byte) error
	admitted bool
	buffered []byte // read, but not passed on yet
}

func (g *greetingGate) Read(p []byte) (int, error) {
	if !g.admitted {
		if err := g.readGreeting(); err != nil {
			return 0, err
		}
	}

	if len(g.buffered) > 0 {
		n := copy(p, g.buffered)
		g.buffered = g.buffered[n:]
		return n, nil
	}
	return g.from.Read(p)
}

func (g *greetingGate) readGreeting() error {
	head := make([]byte, derp.FrameHeaderLen)
	if _, err := io.ReadFull(g.from, head); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[1:])
	if derp.FrameType(head[0]) != derp.FrameClientInfo || n < derp.KeyLen+derp.NonceLen || n > maxGreeting {
		return errors.New("no greeting of a derp client")
	}

	frame := make([]byte, derp.FrameHeaderLen+n)
	copy(frame, head)
	greeting := frame[derp.FrameHeaderLen:]
	if _, err := io.ReadFull(g.from, greeting); err != nil {
		return fmt.Errorf("greeting of %d bytes is cut: %w", n, err)
	}

	if err := g.admit(greeting); err != nil {
		return err
	}
	g.admitted = true
	g.buffered = frame
	return nil
}
