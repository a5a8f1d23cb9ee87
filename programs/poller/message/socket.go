package message

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/retry"
	"warren/programs/poller/kind"
)

const (
	// bindRetryInterval is how often a port that could not be opened is tried again.
	bindRetryInterval = 10 * time.Second
	// maxConnsPerSender bounds the TCP connections of one sender. A further connection closes the
	// oldest.
	maxConnsPerSender = 32
)

// endpoint is a local port, together with the kind of message that is received on it.
type endpoint struct {
	// messageKind is "trap" or "syslog", and network is "udp" or "tcp".
	messageKind, network string
	address              netip.AddrPort
}

func (e endpoint) String() string {
	return fmt.Sprintf("%s on %s/%s", map[string]string{"trap": "traps", "syslog": "syslog"}[e.messageKind], e.address, e.network)
}

// endpointsOf returns the endpoints that a source's options ask for on a local address.
func endpointsOf(s kind.Source, local netip.Addr) []endpoint {
	addressFor := func(option string) netip.AddrPort { return netip.AddrPortFrom(local, uint16(s.Number(option))) }
	all := []endpoint{{"trap", "udp", addressFor(trapOption)}, {"syslog", "udp", addressFor(syslogOption)}, {"syslog", "tcp", addressFor(syslogOption)}}
	return slices.DeleteFunc(all, func(e endpoint) bool { return e.address.Port() == 0 })
}

func (e endpoint) open() (io.Closer, error) {
	if e.network == "tcp" {
		return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(e.address))
	}
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(e.address))
}

// socket is the result of opening an endpoint: a *net.UDPConn, a *net.TCPListener, or an error.
type socket struct {
	io.Closer
	err error
	// fromUnknownSenders counts the messages and connections from addresses that belong to no
	// source.
	fromUnknownSenders atomic.Uint64
}

// maintainSockets keeps exactly those ports open that the sources need, until ctx ends.
func (r *Receiver) maintainSockets(ctx context.Context) {
	var readers sync.WaitGroup
	defer readers.Wait()
	defer r.updateSockets(ctx, nil, &readers) // closes all sockets

	var devices map[string]*device
	for pause := time.Hour; retry.PauseOrWake(ctx, pause, r.sourcesChanged); {
		r.mu.Lock()
		sources := r.sources
		r.mu.Unlock()
		devices = r.updateDevices(ctx, sources, devices)

		devicesByRoute := map[route][]*device{}
		for _, d := range devices {
			for _, rt := range d.routes {
				devicesByRoute[rt] = append(devicesByRoute[rt], d)
			}
		}

		r.mu.Lock()
		r.devicesByRoute = devicesByRoute
		r.mu.Unlock()
		r.updateSockets(ctx, devicesByRoute, &readers)

		pause = time.Hour
		if len(devices) > 0 {
			pause = bindRetryInterval
		}
	}
}

// updateSockets opens the endpoints of the given routes and starts a reader for each. It closes all
// other endpoints.
func (r *Receiver) updateSockets(ctx context.Context, devicesByRoute map[route][]*device, readers *sync.WaitGroup) {
	wanted := map[endpoint]bool{}
	for rt := range devicesByRoute {
		wanted[rt.endpoint] = true
	}

	r.socketsMu.Lock()
	defer r.socketsMu.Unlock()
	for e, s := range r.sockets {
		if !wanted[e] {
			delete(r.sockets, e)
			if s.err == nil {
				s.Close()
			}
		}
	}

	for e := range wanted {
		previous := r.sockets[e]
		if previous != nil && previous.err == nil {
			continue
		}

		s := &socket{}
		s.Closer, s.err = e.open()
		r.sockets[e] = s
		switch {
		case s.err == nil && e.network == "tcp":
			readers.Go(func() { r.acceptConnections(ctx, e, s) })
		case s.err == nil:
			readers.Go(func() { r.readDatagrams(e, s) })
		// Only the first failure is logged.
		case previous == nil:
			r.cfg.Log.Warn("a port for traps or syslog could not be opened", "err", s.err)
		}
	}
}

// readDatagrams reads a UDP socket until it is closed.
func (r *Receiver) readDatagrams(e endpoint, s *socket) {
	conn := s.Closer.(*net.UDPConn)
	_ = conn.SetReadBuffer(1 << 20) // for bursts; the kernel may allow less
	packet := make([]byte, 64<<10)

	for {
		n, sender, err := conn.ReadFromUDPAddrPort(packet)
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			continue
		}

		switch devices := r.devicesOnRoute(route{e, sender.Addr().Unmap()}); {
		case len(devices) == 0:
			s.fromUnknownSenders.Add(1)
		case e.messageKind == "syslog":
			r.receiveSyslog(devices, packet[:n])
		default:
			if answer := r.receiveTrap(devices, packet[:n], e.address.Addr()); answer != nil {
				// If the answer is lost, the device sends its packet again.
				_, _ = conn.WriteToUDPAddrPort(answer, sender)
			}
		}
	}
}

// acceptConnections accepts TCP connections and reads syslog from them, until the listener is
// closed.
func (r *Receiver) acceptConnections(ctx context.Context, e endpoint, s *socket) {
	var readers sync.WaitGroup
	defer readers.Wait()
	listenerCtx, cancel := context.WithCancel(ctx)
	defer cancel()

	// mu guards connsByRoute.
	var mu sync.Mutex
	connsByRoute := map[route][]net.Conn{}
	for {
		conn, err := s.Closer.(net.Listener).Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			retry.Pause(ctx, time.Second)
			continue
		}

		rt := route{e, kind.AddressOf(conn.RemoteAddr())}
		if len(r.devicesOnRoute(rt)) == 0 {
			s.fromUnknownSenders.Add(1)
			conn.Close()
			continue
		}

		mu.Lock()
		connsByRoute[rt] = append(connsByRoute[rt], conn)
		if len(connsByRoute[rt]) > maxConnsPerSender {
			connsByRoute[rt][0].Close()
			connsByRoute[rt] = connsByRoute[rt][1:]
		}
		mu.Unlock()

		readers.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(listenerCtx, func() { conn.Close() })
			defer stop()

			for line := range readFrames(conn) {
				devices := r.devicesOnRoute(rt)
				if len(devices) == 0 {
					break
				}
				r.receiveSyslog(devices, line)
			}

			mu.Lock()
			defer mu.Unlock()
			connsByRoute[rt] = slices.DeleteFunc(connsByRoute[rt], func(c net.Conn) bool { return c == conn })
		})
	}
}

// Check returns findings for the test of a source. Each finding names a port on which the poller
// receives the source's messages, or says why the poller cannot open that port.
func (r *Receiver) Check(ctx context.Context, kinds []kind.Kind, task *agentlessv1.Task) (findings []string) {
	s, ok := listeningSource(kinds, task)
	if !ok {
		return nil
	}
	routes, err := resolveRoutes(ctx, s)
	if err != nil {
		return []string{kind.Text(fmt.Sprintf("The poller cannot take its messages: %v.", err))}
	}

	r.socketsMu.Lock()
	defer r.socketsMu.Unlock()
	for _, rt := range routes {
		sock := r.sockets[rt.endpoint]
		// If the port is not open, find out whether it could be opened.
		if sock == nil || sock.err != nil {
			sock = &socket{}
			if sock.Closer, sock.err = rt.open(); sock.err == nil {
				sock.Close()
			}
		}

		finding := fmt.Sprintf("The poller takes %s.", rt.endpoint)
		switch n := sock.fromUnknownSenders.Load(); {
		case errors.Is(sock.err, syscall.EADDRINUSE):
			finding = fmt.Sprintf("The poller cannot take %s: the port is in use. Free it, or set --%s-port.", rt.endpoint, rt.messageKind)
		case errors.Is(sock.err, os.ErrPermission):
			finding = fmt.Sprintf("The poller cannot take %s: that port needs root. Set --%s-port to one above 1023.", rt.endpoint, rt.messageKind)
		case sock.err != nil:
			finding = fmt.Sprintf("The poller cannot take %s: %v.", rt.endpoint, sock.err)
		case n > 0:
			finding += fmt.Sprintf(" It has dropped %d from addresses that no source names.", n)
		}
		if rt.messageKind == "trap" && sock.err == nil && s.Option("username") != "" {
			finding += fmt.Sprintf(" Its engine ID for informs is %x.", engineID(rt.address.Addr()))
		}

		if !slices.Contains(findings, finding) {
			findings = append(findings, finding)
		}
	}

	return findings
}
