package fetch

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"warren/programs/poller/kind"
)

// maxDeclinedRenegotiations bounds how often in a row a server may ask to renegotiate.
const maxDeclinedRenegotiations = 8

// isLocalAlert reports whether err says that crypto/tls has sent the named alert to the server. It
// compares texts, since crypto/tls does not export the alert's type.
func isLocalAlert(err error, alert string) bool {
	opErr, ok := errors.AsType[*net.OpError](err)
	return ok && opErr.Op == "local error" && opErr.Err.Error() == "tls: "+alert
}

// handshakeWithoutRenegotiation makes conn a TLS client for one request. The client declines a
// server's request to renegotiate, as RFC 5246 allows. This is for servers that send their response
// in the middle of a renegotiation, which OpenSSL accepts and crypto/tls does not.
func handshakeWithoutRenegotiation(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	config = config.Clone()
	config.Renegotiation = tls.RenegotiateNever
	secure, err := kind.Handshake(ctx, conn, config)
	if err != nil {
		return nil, err
	}
	return decliningConn{secure}, nil
}

// decliningConn goes on reading after crypto/tls has declined to renegotiate. crypto/tls reports
// that as an error of Read.
type decliningConn struct{ net.Conn }

func (d decliningConn) Read(b []byte) (int, error) {
	for range maxDeclinedRenegotiations {
		n, err := d.Conn.Read(b)
		if !isLocalAlert(err, "no renegotiation") {
			return n, err
		}
	}
	return 0, errors.New("the server keeps asking to renegotiate")
}
