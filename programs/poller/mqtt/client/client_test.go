package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestMatch(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"a/+/c", "a/b/c"}: true, {"a/+", "a/"}: true, {"a/#", "a"}: true, {"a/#", "a/b/c"}: true, {"+/+", "/a"}: true,
		{"a/+", "a"}: false, {"a/+", "a/b/c"}: false, {"a/b", "a/bc"}: false, {"a/b", "a/+"}: false,
	} {
		if got := Match(pair[0], pair[1]); got != want {
			t.Errorf("Match%q is %t", pair, got)
		}
	}
}

// recorded is a fake broker that sends fixed bytes, and takes all.
type recorded struct {
	net.Conn
	in io.Reader
}

func (r recorded) Read(b []byte) (int, error)     { return r.in.Read(b) }
func (recorded) Write(b []byte) (int, error)      { return len(b), nil }
func (recorded) Close() error                     { return nil }
func (recorded) SetReadDeadline(time.Time) error  { return nil }
func (recorded) SetWriteDeadline(time.Time) error { return nil }

type limited struct{ t *testing.T }

func (limited) Limit(string) int { return 8 }

func (l limited) Receive(m Message) {
	if len(m.Payload) > 8 || m.TooLarge && m.Payload != "" {
		l.t.Errorf("%+v is over the limit", m)
	}
}

func FuzzBroker(f *testing.F) {
	f.Add(true, []byte("\x20\x09\x00\x00\x06\x21\x00\x14\x13\x00\x05\x31\x06\x00\x01a\x00{}\x40\x03\x00\x01\x10\x90\x04\x00\x01\x00\x80\xd0\x00\xe0\x01\x8b"))
	f.Add(false, []byte("\x20\x02\x00\x00\x30\x0d\x00\x01a0123456789\x30\xff\xff\xff\x7f\x00\x00"))
	f.Fuzz(func(t *testing.T, five bool, stream []byte) {
		cfg := Config{Version: Version311}
		if five {
			cfg.Version = Version5
		}
		c, err := Connect(t.Context(), recorded{in: bytes.NewReader(stream)}, cfg)
		if err == nil && c.Run(t.Context(), limited{t}) == nil {
			t.Error("the connection has ended without a reason")
		}
	})
}

func TestBrokerThatFallsSilentIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		var sent bytes.Buffer
		go io.Copy(&sent, theirs)
		go func() { _, _ = theirs.Write([]byte{0x20, 2, 0, 0}) }()
		c, err := Connect(t.Context(), ours, Config{Version: Version311})
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		err = c.Run(t.Context(), limited{t})
		synctest.Wait()
		if pings := bytes.Count(sent.Bytes(), []byte{0xc0, 0}); err == nil || time.Since(began) != keepAlive || pings < 2 {
			t.Errorf("it ends with %v after %s and %d pings", err, time.Since(began), pings)
		}
	})
}

func TestDroppedConfirmationsDoNotStopLaterMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := Connect(t.Context(), recorded{in: bytes.NewReader([]byte{0x20, 2, 0, 0})}, Config{Version: Version311})
		if err != nil {
			t.Fatal(err)
		}

		for i := range maxInFlight + 1 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := c.Publish(ctx, "lamp/set", "on", false)
			cancel()
			if err == nil || errors.Is(err, ErrNotSent) {
				t.Fatalf("message %d: %v; want it sent and not confirmed", i, err)
			}
		}
	})
}
