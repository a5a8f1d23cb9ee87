package terminal

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/session"
	"warren/session/holder"
	"warren/session/sessiontest"
	"warren/session/shell"
)

func TestMain(m *testing.M) {
	if code, ours := shell.RunHelper(os.Args); ours {
		os.Exit(code)
	}
	m.Run()
}

// fakeNode opens sessions in memory, on the real kind and a real holder process.
type fakeNode struct {
	kind    *shell.Kind
	cuts    int // how many more sessions break
	running sync.WaitGroup
}

func newFakeNode(t *testing.T) *fakeNode {
	sessiontest.NoLeaks(t) // which includes the one that waits for the holder
	d := &holder.Dialer{Socket: filepath.Join(t.TempDir(), "s"), Helper: []string{"/proc/self/exe", "terminal.test"}}
	n := &fakeNode{kind: shell.New(shell.Holding(shell.NewTerminals(d, slog.New(slog.DiscardHandler))))}
	t.Cleanup(n.running.Wait)
	return n
}

func (n *fakeNode) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	me, err := user.Current()
	if err != nil {
		return nil, err
	}
	technician, device, cut := sessiontest.Pipe()
	n.running.Go(func() {
		_ = n.kind.Serve(ctx, device, session.Request{ID: session.NewID(), OSUser: me.Username, Payload: r.Payload})
		device.Close()
	})
	s := &fakeSession{Stream: technician, cut: cut}
	s.left.Store(1 << 60)
	if n.cuts > 0 {
		s.left.Store(int64(3 + n.cuts%7))
		n.cuts--
	}
	return s, nil
}

// fakeSession breaks after some messages, and silently loses the last.
type fakeSession struct {
	session.Stream
	left atomic.Int64
	cut  func()
}

func (s *fakeSession) Send(ctx context.Context, message []byte) error {
	if s.left.Add(-1) < 0 {
		s.cut()
		return nil
	}
	return s.Stream.Send(ctx, message)
}

func (s *fakeSession) Receive(ctx context.Context) ([]byte, error) {
	message, err := s.Stream.Receive(ctx)
	if s.left.Add(-1) < 0 {
		s.cut()
		return nil, session.ErrLost
	}
	return message, err
}

func (*fakeSession) ID() session.ID       { return session.ID{} }
func (*fakeSession) Path() *warrenv1.Path { return nil }
func (*fakeSession) Connect(context.Context, []byte) (session.Conn, error) {
	return nil, errors.ErrUnsupported
}

func config(n *fakeNode, script string) Config {
	return Config{
		Node: n, Open: &warrenv1.ShellOpen{Argv: []string{"sh", "-c", script}, Terminal: true, Hold: true},
		Stdout: func([]byte) {}, Stderr: func([]byte) {}, Opened: func() error { return nil }, Interrupted: func() {}, Resumed: func(uint64) {},
	}
}

func TestFiftyCutsLoseNothing(t *testing.T) {
	waittest.Long(t)
	n := newFakeNode(t)
	n.cuts = 50
	typed := make([]byte, 6<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(typed)
	cfg := config(n, "stty raw -echo -iexten; printf R; head -c "+strconv.Itoa(len(typed))+"; exit 7")
	var s *Shell
	var shown []byte
	cfg.Stdout = func(p []byte) {
		if shown == nil {
			n.running.Go(func() {
				for rest, size := typed, 1; len(rest) > 0; size = size * 31 % 30011 {
					size = min(size, len(rest))
					_ = s.Write(rest[:size])
					rest = rest[size:]
				}
			})
		}
		shown = append(shown, p...)
	}
	resumed := 0
	cfg.Resumed = func(uint64) { resumed++ }
	s = New(cfg)
	if code, err := s.Run(waittest.Context(t)); code != 7 || resumed != 50 || !bytes.Equal(shown, append([]byte("R"), typed...)) {
		t.Errorf("exit code %d, %v, resumed %d times, %d of %d bytes", code, err, resumed, len(shown)-1, len(typed))
	}
}

func TestUnheldTerminalEndsWithItsSession(t *testing.T) {
	n := newFakeNode(t)
	unheld := func(script string) *Shell {
		cfg := config(n, script)
		cfg.Open.Hold = false
		return New(cfg)
	}
	if code, err := unheld("exit 3").Run(waittest.Context(t)); code != 3 {
		t.Errorf("exit code %d, %v", code, err)
	}
	n.cuts = 1
	s := unheld("yes")
	if _, err := s.Run(waittest.Context(t)); !errors.Is(err, session.ErrLost) || s.ID() != "" {
		t.Errorf("%v, terminal %q", err, s.ID())
	}
}

func TestDeviceClaimsOtherInput(t *testing.T) {
	for _, claimed := range []uint64{9, 14} {
		in := inputBuffer{startOffset: 10, buf: []byte("abc")}
		if in.attachLink(t.Context(), &Link{Attached: &warrenv1.ShellAttached{Input: claimed}}, false) == nil {
			t.Errorf("%d bytes were believed", claimed)
		}
	}
}
