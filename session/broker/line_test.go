package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/sessiontest"
)

// wire joins sockets in memory, so that what goes over it does so in virtual
// time (testing/synctest).
type wire struct {
	mu     sync.Mutex
	gates  map[netip.AddrPort]*gate
	random *rand.Rand // decides which packets are lost
}

// gate is a socket whose packets stop when it is shut, and of which some are
// lost. It is no *net.UDPConn, as netstack's sockets are none.
type gate struct {
	wire    *wire
	address netip.AddrPort
	in      chan datagram
	gone    chan struct{}
	once    sync.Once
	shut    atomic.Bool
	lose    atomic.Int64 // of a thousand
	longest atomic.Int64
	line    atomic.Pointer[delayLine] // nil delivers at once
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func (w *wire) open() *gate {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gates == nil {
		w.gates = map[netip.AddrPort]*gate{}
	}
	address := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(1+len(w.gates)))
	g := &gate{wire: w, address: address, in: make(chan datagram, 256), gone: make(chan struct{})}
	w.gates[address] = g
	return g
}

func (g *gate) WriteTo(b []byte, to net.Addr) (int, error) {
	g.longest.Store(max(g.longest.Load(), int64(len(b))))
	g.wire.mu.Lock()
	other := g.wire.gates[to.(*net.UDPAddr).AddrPort()]
	lost := g.wire.random.Int64N(1000) < g.lose.Load()
	g.wire.mu.Unlock()
	if other == nil || g.shut.Load() || lost {
		return len(b), nil
	}

	packet := datagram{bytes.Clone(b), g.address}
	arrive := func() {
		select {
		case other.in <- packet:
		default: // as where a socket's buffer is full
		}
	}
	if line := g.line.Load(); line != nil {
		line.carry(len(b), arrive)
	} else {
		arrive()
	}
	return len(b), nil
}

func (g *gate) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case d := <-g.in:
		// Each packet has an instant of its own. Where the peer's ABORT meets this side's
		// close, pion waits for a timer under a lock, and virtual time would stand still.
		time.Sleep(time.Nanosecond)
		return copy(b, d.data), net.UDPAddrFromAddrPort(d.from), nil
	case <-g.gone:
		return 0, nil, net.ErrClosed
	}
}

func (g *gate) Close() error {
	g.once.Do(func() { close(g.gone) })
	return nil
}

func (g *gate) LocalAddr() net.Addr              { return net.UDPAddrFromAddrPort(g.address) }
func (g *gate) SetDeadline(time.Time) error      { return nil }
func (g *gate) SetReadDeadline(time.Time) error  { return nil }
func (g *gate) SetWriteDeadline(time.Time) error { return nil }

// gated is a Pair whose two sockets are gates. It is for virtual time.
func gated(t *testing.T, silence time.Duration, kinds ...session.Kind) (*sessiontest.Pair, []*gate) {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // in which the timers of what has ended end, too
	w := wire{random: faulttest.Rand(t)}
	gates := []*gate{w.open(), w.open()}
	technician, device := sessiontest.NewHubOn(t, gates[0], silence), sessiontest.NewHubOn(t, gates[1], silence)
	return sessiontest.NewPairOver(t, technician, device, kinds...), gates
}

// TestPacketsFitTheOverlay: an overlay packet is 1280 bytes, of which IPv6 and
// UDP take 48.
func TestPacketsFitTheOverlay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		p, gates := gated(t, 0, source{count: 20, size: session.MaxMessage, sent: &sent})
		c := dial(t, p, "source")
		for {
			if _, err := c.Stream().Receive(t.Context()); err != nil {
				break
			}
		}
		for i, g := range gates {
			if n := g.longest.Load(); n > 1280-48 || n == 0 {
				t.Errorf("side %d sent a packet of %d bytes", i, n)
			}
		}
	})
}

// TestLoss opens and uses sessions on a bad line.
func TestLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, gates := gated(t, 0, echo{})
		for _, g := range gates {
			g.lose.Store(30)
		}
		for i := range 3 {
			start := time.Now()
			c := dial(t, p, "echo")
			opened := time.Since(start)
			for j := range 60 {
				want := fmt.Sprint(j)
				if err := c.Stream().Send(t.Context(), []byte(want)); err != nil {
					t.Fatal(err)
				}
				if got, err := c.Stream().Receive(t.Context()); err != nil || string(got) != want {
					t.Fatalf("session %d message %d: %q, %v", i, j, got, err)
				}
			}
			t.Logf("opened in %s, 60 echoes in %s", opened, time.Since(start)-opened)
			c.Close()
		}
	})
}

// TestOutage: a wire that is dead for a few seconds costs no more than that.
func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, gates := gated(t, 0, echo{})
		c := dial(t, p, "echo")
		for _, g := range gates {
			g.shut.Store(true)
		}
		for i := range 10 {
			if err := c.Stream().Send(t.Context(), []byte{byte(i)}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(4 * time.Second)
		for _, g := range gates {
			g.shut.Store(false)
		}
		start := time.Now()
		for i := range 10 {
			if got, err := c.Stream().Receive(t.Context()); err != nil || len(got) != 1 || got[0] != byte(i) {
				t.Fatalf("message %d is %v, %v", i, got, err)
			}
		}
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("the session went on %s after the wire", took)
		}
	})
}

// TestVanishing cuts the wire under a session; both sides must notice, and who
// closes a session there is not kept for long.
func TestVanishing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silence = time.Second
		p, gates := gated(t, silence, echo{})
		c, twin := dial(t, p, "echo"), dial(t, p, "echo")
		if err := c.Stream().Send(t.Context(), []byte("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Stream().Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, g := range gates {
			g.shut.Store(true)
		}
		start := time.Now()
		twin.Close()
		if took := time.Since(start); took > 800*time.Millisecond {
			t.Errorf("closing took %s", took)
		}
		if _, err := c.Stream().Receive(t.Context()); !errors.Is(err, session.ErrLost) {
			t.Errorf("the technician is told %v", err)
		}
		waittest.Until(t, "the device has noticed", func() bool { return len(p.Broker.Sessions()) == 0 })
		if took := time.Since(start); took > 2*silence {
			t.Errorf("noticed after %s", took)
		}
	})
}

// TestRestartedPeer: whichever node is killed and comes back, the other learns of it
// long before the silence is over.
func TestRestartedPeer(t *testing.T) {
	for restarted, name := range []string{"technician", "device"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, gates := gated(t, 0, echo{})
				c := dial(t, p, "echo")
				time.Sleep(time.Second)
				old := gates[restarted]
				old.shut.Store(true)
				next := &gate{wire: old.wire, address: old.address, in: make(chan datagram, 256), gone: make(chan struct{})}
				old.wire.mu.Lock()
				old.wire.gates[old.address] = next
				old.wire.mu.Unlock()
				sessiontest.NewHubOn(t, next, 0)
				start := time.Now()
				if name == "technician" {
					waitEnd(t, p, 1)
				} else if _, err := c.Stream().Receive(t.Context()); !errors.Is(err, session.ErrLost) {
					t.Errorf("the technician is told %v", err)
				}
				if took := time.Since(start); took > 3*time.Second {
					t.Errorf("noticed after %s", took)
				}
			})
		})
	}
}

// TestDropOverWebRTC: the device learns at once of a loss, and of no orderly end.
func TestDropOverWebRTC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := gated(t, 0, echo{})
		c := dial(t, p, "echo")
		time.Sleep(time.Second)
		start := time.Now()
		c.Drop()
		c.Close()
		waitEnd(t, p, 1)
		events := p.Events()
		if err, took := events[len(events)-1].Err, time.Since(start); !errors.Is(err, session.ErrLost) || took > time.Second {
			t.Errorf("the session ended after %s with %v", took, err)
		}
	})
}

// TestRevokedIsOverWithinASecond, on both sides, also where the technician takes
// nothing.
func TestRevokedIsOverWithinASecond(t *testing.T) {
	for _, verb := range []string{"echo", "source"} {
		t.Run(verb, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, _ := gated(t, 0, echo{}, source{count: 1 << 20, size: session.MaxMessage, sent: new(atomic.Int64)})
				c := dial(t, p, verb)
				time.Sleep(time.Second)
				plan := p.Plan()
				plan.Grants = nil
				start := time.Now()
				p.Broker.Apply(plan)
				waitEnd(t, p, 1)
				for {
					if _, err := c.Stream().Receive(t.Context()); err != nil {
						break
					}
				}
				if took := time.Since(start); took > time.Second {
					t.Errorf("it went on for %s", took)
				}
			})
		})
	}
}
