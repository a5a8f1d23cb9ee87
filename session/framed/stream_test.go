package framed

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"warren/session"
)

const silence = 15 * time.Second

func config() Config {
	return Config{Silence: func() time.Duration { return silence }, Ended: func(words []byte) error { return errors.New(string(words)) }}
}

func pair(t *testing.T) (a, b *Stream) {
	near, far := net.Pipe()
	a, b = New(near, config()), New(far, config())
	t.Cleanup(func() { a.Drop(); b.Drop() })
	return a, b
}

func TestBytesArriveWholeThroughARelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, in := pair(t)
		out, sink := pair(t)
		random := rand.NewChaCha8([32]byte{1})
		want := make([]byte, 4<<20)
		_, _ = random.Read(want)
		go func() {
			w := session.Bytes(t.Context(), source)
			defer w.Close()
			for rest, sizes := want, rand.New(random); len(rest) > 0; {
				n, err := w.Write(rest[:min(len(rest), 1+sizes.IntN(1<<sizes.IntN(21)))])
				if err != nil {
					t.Error(err)
					return
				}
				rest = rest[n:]
				time.Sleep(time.Duration(sizes.IntN(4)) * heartbeatInterval) // buffers come and go
			}
		}()
		go func() {
			if err := Relay(t.Context(), out, in); !errors.Is(err, io.EOF) {
				t.Errorf("Relay gave %v", err)
			}
			out.Close()
		}()
		got, err := io.ReadAll(session.Bytes(t.Context(), sink))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %d bytes and %v, want the %d that were sent", len(got), err, len(want))
		}
	})
}

func TestOnlySilenceIsLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := pair(t)
		idle, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := a.Receive(idle); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside a peer that neither sends nor reads: %v", err)
		}

		near, _ := net.Pipe()
		s, began := New(near, config()), time.Now()
		_, err := s.Receive(t.Context())
		if took := time.Since(began); !errors.Is(err, session.ErrLost) || took < silence || took > silence+heartbeatInterval {
			t.Errorf("beside a silent peer: %v after %s", err, took)
		}
	})
}

func TestLossIsNoticedWithoutReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		b.Drop()
		select {
		case <-a.Lost():
		case <-time.After(3 * heartbeatInterval):
			t.Error("the peer is not missed")
		}
	})
}

func TestReasonArrivesBehindAnInterruptedSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := a.Send(ctx, []byte("last")); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Send to a peer that does not read: %v", err)
		}
		go a.End(t.Context(), []byte("enough"))
		time.Sleep(time.Hour)
		if got, err := b.Receive(t.Context()); string(got) != "last" {
			t.Errorf("got %q, %v", got, err)
		}
		if _, err := b.Receive(t.Context()); err == nil || err.Error() != "enough" {
			t.Errorf("the end is %v", err)
		}
		if err := b.Send(t.Context(), []byte("late")); !errors.Is(err, session.ErrLost) {
			t.Errorf("Send after the end: %v", err)
		}
	})
}

func FuzzReceive(f *testing.F) {
	f.Add([]byte{frameMessage, 0, 1, 'a', frameHeartbeat, 0, 0, frameNote, 0, 1, 'n', frameEnd, 0, 1, 'e'})
	f.Add([]byte{frameMessage, 0, 0})
	f.Add([]byte{0, 0, 0, 9, 0, 0})
	f.Add(append([]byte{frameMessage, 0x40, 1}, make([]byte, session.MaxMessage+1)...))
	f.Fuzz(func(t *testing.T, wire []byte) {
		near, far := net.Pipe()
		go func() {
			_, _ = far.Write(wire)
			far.Close()
		}()
		s := New(near, config())
		for {
			message, err := s.Receive(t.Context())
			if err != nil {
				return
			}
			if len(message) == 0 || len(message) > session.MaxMessage || !bytes.Contains(wire, message) {
				t.Fatalf("a message of %d bytes", len(message))
			}
		}
	})
}
