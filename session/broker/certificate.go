package broker

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"sync"
	"time"

	"github.com/pion/webrtc/v4"
)

// maxCertificateAge is how long one DTLS certificate serves new sessions.
const maxCertificateAge = 24 * time.Hour

// certificateCache holds the process's DTLS certificate. Making one takes well under a millisecond,
// so it is replaced on demand once it is a day old. The names in the certificate mean nothing:
// peers trust it because its hash is signed.
type certificateCache struct {
	mu        sync.Mutex
	last      certificate
	createdAt time.Time
}

func (c *certificateCache) get(now time.Time) (certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if age := now.Sub(c.createdAt); !c.createdAt.IsZero() && age >= 0 && age < maxCertificateAge {
		return c.last, nil
	}

	fresh, err := newCertificate()
	if err != nil {
		return certificate{}, err
	}
	c.last = fresh
	c.createdAt = now
	return fresh, nil
}

func newCertificate() (certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return certificate{}, fmt.Errorf("make session certificate: %w", err)
	}

	// The dates are wide and fixed. Only pion reads them, and it refuses to use a certificate that
	// has expired by the local clock, however wrong that clock is.
	// Package x509 picks a random serial number. Firefox refuses a second certificate with
	// the same issuer and number.
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "warren"},
		NotBefore: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:  time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return certificate{}, fmt.Errorf("make session certificate: %w", err)
	}

	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		return certificate{}, fmt.Errorf("make session certificate: %w", err)
	}
	return certificate{
		webrtc: webrtc.CertificateFromX509(key, parsed), fingerprint: sha256.Sum256(der),
		tls: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: parsed},
	}, nil
}
