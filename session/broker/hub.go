package broker

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"

	"warren/internal/retry"
)

const (
	// shutdownGrace is how long Run gives the last sessions to close gracefully.
	shutdownGrace = time.Second
	// defaultSilence is the default of HubConfig.Silence.
	defaultSilence = 15 * time.Second
	// A failed read is retried, because some systems report a packet that another machine rejected
	// as a failure of the socket.
	readRetryDelay  = 10 * time.Millisecond
	maxReadFailures = 500
)

// ErrHubClosed is returned when a session is opened on a Hub that has stopped.
var ErrHubClosed = errors.New("session socket is closed")

// HubConfig says which socket all sessions of a node share.
type HubConfig struct {
	// Socket is bound to the node's overlay address, kernel or netstack; its
	// LocalAddr is a *net.UDPAddr with a definite address. The Hub owns it from
	// Run on and closes it.
	Socket net.PacketConn
	// AllowCandidate says which addresses sessions may talk to: the overlay's
	// only. Packets from others are dropped. It must not block.
	AllowCandidate func(netip.Addr) bool
	// Silence is how long a peer may send nothing before it counts as lost. 0 means 15 seconds,
	// which is longer than a change of network takes.
	Silence time.Duration
	// AckPause is how long SCTP's writer is paused after a short packet while long messages arrive.
	// SCTP then acknowledges everything that arrived meanwhile at once, instead of every second
	// packet. The pause holds one of pion's locks, which stops virtual time in tests.
	AckPause time.Duration
	// Log receives network errors; nil discards them.
	Log *slog.Logger
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Hub owns the one UDP socket that all WebRTC sessions of a node use, whether the node is the
// technician's or the device. Each session's share of the socket is a path.
//
// Each packet begins with a 4-byte tag that the receiver chose for the session
// and announced in its Transport. Telling sessions apart by the other side's
// address, as WebRTC's usual mux does, fails here: two sessions between the
// same two nodes have the same two addresses. Four bytes are what is left of
// an overlay packet of 1280 bytes after IPv6, UDP, DTLS and SCTP.
type Hub struct {
	cfg     HubConfig
	address netip.AddrPort
	certs   certificateCache
	packets sync.Pool // of *[]byte, tag and packet
	// dialSlots limits how many sessions this node opens at a time. Each needs one of the maxNonces
	// nonces that a device keeps. If those ran out, the device would reject the requests, and then
	// lock this node out.
	dialSlots chan struct{}
	hellos    chan helloDatagram // to the Broker

	mu     sync.Mutex
	paths  map[tag]*path // by their local tag
	closed bool
	idle   chan struct{} // closed when the hub is closed and has no path left
}

// tag names a session on the wire. Its two highest bits are set, which STUN,
// DTLS and RTP never begin with (RFC 7983), so that untagged packets of a
// plain WebRTC peer can be told apart one day.
type tag uint32

const (
	tagSize = 4
	tagMark = tag(0xC0000000)
	// resetTag begins the reply to a packet whose tag names no session here, and is followed by the
	// unknown tag. Like TCP's RST, the reply reveals that a node has restarted.
	resetTag = tag(0)
	// helloTag begins an EarlyHello, and is followed by a HelloRequest.
	helloTag = tag(1)
)

func getTag(b []byte) tag    { return tag(binary.BigEndian.Uint32(b)) }
func putTag(b []byte, t tag) { binary.BigEndian.PutUint32(b, uint32(t)) }

// NewHub checks the socket and starts nothing.
func NewHub(cfg HubConfig) (*Hub, error) {
	if cfg.Socket == nil || cfg.AllowCandidate == nil {
		return nil, errors.New("session hub: a socket and a rule for candidates are needed")
	}

	local, ok := cfg.Socket.LocalAddr().(*net.UDPAddr)
	if !ok {
		return nil, fmt.Errorf("session hub: socket is bound to a %T, want a UDP address", cfg.Socket.LocalAddr())
	}
	address := local.AddrPort()
	address = netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
	if !address.Addr().IsValid() || address.Addr().IsUnspecified() || address.Port() == 0 {
		return nil, fmt.Errorf("session hub: socket is bound to %s, want a definite address", local)
	}

	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Silence == 0 {
		cfg.Silence = defaultSilence
	}

	return &Hub{
		cfg: cfg, address: address, paths: map[tag]*path{}, idle: make(chan struct{}),
		packets: sync.Pool{New: newPacket}, dialSlots: make(chan struct{}, maxNonces/2),
		hellos: make(chan helloDatagram, maxQueuedHellos),
	}, nil
}

// Address returns the address at which other nodes reach this node's sessions.
func (h *Hub) Address() netip.AddrPort { return h.address }

// Run delivers packets to their sessions until ctx ends or the socket fails. After ctx has ended it
// continues for up to a second, for the sessions that are closing.
func (h *Hub) Run(ctx context.Context) error {
	if _, err := h.currentCertificate(); err != nil { // the first session need not wait for it
		return err
	}

	failed := make(chan error, 1)
	go func() { failed <- h.readPackets(ctx) }() // ends when the socket closes, waited for below
	var err error
	select {
	case err = <-failed:
	case <-ctx.Done():
		h.refuseNewPaths()
		select {
		case <-h.idle:
		case <-time.After(shutdownGrace):
		}
		h.cfg.Socket.Close()
		h.cfg.Log.Debug("session socket closed", "error", <-failed)
	}

	h.refuseNewPaths()
	h.cfg.Socket.Close()
	for _, p := range h.listPaths() {
		p.Close()
	}
	return err
}

// refuseNewPaths marks the hub as closed, so that no new path opens.
func (h *Hub) refuseNewPaths() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.closed = true
		if len(h.paths) == 0 {
			close(h.idle)
		}
	}
}

func (h *Hub) listPaths() []*path {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []*path
	for _, p := range h.paths {
		all = append(all, p)
	}
	return all
}

// readPackets passes every packet to the path that its tag names.
func (h *Hub) readPackets(ctx context.Context) error {
	buffer := make([]byte, 64<<10)
	receive := h.receiveFunc()
	failures := 0
	for {
		n, from, err := receive(buffer)
		if err != nil {
			failures++
			if failures > maxReadFailures || errors.Is(err, net.ErrClosed) || errors.Is(err, io.EOF) {
				return fmt.Errorf("read session socket: %w", err)
			}
			retry.Pause(ctx, readRetryDelay)
			continue
		}

		failures = 0
		if n <= tagSize || n > tagSize+maxPacket || !h.cfg.AllowCandidate(from.Addr()) {
			continue
		}
		h.routePacket(getTag(buffer), buffer[tagSize:n], from)
	}
}

// routePacket delivers a packet to its path, handles a hello or a reset, or replies to an unknown
// tag with a reset.
func (h *Hub) routePacket(t tag, data []byte, from netip.AddrPort) {
	h.mu.Lock()
	p := h.paths[t]
	h.mu.Unlock()

	switch {
	case p != nil:
		p.deliverPacket(data, from)
	case len(data) < tagSize:
		// Drop it: it is too short to be a reset, and a reset in reply would be longer than it is.
	case t == helloTag:
		h.queueHello(data, from)
	case t == resetTag:
		for _, p := range h.listPaths() {
			p.handleReset(getTag(data), from)
		}
	case t&tagMark == tagMark:
		var reset [2 * tagSize]byte // begins with resetTag, which is zero
		putTag(reset[tagSize:], t)
		_ = h.sendPacket(reset[:], from) // if this fails, the other side waits for its Silence timeout
	}
}

// udpSocket is implemented by a *net.UDPConn and by its wrappers.
type udpSocket interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
}

// receiveFunc returns a function that reads one packet, without allocating if the socket allows.
func (h *Hub) receiveFunc() func([]byte) (int, netip.AddrPort, error) {
	if udp, ok := h.cfg.Socket.(udpSocket); ok {
		return func(b []byte) (int, netip.AddrPort, error) {
			n, from, err := udp.ReadFromUDPAddrPort(b)
			return n, netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), err
		}
	}

	return func(b []byte) (int, netip.AddrPort, error) {
		n, from, err := h.cfg.Socket.ReadFrom(b)
		if err != nil {
			return 0, netip.AddrPort{}, err
		}
		udp, ok := from.(*net.UDPAddr)
		if !ok {
			return 0, netip.AddrPort{}, nil // the caller skips an empty packet
		}
		a := udp.AddrPort()
		return n, netip.AddrPortFrom(a.Addr().Unmap(), a.Port()), nil
	}
}

// sendPacket writes a tagged packet.
func (h *Hub) sendPacket(packet []byte, to netip.AddrPort) error {
	if udp, ok := h.cfg.Socket.(udpSocket); ok {
		_, err := udp.WriteToUDPAddrPort(packet, to)
		return err
	}
	_, err := h.cfg.Socket.WriteTo(packet, net.UDPAddrFromAddrPort(to))
	return err
}

// openPath creates a path with a tag that no other session on this hub has.
func (h *Hub) openPath() (*path, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, ErrHubClosed
	}

	for {
		var b [tagSize]byte
		rand.Read(b[:])
		t := getTag(b[:]) | tagMark
		if _, taken := h.paths[t]; taken {
			continue
		}

		p := newPath(h, t)
		h.paths[t] = p
		return p, nil
	}
}

// removePath removes a path that closed.
func (h *Hub) removePath(t tag) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.paths[t]; !known {
		return
	}

	delete(h.paths, t)
	if h.closed && len(h.paths) == 0 {
		close(h.idle)
	}
}

// currentCertificate returns the certificate that this node presents, as technician and as device.
func (h *Hub) currentCertificate() (certificate, error) { return h.certs.get(h.cfg.Now()) }

// certificate is a DTLS certificate and the SHA-256 of its DER form.
type certificate struct {
	webrtc      webrtc.Certificate
	tls         tls.Certificate
	fingerprint [32]byte
}
