package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"warren/internal/pktinfo"
	"warren/internal/retry"
	"warren/session"
)

const (
	// MaxConnections bounds the open TCP connections of one forward.
	MaxConnections = 1024
	// freePortAttempts limits the search for a port that is free in both IPv4 and IPv6.
	freePortAttempts = 16
	// acceptPause is the delay after a possibly temporary error, such as too many open files.
	acceptPause = 100 * time.Millisecond
)

// Handler serves a TCP connection or a UDP flow on a goroutine of its own. c is
// closed when it returns.
type Handler func(c io.ReadWriteCloser, from netip.AddrPort)

// Listener is a forward's TCP or UDP port, on one address or on both loopback addresses.
type Listener struct {
	port uint16
	tcp  []*net.TCPListener
	udp  []*pktinfo.Socket
	open atomic.Int32 // the number of open connections
}

// Listen opens a port; 0 selects any free port. The caller decides whether a privileged port is
// allowed. The errors are Failures.
func (n Network) Listen(udp bool, at Address) (*Listener, error) {
	// The web console's port is reserved, even if the console has not started yet.
	if n.Check(udp, at) != nil {
		return nil, InUse
	}

	for attempt := 1; ; attempt++ {
		l := &Listener{port: at.Port}
		failure := FailureOf(l.bindHost(udp, at.Host))
		if failure == 0 {
			return l, nil
		}

		l.Close()
		if failure != InUse || at.Port != 0 || attempt == freePortAttempts {
			return nil, failure
		}
	}
}

func (l *Listener) bindHost(udp bool, host string) error {
	switch host {
	case AllAddresses:
		return l.bindAddr(udp, netip.Addr{})
	case Localhost:
		if err := l.bindAddr(udp, netip.AddrFrom4([4]byte{127, 0, 0, 1})); err != nil {
			return err
		}
		if err := l.bindAddr(udp, netip.IPv6Loopback()); errors.Is(err, errInUse) {
			return err
		}
		return nil // IPv6 is optional
	}

	ip, err := netip.ParseAddr(host)
	if err != nil {
		return NotLocal
	}
	return l.bindAddr(udp, ip.Unmap())
}

func (l *Listener) bindAddr(udp bool, ip netip.Addr) error {
	network := Protocol(udp)
	at := netip.AddrPortFrom(ip, l.port)
	if ip.Is4() {
		network += "4" // or 0.0.0.0 would include IPv6
	}

	if udp {
		socket, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(at))
		if err == nil {
			l.udp = append(l.udp, pktinfo.New(socket))
			l.port = addrPort(socket.LocalAddr()).Port()
		}
		return err
	}

	socket, err := net.ListenTCP(network, net.TCPAddrFromAddrPort(at))
	if err == nil {
		l.tcp = append(l.tcp, socket)
		l.port = addrPort(socket.Addr()).Port()
	}
	return err
}

func addrPort(a net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(a.String()) // a TCP or UDP address always parses
	return at
}

// Port returns the port that l listens on.
func (l *Listener) Port() uint16 { return l.port }

// Close frees the port.
func (l *Listener) Close() {
	for _, socket := range l.tcp {
		_ = socket.Close()
	}
	for _, socket := range l.udp {
		_ = socket.Close()
	}
}

// Serve passes connections to handle until ctx ends. It then resets them, closes l and waits for
// the handlers. A connection beyond MaxConnections is reset, and onFull is called.
func (l *Listener) Serve(ctx context.Context, handle Handler, onFull func()) {
	var running sync.WaitGroup
	start := func(c io.ReadWriteCloser, from netip.AddrPort) {
		if l.open.Add(1) > MaxConnections {
			l.open.Add(-1)
			onFull()
			session.Reset(c)
			return
		}

		running.Go(func() {
			defer l.open.Add(-1)
			defer c.Close()
			defer context.AfterFunc(ctx, func() { session.Reset(c) })()
			handle(c, from)
		})
	}

	for _, socket := range l.tcp {
		running.Go(func() {
			untilClosed(ctx, func() error {
				c, err := socket.Accept()
				if err == nil {
					start(c, addrPort(c.RemoteAddr()))
				}
				return err
			})
		})
	}

	flows := &flowTable{start: start, sources: map[pktinfo.Path]*source{}}
	for _, socket := range l.udp {
		buffer := make([]byte, maxDatagram)
		running.Go(func() { untilClosed(ctx, func() error { return flows.dispatchDatagram(socket, buffer) }) })
	}

	<-ctx.Done()
	l.Close()
	running.Wait()
}

// untilClosed repeats step until its socket is closed, and pauses after other errors.
func untilClosed(ctx context.Context, step func() error) {
	for {
		switch err := step(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			if !retry.Pause(ctx, acceptPause) {
				return
			}
		}
	}
}
