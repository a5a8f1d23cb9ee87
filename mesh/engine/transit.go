package engine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/adapters/gonet"
	gstack "gvisor.dev/gvisor/pkg/tcpip/stack"
	"gvisor.dev/gvisor/pkg/tcpip/transport/tcp"
	"gvisor.dev/gvisor/pkg/tcpip/transport/udp"
	"gvisor.dev/gvisor/pkg/waiter"
	"tailscale.com/net/packet"

	"warren/mesh"
	"warren/mesh/filter"
)

const (
	// maxTransits limits the forwarded connections, UDP flows and pings in progress.
	maxTransits = 8192
	// maxTransitsPerSource is the limit for one source address.
	maxTransitsPerSource = 2048
	// transitTimeout is how long a destination host may take to respond.
	transitTimeout = 10 * time.Second
	// udpIdle is the idle time after which a UDP flow ends.
	udpIdle = 2 * time.Minute
	// dnsIdle replaces udpIdle for DNS, in which each query has a flow of its own.
	dnsIdle = 10 * time.Second
	// maxDatagram is the size in bytes of the longest datagram that is forwarded.
	maxDatagram = 9000
	// keepAlive is the idle time before TCP keep-alives, which detect members that have vanished.
	keepAlive = time.Minute
)

// Forward sets the Forwarder that reaches the destinations in Config.Forwarded. Dial and Echo use
// it, and in ModeUserspace so do the flows that peers and clients open.
func (e *Engine) Forward(f mesh.Forwarder) { e.guard.transit.forwarder.Store(&f) }

// transit lets a gateway without a TUN device (ModeUserspace) forward members' traffic to hosts in
// its LAN or the internet. It works as a proxy. Each flow from the tunnel ends in gVisor, a
// userspace IP stack that here accepts every destination address, and the Forwarder opens a
// matching flow with the operating system's sockets. The stack is created only on gateways.
type transit struct {
	forwarder atomic.Pointer[mesh.Forwarder]
	stack     atomic.Pointer[userStack]
	running   sync.WaitGroup

	mu            sync.Mutex // guards the following
	closed        bool
	open          map[*transitFlow]struct{}
	countBySource map[netip.Addr]int
}

type transitFlow struct {
	flow
	protocol filter.Protocol
	cancel   context.CancelFunc
}

// ensureStack creates the stack, unless it exists.
func (t *transit) ensureStack(out func(*gstack.PacketBuffer) error, mtu int) error {
	if t.stack.Load() != nil {
		return nil
	}

	const handleLocal = false // every packet that the stack sends goes to out
	s, err := newUserStack(out, mtu, handleLocal)
	if err != nil {
		return err
	}

	// Let the stack receive for any address, and respond from any address.
	if err := errors.Join(toError(s.ip.SetPromiscuousMode(nic, true)), toError(s.ip.SetSpoofing(nic, true))); err != nil {
		s.close()
		return err
	}

	s.ip.SetTransportProtocolHandler(tcp.ProtocolNumber, tcp.NewForwarder(s.ip, largestWindow, maxTransits, t.forwardTCP).HandlePacket)
	s.ip.SetTransportProtocolHandler(udp.ProtocolNumber, udp.NewForwarder(s.ip, t.forwardUDP).HandlePacket)
	t.stack.Store(s)
	return nil
}

// startFlow runs work in a goroutine, off the packet path. It returns false if a limit is reached,
// there is no Forwarder, or t is closed.
func (t *transit) startFlow(f flow, protocol filter.Protocol, work func(context.Context, *mesh.Forwarder)) bool {
	forwarder := t.forwarder.Load()
	source := f.from.Addr()
	t.mu.Lock()
	defer t.mu.Unlock()
	if forwarder == nil || t.closed {
		return false
	}
	if len(t.open) >= maxTransits || t.countBySource[source] >= maxTransitsPerSource {
		return false
	}

	if t.open == nil {
		t.open = map[*transitFlow]struct{}{}
		t.countBySource = map[netip.Addr]int{}
	}
	ctx, cancel := context.WithCancel(context.Background())
	entry := &transitFlow{f, protocol, cancel}
	t.open[entry] = struct{}{}
	t.countBySource[source]++

	t.running.Go(func() {
		work(ctx, forwarder)
		cancel()

		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, entry)
		t.countBySource[source]--
		if t.countBySource[source] == 0 {
			delete(t.countBySource, source)
		}
	})
	return true
}

// enforceRules cancels the flows that the new rules do not allow. Nil rules allow nothing.
func (t *transit) enforceRules(rules *filter.Rules) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for f := range t.open {
		if !rules.Allows(f.from.Addr(), f.to.Addr(), f.protocol, f.to.Port()) {
			f.cancel()
		}
	}
}

func (t *transit) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()

	t.enforceRules(nil) // cancels all flows
	if s := t.stack.Load(); s != nil {
		s.close()
	}
	t.running.Wait()
}

// forwardTCP proxies a connection. It answers the SYN only after the destination host has, so that
// a closed port looks closed.
func (t *transit) forwardTCP(r *tcp.ForwarderRequest) {
	const sendReset = true
	f := flowOf(r.ID())
	started := t.startFlow(f, filter.TCP, func(ctx context.Context, forwarder *mesh.Forwarder) {
		bounded, cancel := context.WithTimeout(ctx, transitTimeout)
		hostConn, err := forwarder.Dial(bounded, "tcp", f.to)
		cancel()
		if err != nil {
			r.Complete(sendReset)
			return
		}
		defer hostConn.Close()

		var events waiter.Queue
		ep, endpointErr := r.CreateEndpoint(&events)
		r.Complete(endpointErr != nil)
		if endpointErr != nil {
			return
		}

		idle := tcpip.KeepaliveIdleOption(keepAlive)
		_ = ep.SetSockOpt(&idle) // cannot fail for TCP
		ep.SocketOptions().SetKeepAlive(true)
		defer context.AfterFunc(ctx, func() {
			ep.Abort()
			hostConn.Close()
		})()
		_ = forwarder.Join(newUserConn(gonet.NewTCPConn(&events, ep), t.stack.Load().ip), hostConn) // copies both ways; an error resets both ends
	})
	if !started {
		r.Complete(sendReset)
	}
}

// forwardUDP starts to proxy a UDP flow when its first datagram arrives.
func (t *transit) forwardUDP(r *udp.ForwarderRequest) bool {
	var events waiter.Queue
	ep, endpointErr := r.CreateEndpoint(&events)
	if endpointErr != nil {
		return false
	}

	f := flowOf(r.ID())
	memberConn := gonet.NewUDPConn(&events, ep)
	started := t.startFlow(f, filter.UDP, func(ctx context.Context, forwarder *mesh.Forwarder) {
		defer memberConn.Close()
		if hostConn, err := forwarder.Dial(ctx, "udp", f.to); err == nil {
			idle := udpIdle
			if f.to.Port() == 53 {
				idle = dnsIdle
			}
			joinDatagrams(ctx, memberConn, hostConn, idle)
		}
	})
	if !started {
		memberConn.Close()
	}
	return started
}

// joinDatagrams copies both ways until either fails or both are idle, and closes both.
func joinDatagrams(ctx context.Context, a, b net.Conn, idle time.Duration) {
	closeBoth := sync.OnceFunc(func() {
		a.Close()
		b.Close()
	})
	defer context.AfterFunc(ctx, closeBoth)()
	idleTimer := time.AfterFunc(idle, closeBoth)
	defer idleTimer.Stop()

	copyDatagrams := func(to, from net.Conn) {
		defer closeBoth()
		buffer := make([]byte, maxDatagram+1) // the extra byte reveals an oversized datagram
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			idleTimer.Reset(idle)
			if n <= maxDatagram {
				_, _ = to.Write(buffer[:n]) // UDP may lose datagrams
			}
		}
	}

	var back sync.WaitGroup
	back.Go(func() { copyDatagrams(a, b) })
	copyDatagrams(b, a)
	back.Wait()
}

// forwardPing answers an echo request only after the destination host has. gVisor itself would
// answer for any address.
func (t *transit) forwardPing(request *packet.Parsed, send func([]byte) error) {
	f := flow{request.Src, request.Dst}
	reply := echoReply(request)
	t.startFlow(f, filter.ICMP, func(ctx context.Context, forwarder *mesh.Forwarder) {
		ctx, cancel := context.WithTimeout(ctx, transitTimeout)
		defer cancel()
		if forwarder.Ping(ctx, f.to.Addr()) == nil {
			_ = send(reply) // fails only while closing
		}
	})
}

func flowOf(id gstack.TransportEndpointID) flow {
	from, _ := netip.AddrFromSlice(id.RemoteAddress.AsSlice())
	to, _ := netip.AddrFromSlice(id.LocalAddress.AsSlice())
	return flow{netip.AddrPortFrom(from, id.RemotePort), netip.AddrPortFrom(to, id.LocalPort)}
}
