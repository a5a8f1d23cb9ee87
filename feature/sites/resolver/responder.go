package resolver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"warren/consensus/trust"
)

const (
	// maxStreams limits the open TCP connections, and streamIdleTimeout limits the wait for a query
	// on a connection.
	maxStreams        = 16
	streamIdleTimeout = 5 * time.Second
	// portTries is how many free TCP ports are tried, to find one that is also free for UDP.
	portTries = 8
)

// responder is a DNS server for queries from this machine. It listens on any free port, because on
// port 53 it would clash with a DNS server that listens on all addresses.
type responder struct {
	addr netip.AddrPort
	log  func() trust.Shown
	udp  *net.UDPConn
	tcp  net.Listener
}

// newResponder listens on the address a, with the same port for TCP and UDP.
func newResponder(a netip.Addr, log func() trust.Shown) (r *responder, err error) {
	r = &responder{log: log}
	for range portTries {
		if r.tcp, err = net.ListenTCP("tcp", &net.TCPAddr{IP: a.AsSlice()}); err != nil {
			break
		}
		r.addr = addrPort(r.tcp.Addr())
		if r.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(r.addr)); err == nil {
			r.tcp = netutil.LimitListener(r.tcp, maxStreams)
			return r, nil
		}
		_ = r.tcp.Close()
	}
	return nil, fmt.Errorf("listen for DNS queries: %w", err)
}

func addrPort(a net.Addr) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(a.String())
	return addr
}

// isLocal reports whether a query comes from this machine. Such a query comes from the address that
// it is sent to.
func (r *responder) isLocal(from netip.AddrPort) bool { return from.Addr().Unmap() == r.addr.Addr() }

// run answers queries until ctx ends, and closes the sockets.
func (r *responder) run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	context.AfterFunc(ctx, func() { _, _ = r.udp.Close(), r.tcp.Close() })

	work.Go(r.serveDatagrams)
	for ctx.Err() == nil {
		if c, err := r.tcp.Accept(); err == nil {
			work.Go(func() { r.serveStream(ctx, c) })
			continue
		}
		select { // Accept fails when the process is out of file descriptors, or the listener is closed.
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (r *responder) serveDatagrams() {
	query := make([]byte, maxQuerySize+1)
	for {
		n, from, err := r.udp.ReadFromUDPAddrPort(query)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || !r.isLocal(from) {
			continue
		}

		if answer := Answer(r.log(), query[:n]); answer != nil {
			_, _ = r.udp.WriteToUDPAddrPort(answer, from) // if this fails, the resolver asks again
		}
	}
}

// serveStream answers the queries on a TCP connection. Each message is preceded by its length
// (RFC 1035 section 4.2.2).
func (r *responder) serveStream(ctx context.Context, c net.Conn) {
	defer c.Close()
	if !r.isLocal(addrPort(c.RemoteAddr())) {
		return
	}

	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for c.SetDeadline(time.Now().Add(streamIdleTimeout)) == nil {
		var size uint16
		if err := binary.Read(c, binary.BigEndian, &size); err != nil || size > maxQuerySize {
			return
		}
		query := make([]byte, size)
		if _, err := io.ReadFull(c, query); err != nil {
			return
		}

		answer := Answer(r.log(), query)
		if answer == nil {
			return
		}
		if _, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...)); err != nil {
			return
		}
	}
}
