package kind

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

// ErrClientCertificate means that a handshake failed after the server's certificate was accepted
// and the server asked for a client certificate.
var ErrClientCertificate = errors.New("the server wants a client certificate, which warren cannot send; a source of the kind tls watches it without one")

// Handshake performs a client's TLS handshake on conn. The caller closes conn, also after an error.
func Handshake(ctx context.Context, conn net.Conn, config *tls.Config) (*tls.Conn, error) {
	certificateRequested := false
	config = config.Clone()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		certificateRequested = true
		return &tls.Certificate{}, nil
	}

	secure := tls.Client(conn, config)
	err := secure.HandshakeContext(ctx)
	if err != nil && certificateRequested && ctx.Err() == nil {
		return nil, ErrClientCertificate
	}
	return secure, err
}
