package peertls

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"warren/mesh/identity"
)

// Peer is the authenticated node that sent an HTTP request.
type Peer struct {
	ID  identity.NodeID
	Key ed25519.PublicKey
	// Address is the connection's remote address.
	Address netip.AddrPort
}

type peerKey struct{}

// WithPeer stores p in ctx. Other listeners, such as the overlay's, use it so that PeerFrom works
// for their handlers too.
func WithPeer(ctx context.Context, p Peer) context.Context {
	return context.WithValue(ctx, peerKey{}, p)
}

// PeerFrom returns the peer of the request's connection.
func PeerFrom(ctx context.Context) (Peer, bool) {
	p, ok := ctx.Value(peerKey{}).(Peer)
	return p, ok
}

// The sizes of HTTP/2's header compression tables, in bytes, which are enough for the headers that
// repeat. A table of the default size fills up with dates and lengths, and then takes 16 KiB at
// each end of a connection.
const (
	requestHeaderTable  = 1024
	responseHeaderTable = 384
)

// Server returns an HTTP/2 and HTTP/1.1 server for connections that need no TLS of their own, with
// the limits that all of a node's listeners share.
func Server(handler http.Handler, connContext func(context.Context, net.Conn) context.Context) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)

	return &http.Server{
		Handler:           handler,
		Protocols:         protocols,
		ConnContext:       connContext,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:      250,
			MaxEncoderHeaderTableSize: responseHeaderTable,
			// In a large mesh this is how a controller notices a dead machine.
			SendPingTimeout: 10 * time.Second,
			PingTimeout:     10 * time.Second,
		},
	}
}

// PeerContext stores the peer of a Listener's connection in ctx. Pass it to Server as connContext.
func PeerContext(ctx context.Context, c net.Conn) context.Context {
	p, ok := c.(*Conn)
	if !ok {
		return ctx
	}

	from, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	return WithPeer(ctx, Peer{ID: p.id, Key: p.key, Address: from})
}

// Serve runs srv on l until ctx ends; live requests get a second to finish.
func Serve(ctx context.Context, srv *http.Server, l net.Listener) error {
	done := make(chan error, 1)
	go func() { done <- srv.Serve(l) }() // ends with Close below
	select {
	case err := <-done:
		if ctx.Err() != nil { // the socket was closed as part of the shutdown
			return nil
		}
		return fmt.Errorf("serve %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}

	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := srv.Shutdown(grace); err != nil {
		_ = srv.Close()
	}
	<-done // the error is the expected result of the shutdown
	return nil
}

// Transport returns a transport that speaks HTTP/2 over the connections from dial, which must
// already be encrypted and authenticated.
func Transport(dial func(ctx context.Context) (net.Conn, error)) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)

	return &http.Transport{
		Protocols:       protocols,
		IdleConnTimeout: 2 * time.Minute,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dial(ctx)
		},
		HTTP2: &http.HTTP2Config{
			MaxEncoderHeaderTableSize: requestHeaderTable,
			SendPingTimeout:           15 * time.Second,
			PingTimeout:               10 * time.Second,
		},
	}
}
