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
	// checkInterval is how often the certificate files are read or, with ACME, how often the
	// renewal time is compared with the wall clock. A single long timer would stand still while a
	// laptop sleeps.
	checkInterval = 5 * time.Second
	// firstRetry and longestRetry bound the pause after a failed order. With these pauses, at most
	// four orders fail in an hour. Let's Encrypt allows five.
	firstRetry   = 5 * time.Minute
	longestRetry = 6 * time.Hour
	// preferredLead is how long before its expiry a certificate should be renewed, to leave a week
	// before the alert CertificateExpiring fires.
	preferredLead = expiryWarning + 7*24*time.Hour
)

// maintainCertificate renews and stores the certificate until ctx ends.
func (s *site) maintainCertificate(ctx context.Context) {
	renew := s.reloadFiles
	if s.usesACME() {
		schedule := newOrderSchedule(s.ownCertificate())
		renew = func() error { return s.orderIfDue(ctx, schedule) }
	}

	// Each round renews the certificate if that is due, and saves it if it differs from the one
	// saved last.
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

// setFailure records the outcome of the latest renewal. It logs only the first of a series of
// failures.
func (s *site) setFailure(err error) {
	if err == nil {
		s.failure.Store(nil)
		return
	}
	if s.failure.Swap(fault.Of(err)) == nil {
		s.machine.Log.Warn("certificate of the public name not renewed", "err", err)
	}
}

// orderIfDue orders a certificate if the schedule says so. It returns the error of the latest
// order, even if that order was made by an earlier call.
func (s *site) orderIfDue(ctx context.Context, schedule *orderSchedule) error {
	s.followRenewalInfo(ctx, schedule)
	if time.Now().Before(schedule.nextOrder) {
		return schedule.lastErr
	}
	if !s.technicianHasAccess() {
		return fault.New(fault.Denied, "this machine's technician no longer has access").Try("warren console publish --off")
	}

	certificate, err := s.orderCertificate(ctx)
	if err == nil {
		s.certificate.Store(certificate)
	}
	schedule.recordOrder(time.Now(), s.certificate.Load(), err)
	return err
}

// orderSchedule says when the next certificate is ordered.
type orderSchedule struct {
	nextOrder time.Time // by the wall clock
	nextARI   time.Time // when the authority is next asked whether to renew earlier
	lastErr   error     // nil unless the latest order failed
	backoff   retry.Backoff
}

// renewalLead returns how long before its expiry a certificate is renewed, given the time for which
// it is valid. The lead is a third of that time. It is raised to preferredLead if that is no more
// than half of the time.
func renewalLead(validity time.Duration) time.Duration {
	if validity < 2*preferredLead {
		return validity / 3
	}
	return max(validity/3, preferredLead)
}

// newOrderSchedule plans the renewal of current. If current is nil, an order is due at once.
func newOrderSchedule(current *tls.Certificate) *orderSchedule {
	s := &orderSchedule{backoff: retry.Backoff{First: firstRetry, Max: longestRetry}}
	if current != nil {
		s.nextOrder = current.Leaf.NotAfter.Add(-renewalLead(validityPeriod(current)))
	}
	return s
}

// recordOrder plans the next order from the outcome of the latest one. current is the certificate
// in use after that order, or nil if there is none.
func (s *orderSchedule) recordOrder(now time.Time, current *tls.Certificate, err error) {
	now = now.Round(0) // drops the monotonic clock
	s.lastErr = err

	if err == nil {
		s.backoff.Reset()
		// Wait an hour, to limit the orders if the authority always advises a renewal.
		s.nextARI = now.Add(time.Hour)
		// Count the validity from now. Otherwise a certificate that is dated far back would be due
		// at once.
		s.nextOrder = current.Leaf.NotAfter.Add(-renewalLead(current.Leaf.NotAfter.Sub(now)))
		return
	}

	pause := s.backoff.Next()
	if current != nil { // a short-lived certificate still gets ten attempts
		pause = min(pause, validityPeriod(current)/30)
	}
	s.nextOrder = now.Add(pause)
}

func validityPeriod(c *tls.Certificate) time.Duration { return c.Leaf.NotAfter.Sub(c.Leaf.NotBefore) }

func sameChain(a, b *tls.Certificate) bool {
	return a != nil && b != nil && slices.EqualFunc(a.Certificate, b.Certificate, bytes.Equal)
}

// certificateFile is the stored form of a certificate. Chain and Key are PEM.
type certificateFile struct {
	// Source is the ACME directory or the file that the certificate came from.
	Source string `json:"source"`
	Chain  []byte `json:"chain"`
	Key    []byte `json:"key"`
}

// loadStoredCertificate puts the stored certificate into use, if there is one for this name.
func (s *site) loadStoredCertificate() {
	var stored certificateFile
	if s.Name == "" || readJSON(s.machine.Files.PublicKeyPairPath(), &stored) != nil {
		return
	}
	certificate, err := tls.X509KeyPair(stored.Chain, stored.Key)
	if err != nil || certificate.Leaf.VerifyHostname(s.Name) != nil {
		return
	}

	// A certificate from another source is served for now. Marking it as inherited makes an order
	// due at once.
	if s.usesACME() && stored.Source != s.certificateSource() {
		s.inherited.Store(&certificate)
	}
	s.certificate.Store(&certificate)
}

// ownCertificate returns the certificate in use. It returns nil if there is none, or if the
// certificate was inherited from an earlier source.
func (s *site) ownCertificate() *tls.Certificate {
	if certificate := s.certificate.Load(); !sameChain(certificate, s.inherited.Load()) {
		return certificate
	}
	return nil
}

// storeCertificate saves the certificate with its key for the next start. It also writes the chain
// alone to the file that monitoring watches.
func (s *site) storeCertificate(certificate *tls.Certificate) error {
	chain, key, err := encodePEM(certificate)
	if err != nil {
		return err
	}
	if err := writeJSON(s.machine.Files.PublicKeyPairPath(), certificateFile{Source: s.certificateSource(), Chain: chain, Key: key}); err != nil {
		return err
	}
	return disk.Save(s.machine.Files.PublicCertificatePath(), chain)
}

// removeStoredCertificate deletes the files that storeCertificate writes. It ignores errors,
// because the files seldom exist and the next start tries again.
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
