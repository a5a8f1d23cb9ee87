package redfish_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/redfish"
)

func TestLoginsNeverPileUp(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		noBasic, noSessions bool
		// The poll's time runs out during a request whose path ends so.
		endsAt       string
		failsLogouts bool
		logins, open int
	}{
		"both ways":             {},
		"only Basic":            {noSessions: true},
		"only sessions":         {noBasic: true, logins: 5},
		"timeout in a part":     {noBasic: true, endsAt: "Thermal", logins: 5},
		"timeout in the system": {noBasic: true, endsAt: "Systems/1/", logins: 5},
		"timeout in the login":  {noBasic: true, endsAt: "Sessions", logins: 5},
		"no logout":             {noBasic: true, failsLogouts: true, logins: 1, open: 1},
	} {
		s := newStandIn(t, nil)
		p := s.prober()
		for range 5 {
			ctx, timeOut := context.WithCancel(t.Context())
			s.with(func() {
				s.noBasic, s.noSessions = c.noBasic, c.noSessions
				s.before = func(w http.ResponseWriter, r *http.Request) bool {
					if c.endsAt != "" && strings.HasSuffix(r.URL.Path, c.endsAt) {
						timeOut()
					}
					if c.failsLogouts && r.Method == http.MethodDelete {
						w.WriteHeader(http.StatusServiceUnavailable)
						return true
					}
					return false
				}
			})
			if err := p.Poll(ctx, kind.NewReading()); err != nil && c.endsAt == "" {
				t.Errorf("%s: %v", name, err)
			}
			timeOut()
		}
		s.with(func() {
			if s.logins != c.logins || len(s.open) != c.open {
				t.Errorf("%s: %d logins, of which %d are open", name, s.logins, len(s.open))
			}
		})
	}
}

func TestASlowPartDoesNotHoldUpTheOthers(t *testing.T) {
	t.Parallel()
	if k := redfish.Kind(); k.Timeout != 55*time.Second || !k.MayOverrun {
		t.Errorf("a poll may take %s; longer than its interval: %t", k.Timeout, k.MayOverrun)
	}
	s, others := newStandIn(t, nil), make(chan bool, 3)
	s.with(func() {
		s.before = func(_ http.ResponseWriter, r *http.Request) bool {
			switch strings.TrimPrefix(r.URL.Path, "/redfish/v1/") {
			case "Thermal":
				for range cap(others) {
					select {
					case <-others:
					case <-r.Context().Done():
					}
				}
			case "Power", "Drive", "Entries":
				others <- true
			}
			return false
		}
	})
	if r, unread := s.poll(s.prober()); unread != "" || readings(r)["warren_sensor_celsius CPU"] != 40 {
		t.Error(unread, readings(r))
	}
}

func TestAWrongPasswordIsNotTriedAgainAtOnce(t *testing.T) {
	t.Parallel()
	for _, noSessions := range []bool{false, true} {
		s := newStandIn(t, nil)
		s.with(func() { s.noSessions = noSessions })
		d := s.device()
		d.Secret = "wrong"
		p := kindtest.Open(t, redfish.Kind(), d)
		for range 10 {
			if _, err := kindtest.Poll(t, p); !strings.HasPrefix(fmt.Sprint(err), "login refused") {
				t.Fatal(err)
			}
		}
		s.with(func() {
			if s.refused > 2 {
				t.Errorf("%d logins were refused", s.refused)
			}
		})
	}
}

func TestThePasswordGoesOnlyToATrustedCertificate(t *testing.T) {
	t.Parallel()
	s := newStandIn(t, nil)
	s.with(func() {
		s.before = func(http.ResponseWriter, *http.Request) bool { t.Error("it was asked"); return true }
	})
	d := s.device()
	delete(d.Options, "insecure")
	if _, err := kindtest.Poll(t, kindtest.Open(t, redfish.Kind(), d)); !strings.Contains(fmt.Sprint(err), "--fingerprint") {
		t.Error(err)
	}
}
