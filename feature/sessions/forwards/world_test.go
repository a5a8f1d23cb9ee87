package forwards

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/broker"
	"warren/session/forward"
	"warren/session/sessiontest"
)

// world is a Table and a device with a real broker, on loopback. It is a fake of the
// node between them.
type world struct {
	*Table
	t       *testing.T
	device  *sessiontest.Pair
	file    string
	offline atomic.Bool
	latest  atomic.Pointer[broker.Conn]
	halt    func()
}

func newWorld(t *testing.T) *world {
	sessiontest.NoLeaks(t)
	w := &world{t: t, device: sessiontest.NewPair(t, forward.New(forward.Network{})), file: filepath.Join(t.TempDir(), "forwards")}
	w.device.TCP = true
	w.grant(sessiontest.AllPorts()...)
	w.boot()
	return w
}

func (w *world) boot() {
	table := New(Config{Opener: w, As: func(ctx context.Context, _ int) context.Context { return ctx }, File: w.file, Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = table.Run(ctx) })
	w.Table, w.halt = table, func() { cancel(); running.Wait() }
	w.t.Cleanup(w.halt)
}

func (w *world) grant(ports ...session.PortRange) {
	plan := w.device.Plan()
	plan.Grants[0].Ports = ports
	w.device.Broker.Apply(plan)
}

func only(port int) session.PortRange {
	return session.PortRange{First: uint16(port), Last: uint16(port)}
}

func (w *world) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	if w.offline.Load() {
		return nil, fault.New(fault.Unavailable, "the device is offline")
	}
	conn, err := w.device.Dial(ctx, r.Verb, r.User, r.Payload)
	if err != nil {
		return nil, err
	}
	w.latest.Store(conn)
	return fakeSession{conn}, nil
}

type fakeSession struct{ *broker.Conn }

func (fakeSession) Path() *warrenv1.Path { return nil }

func (s fakeSession) Send(ctx context.Context, m []byte) error { return s.Stream().Send(ctx, m) }

func (s fakeSession) Receive(ctx context.Context) ([]byte, error) {
	m, err := s.Stream().Receive(ctx)
	if end := (*session.EndError)(nil); errors.As(err, &end) {
		codes := map[string]fault.Code{session.ReasonRevoked: fault.SessionRevoked, session.ReasonEnded: fault.EndedThere}
		return nil, fault.New(fault.Denied, "%w", err).Says(codes[end.Reason])
	}
	return m, err
}

func (w *world) spec(kind, format string, args ...any) *warrenv1.Forward {
	f, err := Parse(kind, fmt.Sprintf(format, args...), false)
	must(w.t, err)
	f.Device, f.DeviceId = "web-1", "id"
	return f
}

// held is a forward of a command.
type held struct {
	*warrenv1.Forward
	warnings chan string
	ended    chan error
}

func (w *world) hold(kind, format string, args ...any) held {
	w.t.Helper()
	h, started := held{warnings: make(chan string, 1), ended: make(chan error, 1)}, make(chan *warrenv1.Forward, 1)
	list := []*warrenv1.Forward{w.spec(kind, format, args...)}
	go func() {
		h.ended <- w.RunForCommand(w.t.Context(), 0, list, func(e *warrenv1.ForwardEvent) error {
			if e.GetWarning() != "" {
				trySend(h.warnings, e.GetWarning())
			} else {
				trySend(started, e.GetForwards()[0])
			}
			return nil
		})
	}()
	select {
	case h.Forward = <-started:
	case err := <-h.ended:
		w.t.Fatal(err)
	}
	return h
}

func (w *world) keep(kind, format string, args ...any) *warrenv1.Forward {
	w.t.Helper()
	list, err := w.Keep(w.t.Context(), 0, []*warrenv1.Forward{w.spec(kind, format, args...)})
	must(w.t, err)
	return list[0]
}

// until waits for the only forward to be in a state, for a reason of that kind.
func (w *world) until(state, kind string) {
	w.t.Helper()
	waittest.Until(w.t, state+" "+kind, func() bool {
		list := w.List()
		return len(list) == 1 && list[0].GetState() == state && list[0].GetFault().GetKind() == kind
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server serves TCP on a free port of loopback.
func server(t *testing.T, serve func(*net.TCPConn)) int {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.AcceptTCP()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

func echo(c *net.TCPConn) { io.Copy(struct{ io.Writer }{c}, struct{ io.Reader }{c}) } // without the pipes of splice

// closedPort refuses connections, and nobody else can take it.
func closedPort(t *testing.T) int {
	return dial(t, "tcp", server(t, echo)).LocalAddr().(*net.TCPAddr).Port
}

func dial[P int | uint32](t *testing.T, network string, port P) net.Conn {
	t.Helper()
	c, err := net.Dial(network, fmt.Sprint("127.0.0.1:", port))
	must(t, err)
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waittest.Patience))
	return c
}

func exchange(t *testing.T, c net.Conn, send, want string) {
	t.Helper()
	_, err := io.WriteString(c, send)
	must(t, err)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("sent %q: got %q, %v; want %q", send, got, err, want)
	}
}

func echoes(t *testing.T, port uint32) net.Conn {
	t.Helper()
	c := dial(t, "tcp", port)
	exchange(t, c, "hello", "hello")
	return c
}

func bothWays(t *testing.T, test func(t *testing.T, w *world, kind string)) {
	for _, kind := range []string{Local, Remote} {
		t.Run(kind, func(t *testing.T) { test(t, newWorld(t), kind) })
	}
}
