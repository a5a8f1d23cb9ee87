package engine

import (
	"net"
	"sync"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// silencingProxy stands before a relay and can fall silent: it keeps its connections and
// carries nothing more.
type silencingProxy struct {
	net.Listener
	to string

	mu     sync.Mutex
	silent map[net.Conn]bool // the connections there are
	all    bool
}

// proxyBefore puts one before each relay.
func proxyBefore(t *testing.T, m *member) *silencingProxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &silencingProxy{Listener: l, to: m.offer.TLS[0], silent: map[net.Conn]bool{}}
	m.offer.TLS = []string{l.Addr().String()}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go d.pass(c)
		}
	}()
	return d
}

func (d *silencingProxy) pass(c net.Conn) {
	defer c.Close()
	inside, err := net.Dial("tcp", d.to)
	if err != nil {
		return
	}
	defer inside.Close()
	d.mu.Lock()
	d.silent[c] = d.all
	d.mu.Unlock()
	done := make(chan struct{}, 2)
	carry := func(to, from net.Conn) {
		defer func() { done <- struct{}{} }()
		for b := make([]byte, 4096); ; {
			n, err := from.Read(b)
			if d.isSilent(c) {
				n = 0
			}
			if _, werr := to.Write(b[:n]); err != nil || werr != nil {
				return
			}
		}
	}
	go carry(inside, c)
	go carry(c, inside)
	<-done
}

func (d *silencingProxy) isSilent(c net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.silent[c]
}

// fallSilent ends what there is, and what comes where it is for good.
func (d *silencingProxy) fallSilent(forGood bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = forGood
	for c := range d.silent {
		d.silent[c] = true
	}
}

// hears waits until something has come through a relay after a time.
func (m *machine) hears(h *member, after time.Time) {
	m.t.Helper()
	waittest.Until(m.t, "something comes through the relay", func() bool {
		return m.relayHealth.lastPacketTime(m.view.Load().regions.numberByID[h.id]).After(after)
	})
}

// TestHomeFallsSilent has a home that goes on answering STUN and keeps its
// connections, and carries nothing any more.
func TestHomeFallsSilent(t *testing.T) {
	waittest.Long(t)
	one, two := host(t, 1, "one"), host(t, 2, "two")
	all := []*member{one, two}
	proxies := map[*member]*silencingProxy{one: proxyBefore(t, one), two: proxyBefore(t, two)}
	a := start(t, 3, Options{Loopback: true})
	one.knows(all, a)
	two.knows(all, a)
	a.meet(all)
	home := a.atHome(all...)
	other := one
	if home == one {
		other = two
	}
	a.hears(home, time.Time{})
	if a.Home() != home.id {
		t.Fatal("it moved before anything was wrong")
	}
	begin := time.Now()
	proxies[home].fallSilent(true)
	a.atHome(other)
	t.Logf("moved after %v", time.Since(begin)) // make lab has a bound for it
	// Its STUN is as near as ever.
	a.sock.ReSTUN("for a test")
	a.hears(other, time.Now().Add(homeHold/4))
	if a.Home() != other.id {
		t.Error("it went back to one that carries nothing")
	}
	proxies[home].fallSilent(false)
	a.hears(home, time.Now())
	waittest.Until(t, "the first home is worth being one again", func() bool {
		return !a.relayHealth.isAbandoned(a.view.Load().regions.numberByID[home.id])
	})
}

// TestConnectionFallsSilent has no other home than the one to which the
// connection has died.
func TestConnectionFallsSilent(t *testing.T) {
	waittest.Long(t)
	hq := host(t, 1, "hq")
	d := proxyBefore(t, hq)
	a := start(t, 2, Options{Loopback: true})
	hq.knows([]*member{hq}, a)
	a.meet([]*member{hq})
	a.atHome(hq)
	a.hears(hq, time.Time{})
	begin := time.Now()
	d.fallSilent(false)
	a.hears(hq, begin.Add(time.Second))
	t.Logf("connected anew after %v", time.Since(begin))
	if home := a.Home(); home != hq.id {
		t.Errorf("home is %s", home)
	}
}
