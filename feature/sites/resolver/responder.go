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
	// maxStreams bounds the TCP connections, and streamIdle the wait for a query on one.
	maxStreams = 16
	streamIdle = 5 * time.Second
	// portTries is how many free TCP ports are tried for UDP.
	portTries = 8
)

// responder answers DNS queries from this machine. Its port is any free one: on 53 it
// would be in the way of a DNS server that listens on all addresses.
type responder struct {
	at  netip.AddrPort
	log func() trust.Shown
	udp *net.UDPConn
	tcp net.Listener
}

func listen(a netip.Addr, log func() trust.Shown) (r *responder, err error) {
	r = &responder{log: log}
	for range portTries {
		if r.tcp, err = net.ListenTCP("tcp", &net.TCPAddr{IP: a.AsSlice()}); err != nil {
			break
		}
		r.at = addrPort(r.tcp.Addr())
		if r.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(r.at)); err == nil {
			r.tcp = netutil.LimitListener(r.tcp, maxStreams)
			return r, nil
		}
		_ = r.tcp.Close()
	}
	return nil, fmt.Errorf("listen for DNS queries: %w", err)
}

func addrPort(a net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(a.String())
	return at
}

// local tells this machine's own queries: they come from the address they are sent to.
func (r *responder) local(from netip.AddrPort) bool { return from.Addr().Unmap() == r.at.Addr() }

// run answers until ctx ends, and closes the sockets.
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
		select { // out of file descriptors, or closed
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (r *responder) serveDatagrams() {
	query := make([]byte, maxQuery+1)
	for {
		n, from, err := r.udp.ReadFromUDPAddrPort(query)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || !r.local(from) {
			continue
		}
		if answer := Answer(r.log(), query[:n]); answer != nil {
			_, _ = r.udp.WriteToUDPAddrPort(answer, from) // the resolver asks again
		}
	}
}

// serveStream answers queries that each follow their length (RFC 1035 section 4.2.2).
func (r *responder) serveStream(ctx context.Context, c net.Conn) {
	defer c.Close()
	if !r.local(addrPort(c.RemoteAddr())) {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	for c.SetDeadline(time.Now().Add(streamIdle)) == nil {
		var size uint16
		if err := binary.Read(c, binary.BigEndian, &size); err != nil || size > maxQuery {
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
