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
	// bindEvery is how often a port that could not be opened is tried again.
	bindEvery = 10 * time.Second
	// maxStreams bounds the TCP connections of one sender. A new one ends the oldest.
	maxStreams = 32
)

// endpoint is a local port, and the kind of message that it takes.
type endpoint struct {
	// what is "trap" or "syslog", and network "udp" or "tcp".
	what, network string
	address       netip.AddrPort
}

func (e endpoint) String() string {
	return fmt.Sprintf("%s on %s/%s", map[string]string{"trap": "traps", "syslog": "syslog"}[e.what], e.address, e.network)
}

// endpointsOf returns the endpoints that a source's options ask for on a local address.
func endpointsOf(s kind.Source, local netip.Addr) []endpoint {
	at := func(option string) netip.AddrPort { return netip.AddrPortFrom(local, uint16(s.Number(option))) }
	all := []endpoint{{"trap", "udp", at(trapOption)}, {"syslog", "udp", at(syslogOption)}, {"syslog", "tcp", at(syslogOption)}}
	return slices.DeleteFunc(all, func(e endpoint) bool { return e.address.Port() == 0 })
}

func (e endpoint) open() (io.Closer, error) {
	if e.network == "tcp" {
		return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(e.address))
	}
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(e.address))
}

// socket is an endpoint that is open, or has failed to open.
type socket struct {
	io.Closer
	err error
	// strangers counts the messages and connections from addresses that no source names.
	strangers atomic.Uint64
}

// listen keeps the ports of the sources open, and no others, until ctx ends.
func (r *Receiver) listen(ctx context.Context) {
	var readers sync.WaitGroup
	defer readers.Wait()
	defer r.bind(ctx, nil, &readers) // closes all sockets
	var devices map[string]*device
	for pause := time.Hour; retry.PauseOrWake(ctx, pause, r.applied); {
		r.mu.Lock()
		sources := r.sources
		r.mu.Unlock()
		devices = r.updateDevices(ctx, sources, devices)
		routes := map[route][]*device{}
		for _, d := range devices {
			for _, way := range d.routes {
				routes[way] = append(routes[way], d)
			}
		}
		r.mu.Lock()
		r.routes = routes
		r.mu.Unlock()
		r.bind(ctx, routes, &readers)
		pause = time.Hour
		if len(devices) > 0 {
			pause = bindEvery
		}
	}
}

// bind opens the endpoints of routes, with a reader for each, and closes all others.
func (r *Receiver) bind(ctx context.Context, routes map[route][]*device, readers *sync.WaitGroup) {
	wanted := map[endpoint]bool{}
	for way := range routes {
		wanted[way.endpoint] = true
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
		before := r.sockets[e]
		if before != nil && before.err == nil {
			continue
		}
		s := &socket{}
		s.Closer, s.err = e.open()
		r.sockets[e] = s
		switch {
		case s.err == nil && e.network == "tcp":
			readers.Go(func() { r.accept(ctx, e, s) })
		case s.err == nil:
			readers.Go(func() { r.readDatagrams(e, s) })
		case before == nil:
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
		switch devices := r.devicesOn(route{e, sender.Addr().Unmap()}); {
		case len(devices) == 0:
			s.strangers.Add(1)
		case e.what == "syslog":
			r.receiveSyslog(devices, packet[:n])
		default:
			if answer := r.receiveTrap(devices, packet[:n], e.address.Addr()); answer != nil {
				_, _ = conn.WriteToUDPAddrPort(answer, sender) // if the answer is lost, the device asks again
			}
		}
	}
}

// accept takes syslog over TCP until the listener is closed.
func (r *Receiver) accept(ctx context.Context, e endpoint, s *socket) {
	var readers sync.WaitGroup
	defer readers.Wait()
	listening, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	streams := map[route][]net.Conn{}
	for {
		conn, err := s.Closer.(net.Listener).Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			retry.Pause(ctx, time.Second)
			continue
		}
		way := route{e, kind.AddressOf(conn.RemoteAddr())}
		if len(r.devicesOn(way)) == 0 {
			s.strangers.Add(1)
			conn.Close()
			continue
		}
		mu.Lock()
		streams[way] = append(streams[way], conn)
		if len(streams[way]) > maxStreams {
			streams[way][0].Close()
			streams[way] = streams[way][1:]
		}
		mu.Unlock()
		readers.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(listening, func() { conn.Close() })
			defer stop()
			for line := range frames(conn) {
				devices := r.devicesOn(way)
				if len(devices) == 0 {
					break
				}
				r.receiveSyslog(devices, line)
			}
			mu.Lock()
			defer mu.Unlock()
			streams[way] = slices.DeleteFunc(streams[way], func(c net.Conn) bool { return c == conn })
		})
	}
}

// Check returns findings for the test of a source: where its messages are taken, or why they cannot
// be.
func (r *Receiver) Check(ctx context.Context, kinds []kind.Kind, task *agentlessv1.Task) (findings []string) {
	s, ok := listeningSource(kinds, task)
	if !ok {
		return nil
	}
	routes, err := routesOf(ctx, s)
	if err != nil {
		return []string{kind.Text(fmt.Sprintf("The poller cannot take its messages: %v.", err))}
	}
	r.socketsMu.Lock()
	defer r.socketsMu.Unlock()
	for _, way := range routes {
		open := r.sockets[way.endpoint]
		if open == nil || open.err != nil {
			open = &socket{}
			if open.Closer, open.err = way.open(); open.err == nil {
				open.Close()
			}
		}
		text := fmt.Sprintf("The poller takes %s.", way.endpoint)
		switch n := open.strangers.Load(); {
		case errors.Is(open.err, syscall.EADDRINUSE):
			text = fmt.Sprintf("The poller cannot take %s: the port is in use. Free it, or set --%s-port.", way.endpoint, way.what)
		case errors.Is(open.err, os.ErrPermission):
			text = fmt.Sprintf("The poller cannot take %s: that port needs root. Set --%s-port to one above 1023.", way.endpoint, way.what)
		case open.err != nil:
			text = fmt.Sprintf("The poller cannot take %s: %v.", way.endpoint, open.err)
		case n > 0:
			text += fmt.Sprintf(" It has dropped %d from addresses that no source names.", n)
		}
		if way.what == "trap" && open.err == nil && s.Option("username") != "" {
			text += fmt.Sprintf(" Its engine ID for informs is %x.", engineID(way.address.Addr()))
		}
		if !slices.Contains(findings, text) {
			findings = append(findings, text)
		}
	}
	return findings
}
