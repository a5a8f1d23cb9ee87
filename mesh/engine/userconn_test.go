package engine

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// TestSocketsSpeakLikeThoseOfNet compares errors as programs do.
func TestSocketsSpeakLikeThoseOfNet(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	l, err := b.Listen(t.Context(), b.at(2200))
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan error, 1)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				accepted <- err
				return
			}
			defer c.Close()
		}
	}()
	c, err := a.Dial(waittest.Context(t), "tcp", b.at(2200))
	if err != nil {
		t.Fatal(err)
	}
	if got := c.RemoteAddr().String(); got != b.at(2200).String() {
		t.Errorf("remote address %s", got)
	}
	c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("late: %v", err)
	}
	c.SetReadDeadline(time.Time{})
	time.AfterFunc(20*time.Millisecond, func() { c.Close() })
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read while closing: %v", err)
	}
	if _, err := c.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write after close: %v", err)
	}
	l.Close()
	select {
	case err := <-accepted:
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept after close: %v", err)
		}
	case <-time.After(waittest.Patience):
		t.Error("accept does not end")
	}
	if _, err := a.Dial(waittest.Context(t), "tcp", b.at(2200)); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("nobody listens: %v", err)
	}

	pc, err := b.ListenPacket(b.at(2300))
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(20*time.Millisecond, func() { pc.Close() })
	if _, _, err := pc.ReadFrom(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("packet read while closing: %v", err)
	}
}

func TestFourAndSixteenByteAddressesAreAlike(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	at := net.UDPAddr{IP: net.IPv4(10, 77, 0, 2), Port: 2300} // sixteen bytes
	pb, err := b.ListenPacket(at.AddrPort())                  // ::ffff:10.77.0.2
	if err != nil {
		t.Fatal(err)
	}
	defer pb.Close()
	pa, err := a.ListenPacket(netip.AddrPortFrom(a.addr4, 2300))
	if err != nil {
		t.Fatal(err)
	}
	defer pa.Close()
	if err := a.Open(waittest.Context(t), b.id); err != nil {
		t.Fatal(err)
	}
	for _, ip := range []net.IP{at.IP, at.IP.To4()} {
		if _, err := pa.WriteTo([]byte("hi"), &net.UDPAddr{IP: ip, Port: 2300}); err != nil {
			t.Fatal(err)
		}
		pb.SetReadDeadline(time.Now().Add(waittest.Patience))
		if _, _, err := pb.ReadFrom(make([]byte, 10)); err != nil {
			t.Errorf("%d bytes: %v", len(ip), err)
		}
	}
}

// Servers take the remote address of whatever they accept, and so does net/http.
func TestAConnectionThatWasResetHasARemoteAddress(t *testing.T) {
	a, b := pair(t, allowAll(), allowAll())
	l, err := b.Listen(t.Context(), b.at(2200))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := a.Dial(waittest.Context(t), "tcp", b.at(2200))
	if err != nil {
		t.Fatal(err)
	}
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	from := near.LocalAddr().String()
	_, _ = near.(*userConn).SetLinger(0), near.Close()
	far.SetReadDeadline(time.Now().Add(waittest.Patience))
	if _, err := far.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("read: %v, want a reset", err)
	}
	if got := far.RemoteAddr(); got == nil || got.String() != from {
		t.Errorf("after the reset it is %v, want %s", got, from)
	}
	if late := far.(*userConn); newUserConn(late.TCPConn, late.ip).RemoteAddr() == nil {
		t.Error("one that was reset before it was accepted has none")
	}
}
