package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"warren/programs/poller/kind"
)

// maxDeclined bounds the requests to renegotiate that come in a row.
const maxDeclined = 8

// refusedLocally reports whether package tls has ended a connection with the named alert. It
// compares texts, since the package does not export the alert's type.
func refusedLocally(err error, alert string) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "local error" && failure.Err.Error() == "tls: "+alert
}

// handshakeWithoutRenegotiation makes conn a TLS client for one request. The client declines a
// server's request to renegotiate, as RFC 5246 allows. It is for servers that send their answer in
// the middle of a renegotiation, which OpenSSL accepts and package tls does not.
func handshakeWithoutRenegotiation(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	config = config.Clone()
	config.Renegotiation = tls.RenegotiateNever
	secure, err := kind.Handshake(ctx, conn, config)
	if err != nil {
		return nil, err
	}
	return decliningConn{secure}, nil
}

// decliningConn goes on reading after package tls has declined to renegotiate, which that package
// reports as an error.
type decliningConn struct{ net.Conn }

func (d decliningConn) Read(b []byte) (int, error) {
	for range maxDeclined {
		n, err := d.Conn.Read(b)
		if !refusedLocally(err, "no renegotiation") {
			return n, err
		}
	}
	return 0, errors.New("the server keeps asking to renegotiate")
}
