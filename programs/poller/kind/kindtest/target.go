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

// answer is what a bad target does with a request. send fails once the poller has gone.
type answer func(ctx context.Context, request []byte, send func([]byte) error)

// badTargets returns the ways in which a target can misbehave, by name. A nil answer means that
// nothing listens.
func badTargets() map[string]answer {
	repeat := func(piece []byte, pause time.Duration) answer {
		return func(ctx context.Context, _ []byte, send func([]byte) error) {
			for send(piece) == nil && retry.Pause(ctx, pause) {
			}
		}
	}
	return map[string]answer{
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

// listen runs a bad target on one port of loopback, by TCP and by UDP, until the test ends.
func listen(t testing.TB, answer answer) netip.AddrPort {
	address := netip.MustParseAddrPort(porttest.Address(t))
	if answer == nil {
		return address
	}
	stream, err := net.Listen("tcp4", address.String())
	if err != nil {
		t.Fatal(err)
	}
	packets, err := net.ListenPacket("udp4", address.String())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	hangUp := func() {
		stop()
		stream.Close()
		packets.Close()
		running.Wait()
	}
	t.Cleanup(hangUp)
	running.Go(func() {
		for conn, err := stream.Accept(); err == nil; conn, err = stream.Accept() {
			context.AfterFunc(ctx, func() { conn.Close() })
			running.Go(func() {
				request := make([]byte, 4<<10)
				n, _ := conn.Read(request)
				answer(ctx, request[:n], func(b []byte) error {
					_, err := conn.Write(b)
					return err
				})
			})
		}
	})
	running.Go(func() {
		for {
			request := make([]byte, 4<<10)
			n, from, err := packets.ReadFrom(request)
			if err != nil {
				return
			}
			running.Go(func() {
				answer(ctx, request[:n], func(b []byte) error {
					_, err := packets.WriteTo(b, from)
					return err
				})
			})
		}
	})
	return address
}
