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
	// maxTransits bounds the connections, UDP flows and pings under way, and
	// maxTransitsEach those of one source address.
	maxTransits, maxTransitsEach = 8192, 2048
	// transitPatience is how long a host may take to answer.
	transitPatience = 10 * time.Second
	// A UDP flow ends after so much silence. Each DNS query has a flow of its own.
	udpIdle, dnsIdle = 2 * time.Minute, 10 * time.Second
	// maxDatagram is the longest that is forwarded.
	maxDatagram = 9000
	// keepAlive finds connections whose member has gone without a word.
	keepAlive = time.Minute
)

// Forward names the way to Config.Forwarded: for Dial and Echo, and in ModeUserspace
// for what peers and clients begin.
func (e *Engine) Forward(f mesh.Forwarder) { e.guard.transit.forwarder.Store(&f) }

// transit forwards in ModeUserspace: it ends what is sent to Config.Forwarded, and
// begins it again by the Forwarder. It has a stack of its own, which takes every
// address for its own, and which only gateways pay for.
type transit struct {
	forwarder atomic.Pointer[mesh.Forwarder]
	stack     atomic.Pointer[userStack]
	running   sync.WaitGroup

	mu     sync.Mutex // guards the following
	closed bool
	open   map[*transitFlow]struct{}
	from   map[netip.Addr]int
}

type transitFlow struct {
	flow
	protocol filter.Protocol
	end      context.CancelFunc
}

// start makes the stack, unless there is one.
func (t *transit) start(out func(*gstack.PacketBuffer) error, mtu int) error {
	if t.stack.Load() != nil {
		return nil
	}
	s, err := newUserStack(out, mtu, false)
	if err != nil {
		return err
	}
	if err := errors.Join(problem(s.ip.SetPromiscuousMode(nic, true)), problem(s.ip.SetSpoofing(nic, true))); err != nil {
		s.close()
		return err
	}
	s.ip.SetTransportProtocolHandler(tcp.ProtocolNumber, tcp.NewForwarder(s.ip, largestWindow, maxTransits, t.connection).HandlePacket)
	s.ip.SetTransportProtocolHandler(udp.ProtocolNumber, udp.NewForwarder(s.ip, t.datagrams).HandlePacket)
	t.stack.Store(s)
	return nil
}

// begin runs work beside the packet path, unless too much is under way.
func (t *transit) begin(f flow, protocol filter.Protocol, work func(context.Context, *mesh.Forwarder)) bool {
	by := t.forwarder.Load()
	source := f.from.Addr()
	t.mu.Lock()
	defer t.mu.Unlock()
	if by == nil || t.closed || len(t.open) >= maxTransits || t.from[source] >= maxTransitsEach {
		return false
	}
	if t.open == nil {
		t.open = map[*transitFlow]struct{}{}
		t.from = map[netip.Addr]int{}
	}
	ctx, cancel := context.WithCancel(context.Background())
	one := &transitFlow{f, protocol, cancel}
	t.open[one] = struct{}{}
	t.from[source]++
	t.running.Go(func() {
		work(ctx, by)
		cancel()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, one)
		if t.from[source]--; t.from[source] == 0 {
			delete(t.from, source)
		}
	})
	return true
}

// review ends what new rules would not let begin.
func (t *transit) review(rules *filter.Rules) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for f := range t.open {
		if !rules.Allows(f.from.Addr(), f.to.Addr(), f.protocol, f.to.Port()) {
			f.end()
		}
	}
}

func (t *transit) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.review(nil)
	if s := t.stack.Load(); s != nil {
		s.close()
	}
	t.running.Wait()
}

// connection answers a SYN once the host has, so that a closed port looks closed.
func (t *transit) connection(r *tcp.ForwarderRequest) {
	f := flowOf(r.ID())
	began := t.begin(f, filter.TCP, func(ctx context.Context, by *mesh.Forwarder) {
		bounded, cancel := context.WithTimeout(ctx, transitPatience)
		far, err := by.Dial(bounded, "tcp", f.to)
		cancel()
		if err != nil {
			r.Complete(true)
			return
		}
		defer far.Close()
		var events waiter.Queue
		ep, failed := r.CreateEndpoint(&events)
		r.Complete(failed != nil)
		if failed != nil {
			return
		}
		idle := tcpip.KeepaliveIdleOption(keepAlive)
		_ = ep.SetSockOpt(&idle) // TCP has that option
		ep.SocketOptions().SetKeepAlive(true)
		defer context.AfterFunc(ctx, func() {
			ep.Abort()
			far.Close()
		})()
		_ = by.Join(newUserConn(gonet.NewTCPConn(&events, ep), t.stack.Load().ip), far) // both ends get a reset
	})
	if !began {
		r.Complete(true)
	}
}

// datagrams takes the first datagram of a flow.
func (t *transit) datagrams(r *udp.ForwarderRequest) bool {
	var events waiter.Queue
	ep, failed := r.CreateEndpoint(&events)
	if failed != nil {
		return false
	}
	f := flowOf(r.ID())
	near := gonet.NewUDPConn(&events, ep)
	began := t.begin(f, filter.UDP, func(ctx context.Context, by *mesh.Forwarder) {
		defer near.Close()
		if far, err := by.Dial(ctx, "udp", f.to); err == nil {
			idle := udpIdle
			if f.to.Port() == 53 {
				idle = dnsIdle
			}
			joinDatagrams(ctx, near, far, idle)
		}
	})
	if !began {
		near.Close()
	}
	return began
}

// joinDatagrams copies both ways until either fails or both are idle, and closes both.
func joinDatagrams(ctx context.Context, a, b net.Conn, idle time.Duration) {
	end := sync.OnceFunc(func() {
		a.Close()
		b.Close()
	})
	defer context.AfterFunc(ctx, end)()
	silence := time.AfterFunc(idle, end)
	defer silence.Stop()
	pour := func(to, from net.Conn) {
		defer end()
		buffer := make([]byte, maxDatagram+1)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			silence.Reset(idle)
			if n <= maxDatagram {
				_, _ = to.Write(buffer[:n]) // datagrams get lost
			}
		}
	}
	var back sync.WaitGroup
	back.Go(func() { pour(a, b) })
	pour(b, a)
	back.Wait()
}

// ping answers an echo request once the host has. gVisor would answer for any address.
func (t *transit) ping(request *packet.Parsed, send func([]byte) error) {
	f, reply := flow{request.Src, request.Dst}, echoReply(request)
	t.begin(f, filter.ICMP, func(ctx context.Context, by *mesh.Forwarder) {
		ctx, cancel := context.WithTimeout(ctx, transitPatience)
		defer cancel()
		if by.Ping(ctx, f.to.Addr()) == nil {
			_ = send(reply) // fails only while closing
		}
	})
}

func flowOf(id gstack.TransportEndpointID) flow {
	from, _ := netip.AddrFromSlice(id.RemoteAddress.AsSlice())
	to, _ := netip.AddrFromSlice(id.LocalAddress.AsSlice())
	return flow{netip.AddrPortFrom(from, id.RemotePort), netip.AddrPortFrom(to, id.LocalPort)}
}
