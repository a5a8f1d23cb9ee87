package broker

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"warren/internal/testing/waittest"
	"warren/session"
)

func loopback(netip.Addr) bool { return true }

// newTestHub runs a Hub on a loopback socket.
func newTestHub(t testing.TB) *Hub {
	t.Helper()
	return newTestHubOn(t, net.IPv4(127, 0, 0, 1))
}

func newTestHubOn(t testing.TB, ip net.IP) *Hub {
	t.Helper()
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
	if err != nil {
		t.Skipf("no socket on %s: %v", ip, err)
	}
	h, err := NewHub(HubConfig{Socket: socket, AllowCandidate: loopback})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("hub: %v", err)
		}
	})
	return h
}

type half struct {
	hub  *Hub
	link *link
	own  credentials
	cert certificate
}

func newHalf(t testing.TB, h *Hub) half {
	p, err := h.openPath()
	if err != nil {
		t.Fatal(err)
	}
	own := newCredentials(p)
	cert, err := h.currentCertificate()
	if err != nil {
		t.Fatal(err)
	}
	l, err := newLink(p, own, cert)
	if err != nil {
		t.Fatal(err)
	}
	return half{h, l, own, cert}
}

func linkPair(t testing.TB, th, dh *Hub) (tech, dev *stream) {
	return connected(t, newHalf(t, th), newHalf(t, dh))
}

func connected(t testing.TB, a, b half) (tech, dev *stream) {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Patience)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- b.link.establish(ctx, roleDevice, peer{a.own, a.cert.fingerprint}) }()
	if err := a.link.establish(ctx, roleTechnician, peer{b.own, b.cert.fingerprint}); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return newStream(a.link), newStream(b.link)
}

// TestLink connects over every kind of address there is; the overlay is IPv6.
func TestLink(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			th, dh := newTestHubOn(t, net.ParseIP(ip)), newTestHubOn(t, net.ParseIP(ip))
			tech, dev := linkPair(t, th, dh)
			if err := dev.Send(t.Context(), []byte("hello")); err != nil {
				t.Fatal(err)
			}
			if m, err := tech.Receive(t.Context()); err != nil || string(m) != "hello" {
				t.Fatalf("got %q, %v", m, err)
			}
			go endWithin(quickCloseTimeout, dev, "enough")
			if _, err := tech.Receive(t.Context()); err == nil || err.Error() != "the session was ended: enough" {
				t.Errorf("the end is %v", err)
			}
			tech.Close()
			waittest.Next(t, "the device's side to close", dev.closed)
		})
	}
}

// A first channel holds up the goroutine that accepts them, as a busy machine can.
// The session is on a second one.
func TestDeviceIsDoneBeforeItsChannelIsAccepted(t *testing.T) {
	ctx := waittest.Context(t)
	a := newHalf(t, newTestHub(t))
	b := newHalf(t, newTestHub(t))
	defer a.link.close()
	resume := make(chan struct{})
	a.link.sctp.OnDataChannelOpened(func(*webrtc.DataChannel) { <-resume })
	connected(t, a, b)
	if err := b.link.openChannel(ctx, roleDevice); err != nil {
		t.Fatal(err)
	}
	dev := newStream(b.link)
	if err := dev.Send(ctx, []byte("done")); err != nil {
		t.Fatal(err)
	}
	go dev.Close()
	select {
	case <-dev.closed:
		t.Error("the device has hung up")
	case <-time.After(flushStallTimeout / 5):
	}
	close(resume)
	if err := a.link.openChannel(ctx, roleTechnician); err != nil {
		t.Fatal(err)
	}
	if m, err := newStream(a.link).Receive(ctx); err != nil || string(m) != "done" {
		t.Errorf("got %q, %v", m, err)
	}
	a.link.close()
	waittest.Next(t, "the device's side to close", dev.closed)
}

// pion reports the end of an association from a goroutine of its own, so a reader
// can be ahead of it. Here that report never comes.
func TestReaderTellsTheLinkThatThePeerHasGone(t *testing.T) {
	tech, dev := linkPair(t, newTestHub(t), newTestHub(t))
	dev.link.sctp.OnClose(nil)
	tech.Drop()
	if _, err := dev.Receive(waittest.Context(t)); !errors.Is(err, session.ErrLost) {
		t.Errorf("the device is told %v", err)
	}
	dev.Close()
	if dev.link.sctp.State() == webrtc.SCTPTransportStateClosed {
		t.Error("the device waited to abort an association that had ended")
	}
}

// A read also fails where the peer closes only its channel. No ABORT is sent
// then, and the peer's association must end all the same.
func TestAssociationEndsAfterThePeerClosesItsChannel(t *testing.T) {
	tech, dev := linkPair(t, newTestHub(t), newTestHub(t))
	defer tech.Drop()
	if err := tech.link.raw.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := dev.Receive(waittest.Context(t)); !errors.Is(err, session.ErrLost) {
		t.Errorf("the device is told %v", err)
	}
	dev.Close()
	waittest.Next(t, "the end of the technician's association", tech.link.channelEnded)
}

func BenchmarkLink(b *testing.B) {
	th, dh := newTestHub(b), newTestHub(b)
	for b.Loop() {
		tech, dev := linkPair(b, th, dh)
		go dev.Close()
		if _, err := tech.Receive(b.Context()); err == nil {
			b.Fatal("a message came where the end was due")
		}
		tech.Close()
		<-dev.closed
	}
}

var _ session.Stream = (*stream)(nil)
