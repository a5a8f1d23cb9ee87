package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"tailscale.com/types/key"

	"warren/internal/waittest"
)

// TestRestartWithTheSameKeysReconnects lets the side that did not restart
// try: it knows nothing, and its session keys are dead. For ten seconds after
// the last answer it trusts them.
func TestRestartWithTheSameKeysReconnects(t *testing.T) {
	waittest.Long(t)
	a, b := pair(t, allowAll(), allowAll())
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "before")
	b.opts.Port = b.Port()
	b.end()
	b.run()
	b.apply(allowAll(), a)
	b.echo(b.at(2200))
	waittest.Until(t, "a has noticed", func() bool { return a.says(within(t, 5*time.Second), b.at(2200), "after") == nil })
}

// TestAnswersAreTrustedForAWhile is how long that takes at most.
func TestAnswersAreTrustedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, peer := newTunnelTracker(), key.NewNode().Public()
		all.markVerified(peer)
		time.Sleep(10*time.Second - 1)
		if !all.isVerified(peer) {
			t.Error("a tunnel that has answered is not trusted")
		}
		time.Sleep(time.Nanosecond)
		if all.isVerified(peer) {
			t.Error("an answer of ten seconds ago is trusted still")
		}
	})
}

func TestRestartedSideReconnectsAtOnce(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	a.echo(a.at(2200))
	b.mustSay(a.at(2200), "before")
	b.opts.Port = b.Port()
	waittest.Soon(t, resendAfter, func() time.Duration {
		b.end()
		b.run()
		b.apply(allowAll(), a)
		begin := time.Now()
		b.mustSay(a.at(2200), "after")
		return time.Since(begin)
	})
}

// resendAfter is when WireGuard sends a handshake again that was lost.
const resendAfter = 5 * time.Second

func TestPeerMovesToAnotherPort(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "before")
	b.end()
	b.run()
	b.apply(allowAll(), a)
	a.apply(allowAll(), b)
	b.echo(b.at(2200))
	ep, _ := b.Endpoints()
	pong, err := a.Ping(waittest.Context(t), b.id)
	if err != nil || pong.Endpoint.Port() != ep[0].Port() {
		t.Errorf("pong %+v, %v; want port %d", pong, err, ep[0].Port())
	}
}

func TestBothOpenAtTheSameTime(t *testing.T) {
	for range 10 {
		a, b := pair(t, allowAll(), allowAll())
		done := make(chan error, 2)
		begin := time.Now()
		go func() { done <- a.Open(waittest.Context(t), b.id) }()
		go func() { done <- b.Open(waittest.Context(t), a.id) }()
		for range 2 {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("open after %v", time.Since(begin))
		a.end()
		b.end()
	}
}

func TestRebindKeepsToLoopbackAndGoesOn(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "before")
	b.sock.Rebind()
	time.Sleep(50 * time.Millisecond) // the bus tells of it
	if err := checkPinned(b.Port()); err != nil {
		t.Error(err)
	}
	a.mustSay(b.at(2200), "after")
}
