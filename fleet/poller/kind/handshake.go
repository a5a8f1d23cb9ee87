package kind

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

// ErrClientCertificate is the failure of a handshake with a server whose own certificate was
// accepted, and which then asked for the client's.
var ErrClientCertificate = errors.New("the server wants a client certificate, which warren cannot send; a source of the kind tls watches it without one")

// Handshake makes conn a TLS client. The caller closes conn, also after an error.
func Handshake(ctx context.Context, conn net.Conn, config *tls.Config) (*tls.Conn, error) {
	asked := false
	config = config.Clone()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		asked = true
		return &tls.Certificate{}, nil
	}
	secure := tls.Client(conn, config)
	err := secure.HandshakeContext(ctx)
	if err != nil && asked && ctx.Err() == nil {
		return nil, ErrClientCertificate
	}
	return secure, err
}
