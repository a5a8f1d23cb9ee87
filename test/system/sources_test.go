//go:build unix

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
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
