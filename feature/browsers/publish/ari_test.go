package publish

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"warren/node/host/hosttest"
)

// The authority is a fake, since Debian's pebble has no renewal information. It refuses all orders.
func TestTheAuthorityCanBringARenewalForward(t *testing.T) {
	now := time.Now()
	window := func(start, end time.Duration) string {
		return fmt.Sprintf(`{"suggestedWindow": {"start": %q, "end": %q}}`, now.Add(start).Format(time.RFC3339), now.Add(end).Format(time.RFC3339))
	}
	// The key identifier, the serial number and the path below are the example of RFC 9773.
	issuer, _ := hex.DecodeString("69885B6B87464041E1B37B847BA0AE2CDE01C8D4")
	leaf := &x509.Certificate{AuthorityKeyId: issuer, SerialNumber: big.NewInt(0x87654321), NotBefore: now, NotAfter: now.Add(90 * day)}

	for name, c := range map[string]struct {
		answer string
		due    time.Duration
	}{
		"revoked":         {window(-2*time.Hour, -time.Hour), 0},
		"earlier":         {window(3*day, 3*day+time.Hour), 3 * day},
		"later":           {window(95*day, 96*day), 60 * day},
		"an empty window": {window(-day, -day), 60 * day},
		"no window":       {"{}", 60 * day},
		"no JSON":         {"<html>", 60 * day},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			mux := http.NewServeMux()
			mux.HandleFunc("/dir", func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, `{"renewalInfo": "http://%s/ari/"}`, r.Host)
			})
			mux.HandleFunc("/ari/aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE", func(w http.ResponseWriter, _ *http.Request) {
				asked.Add(1)
				fmt.Fprint(w, c.answer)
			})
			fakeAuthority := httptest.NewServer(mux)
			defer fakeAuthority.Close()

			key, err := newAccountKey()
			if err != nil {
				t.Fatal(err)
			}
			s := newSite(&hosttest.New(t).Host.Machine, settings{Name: publicName, Directory: fakeAuthority.URL + "/dir", AccountKey: key})
			s.certificate.Store(&tls.Certificate{Leaf: leaf})
			orders := newOrderSchedule(s.ownCertificate())
			for range 2 {
				if err := s.orderIfDue(t.Context(), orders); (err != nil) != (c.due == 0) {
					t.Errorf("the order ends with %v", err)
				}
			}
			if due := orders.nextOrder.Sub(now); due < 0 || due.Round(day) != c.due || asked.Load() != 1 {
				t.Errorf("after %d requests, the next order is due in %s", asked.Load(), due)
			}
		})
	}
}
