package kindtest

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"warren/internal/retry"
	"warren/internal/testing/porttest"
)

// responder is a bad target's reaction to a request. send fails once the poller has hung up.
type responder func(ctx context.Context, request []byte, send func([]byte) error)

// badTargets returns the ways in which a target can misbehave, by name. A nil responder means that
// nothing listens.
func badTargets() map[string]responder {
	repeat := func(piece []byte, pause time.Duration) responder {
		return func(ctx context.Context, _ []byte, send func([]byte) error) {
			for send(piece) == nil && retry.Pause(ctx, pause) {
			}
		}
	}

	return map[string]responder{
		"closed":  nil,
		"silent":  func(context.Context, []byte, func([]byte) error) {},
		"slow":    repeat([]byte{0x30}, 20*time.Millisecond),
		"endless": repeat(bytes.Repeat([]byte{0x30}, 8<<10), time.Millisecond),
		"garbage": func(_ context.Context, request []byte, send func([]byte) error) {
			// It echoes the request, and with it the secret, after bytes that begin no protocol.
			_ = send(append([]byte("\xff\x1b[2J<b>"), append(bytes.ReplaceAll(request, []byte("\n"), nil), "\r\n\r\n"...)...))
		},
	}
}

// serveBadTarget runs a bad target on one loopback port, by TCP and by UDP, until the test ends.
func serveBadTarget(t testing.TB, respond responder) netip.AddrPort {
	address := netip.MustParseAddrPort(porttest.Address(t))
	if respond == nil {
		return address
	}

	tcpListener, err := net.Listen("tcp4", address.String())
	if err != nil {
		t.Fatal(err)
	}
	udpConn, err := net.ListenPacket("udp4", address.String())
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	shutDown := func() {
		stop()
		tcpListener.Close()
		udpConn.Close()
		running.Wait()
	}
	t.Cleanup(shutDown)

	running.Go(func() {
		for conn, err := tcpListener.Accept(); err == nil; conn, err = tcpListener.Accept() {
			context.AfterFunc(ctx, func() { conn.Close() })
			running.Go(func() {
				request := make([]byte, 4<<10)
				n, _ := conn.Read(request)
				respond(ctx, request[:n], func(b []byte) error {
					_, err := conn.Write(b)
					return err
				})
			})
		}
	})

	running.Go(func() {
		for {
			request := make([]byte, 4<<10)
			n, from, err := udpConn.ReadFrom(request)
			if err != nil {
				return
			}
			running.Go(func() {
				respond(ctx, request[:n], func(b []byte) error {
					_, err := udpConn.WriteTo(b, from)
					return err
				})
			})
		}
	})

	return address
}
