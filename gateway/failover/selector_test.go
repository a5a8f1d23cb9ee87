package failover_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/gateway/failover"
	"warren/mesh/identity"
)

const (
	dead  gatewayv1.Reach = -1
	lost                  = gatewayv1.Reach_REACH_LOST
	quiet                 = gatewayv1.Reach_REACH_QUIET
	good                  = gatewayv1.Reach_REACH_GOOD
)

// fakeSite is a router and the gateways 1, 2 ... of the network "lan".
type fakeSite struct {
	t        *testing.T
	selector *failover.Selector
	firstUse chan struct{}

	mu           sync.Mutex
	says         []gatewayv1.Reach
	sending      bool
	chosen       []byte // without repetitions
	calls, conns int
}

func story(t *testing.T, says []gatewayv1.Reach, tell func(*fakeSite)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &fakeSite{t: t, says: says, sending: true, firstUse: make(chan struct{}, 1)}
		s.selector = failover.New(failover.Config{Router: s, Connect: s.connect})
		s.apply([]identity.NodeID{{1}, {2}, {3}}[:len(says)]...)
		var wg sync.WaitGroup
		wg.Go(func() { _ = s.selector.Run(t.Context()) })
		t.Cleanup(wg.Wait)
		tell(s)
	})
}

func (s *fakeSite) apply(gateways ...identity.NodeID) {
	s.selector.Apply(map[string][]identity.NodeID{"lan": gateways})
}

func (s *fakeSite) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *fakeSite) set(says ...gatewayv1.Reach) { s.locked(func() { s.says = says }) }
func (s *fakeSite) FirstUse() <-chan struct{}   { return s.firstUse }

func (s *fakeSite) Prefer(_ string, g identity.NodeID) {
	s.locked(func() { s.chosen = slices.Compact(append(s.chosen, g[0])) })
}

func (s *fakeSite) Used() (out []string) {
	s.locked(func() {
		s.calls++
		if s.sending {
			out = []string{"lan"}
		}
	})
	return out
}

// connect makes a connection that stays broken once it has met a dead gateway.
func (s *fakeSite) connect(g identity.NodeID) (failover.Ask, func()) {
	s.locked(func() { s.conns++ })
	broken := false
	return func(ctx context.Context) (map[string]gatewayv1.Reach, error) {
		var says gatewayv1.Reach
		s.locked(func() { says = s.says[g[0]-1]; s.calls++ })
		if broken = broken || says == dead; broken {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		time.Sleep(time.Duration(3-g[0]) * 10 * time.Millisecond)
		return map[string]gatewayv1.Reach{"lan": says}, nil
	}, func() { s.locked(func() { s.conns-- }) }
}

// after waits, and checks all choices so far.
func (s *fakeSite) after(seconds float64, want ...byte) {
	s.t.Helper()
	time.Sleep(time.Duration(seconds * float64(time.Second)))
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.chosen, want) {
		s.t.Fatalf("chose %v, want %v", s.chosen, want)
	}
}

func (s *fakeSite) status(gateway byte, unreachable bool) {
	s.t.Helper()
	want := []failover.Status{{Network: "lan", Gateway: identity.NodeID{gateway}, Preferred: identity.NodeID{1}, Unreachable: unreachable}}
	if got := s.selector.Status(); !slices.Equal(got, want) {
		s.t.Errorf("status %v, want %v", got, want)
	}
}

func TestSilenceMovesTrafficAndSteadinessMovesItBack(t *testing.T) {
	story(t, []gatewayv1.Reach{good, good, good}, func(s *fakeSite) {
		s.after(10.1, 1)
		s.set(dead, good, good)
		s.after(2.8, 1)
		s.after(0.5, 1, 2)
		s.status(2, false)
		s.set(good, good, good)
		s.after(14, 1, 2)
		s.after(5, 1, 2, 1)
		s.status(1, false)
	})
}

func TestFirstGatewayIsDeadAtFirstUse(t *testing.T) {
	story(t, []gatewayv1.Reach{dead, lost, good}, func(s *fakeSite) {
		s.after(1, 1)
		s.status(1, false)
		s.after(2.3, 1, 3)
	})
}

func TestALooseCableDoesNotFlap(t *testing.T) {
	story(t, []gatewayv1.Reach{good, good}, func(s *fakeSite) {
		s.after(5.1, 1)
		s.set(lost, good)
		s.after(1.3, 1, 2)
		s.set(good, good)
		s.after(20, 1, 2, 1)
		for range 40 {
			s.set(lost, good)
			s.after(2, 1, 2, 1, 2)
			s.set(good, good)
			s.after(20, 1, 2, 1, 2)
		}
		s.after(12, 1, 2, 1, 2, 1)
	})
}

func TestAnOutageOfTheOwnLinkMovesNothing(t *testing.T) {
	story(t, []gatewayv1.Reach{good, good}, func(s *fakeSite) {
		s.after(5.5, 1)
		for i := range 6 {
			s.set(dead, good) // the second gets one more answer through
			s.after(1, 1)
			s.set(dead, dead)
			s.after(float64(10+i), 1)
			s.status(1, true)
			s.set(good, good)
			s.after(10, 1)
			s.status(1, false)
		}
	})
}

func TestWhereNoneIsGood(t *testing.T) {
	story(t, []gatewayv1.Reach{quiet, quiet}, func(s *fakeSite) {
		s.after(30, 1)
		s.status(1, false)
		s.set(dead, lost)
		s.after(4, 1, 2)
		s.status(2, true)
		s.set(quiet, lost)
		s.after(4, 1, 2, 1)
		s.set(quiet, good)
		s.after(4.5, 1, 2, 1, 2)
	})
}

func TestGatewaysComeAndGo(t *testing.T) {
	story(t, []gatewayv1.Reach{good}, func(s *fakeSite) {
		s.after(29, 1)
		s.status(1, false)
		s.set(dead, good)
		s.after(4, 1)
		s.status(1, true)
		s.apply(identity.NodeID{1}, identity.NodeID{2})
		s.after(3.5, 1, 2)
		s.apply(identity.NodeID{1})
		s.after(1, 1, 2, 1)
		s.apply()
		s.after(1, 1, 2, 1)
		if got := s.selector.Status(); got != nil {
			s.t.Errorf("status of a network that is gone: %v", got)
		}
	})
}

func TestAnIdleMemberDoesNothing(t *testing.T) {
	story(t, []gatewayv1.Reach{good, good}, func(s *fakeSite) {
		s.after(5, 1)
		s.locked(func() { s.sending = false })
		s.after(62, 1)
		s.locked(func() { s.calls = 0 })
		s.set(lost, good)
		s.after(3600, 1)
		s.locked(func() {
			s.sending = true
			if s.calls != 0 || s.conns != 0 {
				s.t.Errorf("%d calls and %d connections while idle", s.calls, s.conns)
			}
		})
		s.firstUse <- struct{}{}
		s.after(0.3, 1, 2)
	})
}

func TestAHostThatWakesMovesNothing(t *testing.T) {
	story(t, []gatewayv1.Reach{quiet, quiet}, func(s *fakeSite) {
		s.after(30, 1)
		s.set(quiet, good) // the second notices first
		s.after(2, 1)
		s.set(good, good)
		s.after(30, 1)
		s.set(quiet, good) // a dead switch
		s.after(1.3, 1, 2)
	})
}
