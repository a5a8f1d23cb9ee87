package broker

import (
	"errors"
	"testing"

	"warren/session"
)

// Each side refuses a peer that does not hold the certificate that was signed.
func TestTCPTakesTheSignedCertificateOnly(t *testing.T) {
	var certs [3]certificate
	for i := range certs {
		var err error
		if certs[i], err = newCertificate(); err != nil {
			t.Fatal(err)
		}
	}
	own := certs[0]
	signed := certs[1]
	stranger := certs[2]
	for _, r := range []role{roleTechnician, roleDevice} {
		for shown, want := range map[*certificate]error{&signed: nil, &stranger: errCertificate} {
			near, far, err := session.ConnPair(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			done := make(chan struct{})
			go func() {
				defer close(done)
				if s, _, err := startTLS(t.Context(), far, 1-r, *shown, own.fingerprint, nil); err == nil {
					s.Close()
				}
			}()
			s, _, err := startTLS(t.Context(), near, r, own, signed.fingerprint, nil)
			if !errors.Is(err, want) {
				t.Errorf("role %d: got %v, want %v", r, err, want)
			}
			if err == nil {
				s.Close()
			}
			<-done
		}
	}
}
