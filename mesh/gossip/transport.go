package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"warren/mesh/identity"
)

const (
	// queueDepth limits the queued packets in each direction.
	queueDepth = 1024
	// maxStreams limits the concurrent incoming streams of all peers together.
	maxStreams = 64
	// streamTimeout is how long a peer may take to send its part of a stream.
	streamTimeout = 10 * time.Second
	// packetTimeout is how long a write may block on the socket. The packet is then lost, as on any
	// network.
	packetTimeout = 100 * time.Millisecond
)

// transport carries memberlist's packets and streams over overlay sockets, to and from configured
// peers only. Peers are addressed by name (their node ID), from which their addresses are derived.
// The guard validates and re-encodes all input before memberlist sees it.
type transport struct {
	guard   *guard
	peers   *peerTable
	stats   *counters
	log     *slog.Logger
	dial    func(ctx context.Context, peer identity.NodeID) (net.Conn, error)
	online  func(identity.NodeID) bool // whether the controllers report a peer as up
	packets net.PacketConn
	streams net.Listener

	in          chan *memberlist.Packet
	accepted    chan net.Conn
	out         chan outgoing
	streamSlots chan struct{}
	// done is closed by Shutdown, which calls closeDone.
	done      <-chan struct{}
	closeDone context.CancelFunc
	// dialContext returns the context for one dial. stopStreams ends these by calling cancelDials.
	dialContext func(time.Duration) (context.Context, context.CancelFunc)
	cancelDials context.CancelFunc

	mu       sync.Mutex            // guards the following
	open     map[net.Conn]struct{} // nil once closed
	lastPing uint32                // sequence number of the latest outgoing ping
	stopped  bool                  // set by stopPackets
}

type outgoing struct {
	to   identity.NodeID
	data []byte
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

func newTransport(c *Config, g *guard, s *counters) *transport {
	untilShut, shut := context.WithCancel(context.Background())
	dialling, cancel := context.WithCancel(untilShut)
	return &transport{
		guard: g, peers: g.peers, stats: s, log: c.Log, dial: c.Dial, online: c.Online,
		packets: c.Packets, streams: c.Streams,
		in:          make(chan *memberlist.Packet, queueDepth),
		accepted:    make(chan net.Conn),
		out:         make(chan outgoing, queueDepth),
		streamSlots: make(chan struct{}, maxStreams),
		done:        untilShut.Done(),
		closeDone:   shut,
		dialContext: func(d time.Duration) (context.Context, context.CancelFunc) {
			return context.WithTimeout(dialling, d)
		},
		cancelDials: cancel,
		open:        map[net.Conn]struct{}{},
	}
}

// run serves the sockets until Shutdown, and returns after every goroutine it
// started has ended. It returns an error if a socket fails before Shutdown.
func (t *transport) run() error {
	var g errgroup.Group
	g.Go(func() error { return t.shutdownOnError(t.readPackets()) })
	g.Go(func() error { return t.shutdownOnError(t.acceptStreams(&g)) })
	g.Go(func() error {
		t.writePackets()
		return nil
	})
	return g.Wait()
}

// shutdownOnError shuts the transport down and returns err, or returns nil if it was shut down
// already.
func (t *transport) shutdownOnError(err error) error {
	select {
	case <-t.done:
		return nil
	default:
		_ = t.Shutdown()
		return err
	}
}

// sourceOf returns the peer and the port of a remote address.
func (t *transport) sourceOf(a net.Addr) (id identity.NodeID, port uint16, ok bool) {
	var at netip.AddrPort
	switch a := a.(type) {
	case *net.UDPAddr:
		at = a.AddrPort()
	case *net.TCPAddr:
		at = a.AddrPort()
	case nil:
		return id, 0, false
	default:
		at, _ = netip.ParseAddrPort(a.String())
	}

	id, ok = t.peers.peerAt(at.Addr().Unmap())
	return id, at.Port(), ok
}

func (t *transport) readPackets() error {
	buf := make([]byte, 2048)
	for {
		n, from, err := t.packets.ReadFrom(buf)
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !t.pauseAfterError() {
				return fmt.Errorf("read packets: %w", err)
			}
			continue
		}
		t.receivePacket(buf[:n], from, time.Now())
	}
}

// pauseAfterError keeps a loop on a failing socket from spinning. It returns false after Shutdown.
func (t *transport) pauseAfterError() (goOn bool) {
	select {
	case <-t.done:
		return false
	case <-time.After(10 * time.Millisecond):
		return true
	}
}

func (t *transport) receivePacket(b []byte, from net.Addr, now time.Time) {
	source, port, ok := t.sourceOf(from)
	// Only root on the peer's machine may open a port below 1024. Checking the source port keeps
	// its other users from impersonating the node.
	if !ok || port != t.guard.port {
		t.stats.strangers.Add(1)
		return
	}

	switch isPeer, ok := t.peers.admitPacket(source, now); {
	case !isPeer:
		t.stats.strangers.Add(1)
		return
	case !ok:
		t.stats.limited.Add(1)
		return
	}

	checked, err := t.guard.checkPacket(source, b)
	if err != nil {
		t.stats.malformed.Add(1)
		t.log.Debug("packet was refused", "node", source.Short(), "err", err)
		return
	}

	t.stats.packets.Add(1)
	const noSeq, isOutgoingPing = 0, false
	if checked != nil && t.checkActive(noSeq, isOutgoingPing) {
		t.injectPacket(checked, source, now)
	}
}

// injectPacket hands a packet to memberlist.
func (t *transport) injectPacket(b []byte, source identity.NodeID, now time.Time) {
	at := net.UDPAddrFromAddrPort(t.guard.addrPort(source))
	select {
	case t.in <- &memberlist.Packet{Buf: b, From: at, Timestamp: now}:
	default:
		t.stats.dropped.Add(1)
	}
}

func (t *transport) acceptStreams(g *errgroup.Group) error {
	for {
		conn, err := t.streams.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !t.pauseAfterError() {
				return fmt.Errorf("accept streams: %w", err)
			}
			continue
		}

		source, _, ok := t.sourceOf(conn.RemoteAddr())
		if !ok || !t.admitStream(source) {
			if !ok {
				t.stats.strangers.Add(1)
			}
			conn.Close()
			continue
		}

		g.Go(func() error {
			defer func() {
				<-t.streamSlots
				t.peers.closeStream(source)
			}()
			t.serveStream(conn, source)
			return nil
		})
	}
}

// admitStream reserves a slot for a stream from source, and reports whether the limits allow it.
func (t *transport) admitStream(source identity.NodeID) bool {
	switch isPeer, ok := t.peers.openStream(source); {
	case !isPeer:
		t.stats.strangers.Add(1)
		return false
	case !ok:
		t.stats.limited.Add(1)
		return false
	}

	select {
	case t.streamSlots <- struct{}{}:
		return true
	default:
		t.peers.closeStream(source)
		t.stats.limited.Add(1)
		return false
	}
}

// serveStream reads and checks a whole request before memberlist sees any of it. It returns when
// memberlist has closed the stream.
func (t *transport) serveStream(conn net.Conn, source identity.NodeID) {
	c, ok := t.trackConn(conn, source)
	if !ok {
		return
	}

	_ = conn.SetDeadline(time.Now().Add(streamTimeout))
	checked, err := t.guard.checkRequest(source, limitStream(conn))
	if err != nil {
		t.recordRefusal(source, err)
		c.Close()
		return
	}

	t.stats.streams.Add(1)
	c.checked = bytes.NewReader(checked)
	select {
	case t.accepted <- c:
		<-c.closed
	case <-t.done:
		c.Close()
	}
}

func (t *transport) recordRefusal(source identity.NodeID, err error) {
	if errors.Is(err, errMalformed) {
		t.stats.malformed.Add(1)
	} else {
		t.stats.countRefusal(err)
	}
	t.log.Debug("stream was refused", "node", source.Short(), "err", err)
}

// trackConn remembers a connection so that Shutdown can close it.
func (t *transport) trackConn(conn net.Conn, source identity.NodeID) (*checkedConn, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		conn.Close()
		return nil, false
	}

	t.open[conn] = struct{}{}
	return &checkedConn{Conn: conn, t: t, source: source, closed: make(chan struct{})}, true
}

// checkedConn is a stream from which memberlist reads the guard's re-encoded copy of the peer's
// bytes.
type checkedConn struct {
	net.Conn
	t         *transport
	source    identity.NodeID
	checked   *bytes.Reader // nil on a stream that we opened, until the response is read
	closeOnce sync.Once
	closed    chan struct{}
}

// Read is called by one goroutine at a time.
func (c *checkedConn) Read(b []byte) (int, error) {
	if c.checked == nil {
		response, err := c.t.guard.checkResponse(c.source, limitStream(c.Conn))
		if err != nil {
			if !errors.Is(err, io.EOF) {
				c.t.recordRefusal(c.source, err)
			}
			return 0, err
		}
		c.checked = bytes.NewReader(response)
	}
	return c.checked.Read(b)
}

// Write closes the connection on failure, because memberlist does not if writing its label fails.
func (c *checkedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		c.Close()
	}
	return n, err
}

// Close may be called more than once.
func (c *checkedConn) Close() error {
	var err error
	c.closeOnce.Do(func() {
		err = c.Conn.Close()
		c.t.mu.Lock()
		delete(c.t.open, c.Conn)
		c.t.mu.Unlock()
		close(c.closed)
	})
	return err
}

func (t *transport) writePackets() {
	for {
		select {
		case <-t.done:
			return
		case o := <-t.out:
			_ = t.packets.SetWriteDeadline(time.Now().Add(packetTimeout))
			to := net.UDPAddrFromAddrPort(t.guard.addrPort(o.to))
			if _, err := t.packets.WriteTo(o.data, to); err != nil {
				t.stats.unsent.Add(1)
			}
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.guard.overlayIP(t.peers.self), int(t.guard.port), nil
}

// WriteTo implements memberlist.Transport. It always fails, because peers are addressed by name.
func (t *transport) WriteTo([]byte, string) (time.Time, error) {
	return time.Time{}, errors.New("a packet needs the name of a peer")
}

// WriteToAddress implements memberlist.NodeAwareTransport. It never blocks.
func (t *transport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	now := time.Now()
	id, err := parseNode(to.Name)
	if err != nil || !t.peers.isPeer(id) {
		// memberlist treats an error of this form as the remote member's failure, and starts to
		// suspect it.
		return now, &net.OpError{Op: "write", Net: "udp", Err: errNotPeer}
	}

	kind, seq := t.guard.peekOutgoing(b)
	isPing := kind == kindPing
	if t.checkActive(seq, isPing) {
		// In a large mesh peers are quiet: their tunnels should stay unused, so a ping is not sent.
		// It is answered here if the peer has sent something recently, or the controllers report it
		// as up. A quiet peer that is idle gets only user messages, which carry signed statements.
		switch quiet, idle := t.peers.isQuiet(id); {
		case quiet && isPing:
			if !idle || t.online(id) {
				t.injectAck(seq)
			}
		case !idle || kind == kindUser:
			t.sendPacket(id, bytes.Clone(b))
		}
		return now, nil
	}

	// The transport has stopped, so do not let memberlist wait for a response.
	if isPing {
		t.injectAck(seq)
	}
	return now, net.ErrClosed
}

// checkActive reports whether the transport still carries packets. If so, it records the sequence
// number of an outgoing ping, for stopPackets to acknowledge.
func (t *transport) checkActive(seq uint32, isPing bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if isPing && !t.stopped {
		t.lastPing = seq
	}
	return !t.stopped
}

// injectAck fakes the response to a ping, which ends memberlist's wait for it.
func (t *transport) injectAck(seq uint32) {
	var p packer
	p.beginMessage(kindAck, 2)
	p.putNumber("SeqNo", uint64(seq))
	p.putText("Payload", nil)
	t.injectPacket(append(t.guard.labelPrefix(), p...), t.peers.self, time.Now())
}

func (t *transport) sendPacket(to identity.NodeID, b []byte) {
	select {
	case t.out <- outgoing{to, b}:
	default:
		t.stats.dropped.Add(1)
	}
}

// sendNack tells a peer that the indirect ping that it requested has failed.
func (t *transport) sendNack(to identity.NodeID, seq uint32) {
	var p packer
	p.beginMessage(kindNack, 1)
	p.putNumber("SeqNo", uint64(seq))
	t.sendPacket(to, append(t.guard.labelPrefix(), p...))
}

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(string, time.Duration) (net.Conn, error) {
	return nil, errors.New("a stream needs the name of a peer")
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(to memberlist.Address, wait time.Duration) (net.Conn, error) {
	id, err := parseNode(to.Name)
	if err != nil || !t.peers.mayDial(id) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errNotPeer}
	}

	ctx, cancel := t.dialContext(wait)
	defer cancel()
	conn, err := t.dial(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", id.Short(), err)
	}

	// memberlist sets a deadline only after it has written the label.
	_ = conn.SetDeadline(time.Now().Add(wait))
	c, ok := t.trackConn(conn, id)
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.in }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.accepted }

// stopPackets stops sending and receiving. It acknowledges the pings that memberlist still waits
// for, so that its goroutines end at once instead of timing out. It returns when memberlist has
// read the acknowledgements.
func (t *transport) stopPackets() {
	const recentPings, maxPolls = 64, 100
	t.mu.Lock()
	t.stopped = true
	last := t.lastPing
	t.mu.Unlock()

	for i := range uint32(recentPings) {
		t.injectAck(last - i)
	}

	// Wait until memberlist's input queue has been empty at two polls in a row.
	emptyPolls := 0
	for range maxPolls {
		<-time.After(time.Millisecond)
		emptyPolls++
		if len(t.in) > 0 {
			emptyPolls = 0
		}
		if emptyPolls == 2 {
			return
		}
	}
}

// stopStreams closes all streams and refuses new ones. Packets are still sent and received.
func (t *transport) stopStreams() {
	t.cancelDials()
	t.mu.Lock()
	open := t.open
	t.open = nil
	t.mu.Unlock()

	for c := range open {
		c.Close()
	}
}

// Shutdown implements memberlist.Transport. It may be called more than once.
func (t *transport) Shutdown() error {
	t.stopStreams()
	t.closeDone()
	t.packets.Close()
	t.streams.Close()
	return nil
}
