package publish

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/node/fault"
	"warren/node/platform"
)

const (
	// checkInterval is how often the files are read, or the time for a renewal is compared with
	// the wall clock. A long timer would stand still while a laptop sleeps.
	checkInterval = 5 * time.Second
	// With these pauses, at most four orders fail in an hour. Let's Encrypt allows five.
	firstRetry   = 5 * time.Minute
	longestRetry = 6 * time.Hour
	// comfortableLead leaves a renewal a week before CertificateExpiring fires.
	comfortableLead = expiryWarning + 7*24*time.Hour
)

// keepCertificate renews and stores the certificate until ctx ends.
func (s *site) keepCertificate(ctx context.Context) {
	renew := s.reloadFiles
	if s.byACME() {
		orders := newSchedule(s.ownCertificate())
		renew = func() error { return s.orderIfDue(ctx, orders) }
	}
	var stored *tls.Certificate
	for {
		err := renew()
		if certificate := s.ownCertificate(); certificate != stored {
			if storeErr := s.storeCertificate(certificate); storeErr != nil {
				err = fault.New(fault.Unavailable, "the certificate cannot be saved: %w", storeErr).Try("check this machine's disk")
			} else {
				stored = certificate
			}
		}
		if ctx.Err() != nil {
			return
		}
		s.setFailure(err)
		if !retry.Pause(ctx, checkInterval) {
			return
		}
	}
}

func (s *site) setFailure(err error) {
	if err == nil {
		s.failure.Store(nil)
		return
	}
	if s.failure.Swap(fault.Of(err)) == nil {
		s.machine.Log.Warn("certificate of the public name not renewed", "err", err)
	}
}

// orderIfDue returns the error of the last order, which may be an earlier one.
func (s *site) orderIfDue(ctx context.Context, orders *schedule) error {
	s.followRenewalInfo(ctx, orders)
	if time.Now().Before(orders.due) {
		return orders.err
	}
	if !s.technicianInForce() {
		return fault.New(fault.Denied, "this machine's technician no longer has access").Try("warren console publish --off")
	}
	certificate, err := s.order(ctx)
	if err == nil {
		s.certificate.Store(certificate)
	}
	orders.record(time.Now(), s.certificate.Load(), err)
	return err
}

// schedule says when the next certificate is ordered.
type schedule struct {
	due     time.Time // by the wall clock
	nextARI time.Time // when the authority is next asked whether to renew earlier
	err     error     // of the last order
	backoff retry.Backoff
}

// renewalLead is how long before its end a certificate is renewed. That is a third of its life, or
// up to a half where this gives comfortableLead.
func renewalLead(life time.Duration) time.Duration {
	if life < 2*comfortableLead {
		return life / 3
	}
	return max(life/3, comfortableLead)
}

// newSchedule plans the renewal of a certificate. Without one, an order is due at once.
func newSchedule(current *tls.Certificate) *schedule {
	s := &schedule{backoff: retry.Backoff{First: firstRetry, Max: longestRetry}}
	if current != nil {
		s.due = current.Leaf.NotAfter.Add(-renewalLead(lifetime(current)))
	}
	return s
}

// record notes how an order has ended. current is the certificate in use afterwards, or nil.
func (s *schedule) record(now time.Time, current *tls.Certificate, err error) {
	now = now.Round(0) // drops the monotonic clock
	s.err = err
	if err == nil {
		s.backoff.Reset()
		s.nextARI = now.Add(time.Hour) // bounds the orders if an authority always advises one
		// Its life counts from now, or one that is dated far back would be due at once.
		s.due = current.Leaf.NotAfter.Add(-renewalLead(current.Leaf.NotAfter.Sub(now)))
		return
	}
	pause := s.backoff.Next()
	if current != nil { // a short-lived certificate still gets ten attempts
		pause = min(pause, lifetime(current)/30)
	}
	s.due = now.Add(pause)
}

func lifetime(c *tls.Certificate) time.Duration { return c.Leaf.NotAfter.Sub(c.Leaf.NotBefore) }

func sameChain(a, b *tls.Certificate) bool {
	return a != nil && b != nil && slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal)
}

// certificateFile is the stored form of a certificate. Chain and Key are PEM.
type certificateFile struct {
	Source string `json:"source"`
	Chain  []byte `json:"chain"`
	Key    []byte `json:"key"`
}

// loadStoredCertificate serves the stored certificate, if there is one for this name.
func (s *site) loadStoredCertificate() {
	var stored certificateFile
	if s.Name == "" || readJSON(s.machine.Files.PublicKeyPairPath(), &stored) != nil {
		return
	}
	certificate, err := tls.X509KeyPair(stored.Chain, stored.Key)
	if err != nil || certificate.Leaf.VerifyHostname(s.Name) != nil {
		return
	}
	if s.byACME() && stored.Source != s.source() {
		s.inherited.Store(&certificate)
	}
	s.certificate.Store(&certificate)
}

// ownCertificate is the certificate in use if it came from this site's source, and otherwise nil.
func (s *site) ownCertificate() *tls.Certificate {
	if certificate := s.certificate.Load(); !sameChain(certificate, s.inherited.Load()) {
		return certificate
	}
	return nil
}

func (s *site) storeCertificate(certificate *tls.Certificate) error {
	chain, key, err := encodePEM(certificate)
	if err != nil {
		return err
	}
	if err := writeJSON(s.machine.Files.PublicKeyPairPath(), certificateFile{Source: s.source(), Chain: chain, Key: key}); err != nil {
		return err
	}
	return disk.Save(s.machine.Files.PublicCertificatePath(), chain)
}

// removeStoredCertificate ignores errors: the files are seldom there, and the next start tries again.
func (s *site) removeStoredCertificate() {
	if _, err := os.Stat(s.machine.Files.PublicKeyPairPath()); err == nil {
		_ = platform.Remove(s.machine.Files.PublicKeyPairPath())
	}
	_ = os.Remove(s.machine.Files.PublicCertificatePath())
}

func encodePEM(certificate *tls.Certificate) (chain, key []byte, err error) {
	for _, der := range certificate.Certificate {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	der, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	return chain, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}
