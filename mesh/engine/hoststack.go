package engine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"warren/mesh"
)

// hostStack makes operating system sockets on overlay addresses, for ModeKernel. It only remembers
// the addresses; the router assigns them to the TUN device.
type hostStack struct {
	device    string
	nodeDials *nodeDials

	mu    sync.Mutex // guards the following
	addrs []netip.Prefix
}

func (s *hostStack) setAddresses(want []netip.Prefix) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addrs = want
	return nil
}

// sourceAddress returns this machine's overlay address in the same IP family as to.
func (s *hostStack) sourceAddress(to netip.Addr) netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.addrs {
		if p.Addr().Is4() == to.Is4() {
			return p.Addr()
		}
	}
	return netip.Addr{}
}

// listenConfig restricts a listener to packets from the tunnel and from this machine. Otherwise the
// system would also accept packets for the overlay address from a LAN, with any source address.
func (s *hostStack) listenConfig() net.ListenConfig {
	return net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return withSocketFD(c, func(fd uintptr) error { return bindToDevice(fd, s.device) })
	}}
}

func (s *hostStack) listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	lc := s.listenConfig()
	return lc.Listen(ctx, "tcp", at.String())
}

// dial connects to an address. To the mesh's own ports it always uses TCP, since the node's UDP
// goes through udpSockets. It registers such a connection in nodeDials, so that the outbound filter
// lets its SYN pass.
func (s *hostStack) dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	var d net.Dialer
	if !mesh.OwnPort(to.Port()) {
		return d.DialContext(ctx, network, to.String())
	}

	from := s.sourceAddress(to.Addr())
	if !from.IsValid() {
		return nil, fmt.Errorf("dial %s: this machine has no overlay address of that family", to)
	}

	unregister := func() {}
	defer func() { unregister() }()
	d.Control = func(_, _ string, c syscall.RawConn) error {
		return withSocketFD(c, func(fd uintptr) error {
			at, err := bindFreePort(fd, from)
			if err == nil {
				unregister() // an earlier attempt's registration
				unregister = s.nodeDials.add(nodeDial{at, to})
			}
			return err
		})
	}
	return d.DialContext(ctx, "tcp", to.String())
}

// withSocketFD calls do with the descriptor of a socket before the socket is used.
func withSocketFD(c syscall.RawConn, do func(fd uintptr) error) error {
	var doErr error
	if err := c.Control(func(fd uintptr) { doErr = do(fd) }); err != nil {
		return err
	}
	return doErr
}
