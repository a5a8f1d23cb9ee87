package engine

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tailscale.com/types/key"

	"warren/internal/testing/waittest"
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

// forgetAnswers puts a's tunnel to b in the state of ten seconds without an answer.
func forgetAnswers(a, b *machine) {
	k := a.view.Load().byID[b.id].key
	a.tunnels.mu.Lock()
	defer a.tunnels.mu.Unlock()
	delete(a.tunnels.verifiedAt, k)
}

func TestADialAfterAPauseDoesNotWaitForTheTunnelsCheck(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "before")

	// This check never ends, and every other waits for it.
	k := a.view.Load().byID[b.id].key
	if err := a.tunnels.beginOpening(waittest.Context(t), k); err != nil {
		t.Fatal(err)
	}
	defer a.tunnels.endOpening(k)

	forgetAnswers(a, b)
	if _, err := a.Dial(waittest.Context(t), "tcp", b.at(2201)); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("a dial to a closed port ended with %v", err)
	}
	a.mustSay(b.at(2200), "after")
	if !a.tunnels.isVerified(k) {
		t.Error("a connection does not verify its tunnel")
	}
}

func TestADialAfterAPauseReachesAPeerThatHasRestarted(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "before")

	b.opts.Port = b.Port()
	b.end()
	forgetAnswers(a, b)
	if _, err := a.Dial(within(t, 200*time.Millisecond), "tcp", b.at(2200)); !errors.Is(err, ErrNoPath) {
		t.Errorf("a dial to a peer that is down ended with %v", err)
	}

	b.run()
	b.apply(allowAll(), a)
	b.echo(b.at(2200))
	a.mustSay(b.at(2200), "after")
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
	waittest.FasterThan(t, resendAfter, func() time.Duration {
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
