package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"warren/fleet/poller/kind"
)

// maxDeclined bounds the requests to renegotiate that come in a row.
const maxDeclined = 8

// refusedLocally tells whether package tls has ended a connection with this alert, whose type it
// does not export.
func refusedLocally(err error, alert string) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "local error" && failure.Err.Error() == "tls: "+alert
}

// handshakeOnce makes conn a TLS client for one request, which declines the server's wish to
// renegotiate, as RFC 5246 allows. It is for servers that send their answer in the middle of a
// renegotiation, which OpenSSL accepts and package tls does not.
func handshakeOnce(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	config = config.Clone()
	config.Renegotiation = tls.RenegotiateNever
	secure, err := kind.Handshake(ctx, conn, config)
	if err != nil {
		return nil, err
	}
	return declining{secure}, nil
}

// declining reads on after package tls has declined to renegotiate, which it takes for an error.
type declining struct{ net.Conn }

func (d declining) Read(b []byte) (int, error) {
	for range maxDeclined {
		n, err := d.Conn.Read(b)
		if !refusedLocally(err, "no renegotiation") {
			return n, err
		}
	}
	return 0, errors.New("the server keeps asking to renegotiate")
}
