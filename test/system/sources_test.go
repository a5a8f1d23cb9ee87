//go:build unix

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/test/harness"
)

// service is a web server that counts the requests for each path.
type service struct {
	*httptest.Server
	t *testing.T

	mu      sync.Mutex
	polls   map[string]int
	failing bool
}

const serviceToken = "open-sesame"

// newService answers /private only to those who have serviceToken.
func newService(t *testing.T) *service {
	s := &service{t: t, polls: map[string]int{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if r.URL.Path == "/private" && r.Header.Get("Authorization") != "Bearer "+serviceToken {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		s.polls[r.URL.Path]++
		if s.failing {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *service) fail(failing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing = failing
}

func (s *service) count(path string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.polls[path]
}

// isPolled waits for n more requests.
func (s *service) isPolled(path string, n int, limit time.Duration, when string) {
	s.t.Helper()
	began, want := time.Now(), s.count(path)+n
	until(s.t, limit, path+" is polled "+when, func() bool { return s.count(path) >= want })
	s.t.Logf("%s was polled %d times %s, in %s", path, n, when, time.Since(began).Round(time.Millisecond))
}

type polledSource struct{ Name, State, Reason, Poller string }

// shows waits until a source is in a state, for a reason with these words.
func (o *daemon) shows(name, state, reason string) (s polledSource) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, fmt.Sprintf("%s shows %s as %s %s", o.name, name, state, reason), func() bool {
		err := json.Unmarshal([]byte(o.run("--json", "sources", "show", name).Stdout), &s)
		return err == nil && s.State == state && strings.Contains(s.Reason, reason)
	})
	return s
}

// addsSource is refused until all controllers run this build, and says which to upgrade.
// From then on a poller of this build polls, and an older one does once it is upgraded.
func (u *upgrade) addsSource() {
	u.t.Helper()
	if !u.runs(u.anna) || runtime.GOOS != "linux" {
		return
	}
	kiosk, web := u.devices[0], u.devices[1]
	if u.polled == nil {
		u.polled = newService(u.t)
	}
	adds := func(name string, flags ...string) harness.Result {
		return u.anna.run(append([]string{"sources", "add", "http", name, u.polled.URL + "/" + name, "--every", "1s", "--poller", web.name}, flags...)...)
	}
	switch {
	case slices.ContainsFunc(u.controllers, func(o *daemon) bool { return !u.runs(o) }):
		until(u.t, timeout, "anna is told which controller to upgrade", func() bool {
			r := adds("early")
			return r.Code == 6 && strings.Contains(r.Stderr, "try: upgrade hq")
		})
	case !u.runs(web):
		until(u.t, timeout, "the controllers take sources", func() bool { return adds("shared", "--poller", kiosk.name).Code == 0 })
		if r := adds("waiting"); r.Code != 0 {
			u.t.Fatal(r)
		}
		if by := u.anna.shows("shared", "online", "").Poller; by != kiosk.name {
			u.t.Errorf("the source is polled by %s", by)
		}
		u.anna.shows("waiting", "unknown", "")
		u.anna.refused(6, "too old", "sources", "test", "waiting")
		if n := u.polled.count("/waiting"); n > 0 {
			u.t.Errorf("the source of an older poller was polled %d times", n)
		}
	default:
		u.anna.shows("waiting", "online", "")
	}
}
