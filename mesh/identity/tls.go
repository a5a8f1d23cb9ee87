package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

// ErrPeer is wrapped by every error with which this package rejects a TLS peer.
var ErrPeer = errors.New("peer not acceptable")

// WrongNodeError says that a server has shown another node's key. It has not proved that it holds
// that key.
type WrongNodeError struct{ Node, Expected NodeID }

func (e *WrongNodeError) Error() string {
	return fmt.Sprintf("node %s answered where %s was expected: %v", e.Node.Short(), e.Expected.Short(), ErrPeer)
}

// Unwrap returns ErrPeer.
func (e *WrongNodeError) Unwrap() error { return ErrPeer }

// Certificate returns a self-signed TLS certificate for k, which is the same on every call. It
// contains only the given DNS names, for clients that compare names. It is valid at any time (RFC
// 5280, 4.1.2.5), because a machine with a wrong clock must be reachable to be repaired.
func Certificate(k NodeKey, names ...string) (tls.Certificate, error) {
	if k.IsZero() {
		return tls.Certificate{}, errors.New("make certificate: no node key")
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "warren"},
		NotBefore:    time.Date(1970, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:     names,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, k.Public(), k.Signer())
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make certificate: %w", err)
	}

	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read own certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: k.Signer(), Leaf: leaf}, nil
}

// PeerCheck decides whether to accept the peer that holds key for the negotiated protocol. It is
// called in each handshake, on the handshake's goroutine.
type PeerCheck func(peer NodeID, key ed25519.PublicKey, proto string) error

// ServerConfig returns a server configuration for TLS 1.3 without resumption. It requires a client
// certificate and one of the ALPN protocols protos, and calls check for each peer.
func ServerConfig(k NodeKey, protos []string, check PeerCheck) (*tls.Config, error) {
	if check == nil {
		return nil, errors.New("TLS server without a check of its peers")
	}
	cfg, err := commonTLSConfig(k, protos, check)
	if err != nil {
		return nil, err
	}

	// No authority signs certificates here, so there is no chain to verify;
	// the handshake still verifies that the client holds the key.
	cfg.ClientAuth = tls.RequireAnyClientCert
	return cfg, nil
}

// ClientConfig returns a client configuration for TLS 1.3 without resumption. It requires one of
// the ALPN protocols protos, and accepts only the node want as the server.
func ClientConfig(k NodeKey, protos []string, want NodeID) (*tls.Config, error) {
	if want.IsZero() {
		return nil, errors.New("TLS client without an expected node")
	}

	cfg, err := commonTLSConfig(k, protos, func(peer NodeID, _ ed25519.PublicKey, _ string) error {
		if peer != want {
			return &WrongNodeError{Node: peer, Expected: want}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	// This skips the checks of the chain and the host name, neither of which exists
	// here. VerifyConnection pins the key instead, and the handshake verifies
	// that the server holds it.
	cfg.InsecureSkipVerify = true
	return cfg, nil
}

func commonTLSConfig(k NodeKey, protos []string, check PeerCheck) (*tls.Config, error) {
	if len(protos) == 0 || slices.Contains(protos, "") {
		return nil, errors.New("TLS without a protocol to agree on")
	}
	cert, err := Certificate(k)
	if err != nil {
		return nil, err
	}

	protos = slices.Clone(protos)
	return &tls.Config{
		Certificates:           []tls.Certificate{cert},
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protos,
		SessionTicketsDisabled: true,
		// Unlike VerifyPeerCertificate, this also runs for a resumed session.
		VerifyConnection: func(cs tls.ConnectionState) error {
			peer, key, err := PeerOf(cs)
			if err != nil {
				return err
			}

			// crypto/tls lets a peer without ALPN pass.
			if !slices.Contains(protos, cs.NegotiatedProtocol) {
				return fmt.Errorf("no protocol in common with node %s: %w", peer.Short(), ErrPeer)
			}
			return check(peer, key, cs.NegotiatedProtocol)
		},
	}, nil
}

// PeerOf returns the ID and key of a connection's peer, which must have sent exactly one
// certificate, with an Ed25519 key. The rest of the certificate is ignored.
func PeerOf(cs tls.ConnectionState) (NodeID, ed25519.PublicKey, error) {
	if len(cs.PeerCertificates) != 1 {
		return NodeID{}, nil, fmt.Errorf("%d certificates, want one: %w", len(cs.PeerCertificates), ErrPeer)
	}

	key, ok := cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	if !ok || len(key) != ed25519.PublicKeySize {
		return NodeID{}, nil, fmt.Errorf("a certificate without an Ed25519 key: %w", ErrPeer)
	}
	return NodeIDOf(key), key, nil
}
