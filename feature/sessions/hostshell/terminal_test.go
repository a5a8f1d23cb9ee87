package hostshell

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"golang.org/x/crypto/ssh"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/broker"
	"warren/session/forward"
	"warren/session/sessiontest"
	"warren/session/shell"
)

// fakeHost is an SSH server behind a real broker. Its shell repeats one line and
// exits with 7.
type fakeHost struct {
	*sessiontest.Pair
	key         ssh.Signer
	interactive bool
	passwords   atomic.Int32
}

func newFakeHost(t *testing.T, interactive bool) *fakeHost {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr).AddrPort()
	h := &fakeHost{interactive: interactive}
	_, private, _ := ed25519.GenerateKey(nil)
	h.key, _ = ssh.NewSignerFromKey(private)
	var served sync.WaitGroup
	t.Cleanup(func() { l.Close(); served.Wait() })
	h.Pair = sessiontest.NewGateway(t, session.Host{Name: "nas", Address: at.Addr(), SSH: at.Port()}, forward.SSH{})
	served.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			served.Go(func() { h.serve(c) })
		}
	})
	return h
}

func (h *fakeHost) check(c ssh.ConnMetadata, password []byte) (*ssh.Permissions, error) {
	h.passwords.Add(1)
	if c.User() != "admin" || string(password) != "secret" {
		return nil, session.ErrDenied
	}
	return nil, nil
}

func (h *fakeHost) serve(c net.Conn) {
	defer c.Close()
	cfg := &ssh.ServerConfig{PasswordCallback: h.check}
	if h.interactive {
		cfg = &ssh.ServerConfig{KeyboardInteractiveCallback: func(c ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
			answers, _ := ask("", "", []string{"Code: "}, []bool{false})
			return h.check(c, []byte(strings.Join(answers, "")))
		}}
	}
	cfg.AddHostKey(h.key)
	_, channels, _, err := ssh.NewServerConn(c, cfg)
	if err != nil {
		return
	}
	for next := range channels {
		ch, requests, _ := next.Accept()
		for r := range requests {
			_ = r.Reply(true, nil)
			if r.Type == "shell" {
				fmt.Fprint(ch, "$ ")
				line, _ := bufio.NewReader(ch).ReadString('\r')
				fmt.Fprint(ch, "got ", line)
				_, _ = ch.SendRequest("exit-status", false, []byte{0, 0, 0, 7})
				ch.Close()
			}
		}
	}
}

// brokered is a broker's session as a client.Session.
type brokered struct {
	session.Stream
	*broker.Conn
}

func (b brokered) Close() error       { return b.Conn.Close() }
func (brokered) Path() *warrenv1.Path { return nil }

func (h *fakeHost) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	c, err := h.Dial(ctx, r.Verb, r.User, r.Payload)
	if err != nil {
		return nil, err
	}
	return brokered{c.Stream(), c}, nil
}

// visit runs a terminal at which typed is typed. It withdraws the grant when the
// terminal shows revokeAt.
func (h *fakeHost) visit(t *testing.T, keys *Keys, typed, revokeAt string) (string, int, error) {
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Patience)
	defer cancel()
	var shown strings.Builder
	term := NewTerminal(Config{Node: h, Keys: keys, Host: "nas.paris", Moved: func(*warrenv1.Path) {}, Output: func(p []byte) {
		shown.Write(p)
		if revokeAt != "" && strings.Contains(shown.String(), revokeAt) {
			h.Broker.Apply(session.Plan{})
		}
	}})
	go func() { _ = term.Write(ctx, []byte(typed)) }()
	exit, err := term.Run(ctx)
	return shown.String(), exit.Code, err
}

func newKeys(t *testing.T) *Keys { return &Keys{Path: filepath.Join(t.TempDir(), "keys")} }

func TestHostKeyIsConfirmedRememberedAndCompared(t *testing.T) {
	sessiontest.NoLeaks(t)
	h := newFakeHost(t, false)
	other := newFakeHost(t, true)
	keys := newKeys(t)
	fingerprint := ssh.FingerprintSHA256(h.key.PublicKey())
	if shown, code, _ := h.visit(t, keys, "admin\rno\rsecret\r", ""); code != exitCodeFailed || !strings.Contains(shown, fingerprint) || h.passwords.Load() > 0 {
		t.Fatalf("not confirmed: %d, %q", code, shown)
	}
	logsIn := func(h *fakeHost, typed string) {
		t.Helper()
		shown, code, err := h.visit(t, &Keys{Path: keys.Path}, typed, "")
		if code != 7 || !strings.Contains(shown, "got ls") || strings.Contains(shown, "secret") {
			t.Fatalf("%d, %v, %q", code, err, shown)
		}
	}
	logsIn(h, "admin\ryes\rwrong\rsecret\rls\r")
	logsIn(h, "admin\rsecret\rls\r")
	_, _, err := other.visit(t, keys, "admin\ryes\rsecret\rls\r", "")
	if fault.KindOf(err) != fault.Denied || !strings.Contains(fault.Format(err), "forget-key nas.paris") || other.passwords.Load() > 0 {
		t.Fatalf("a changed key: %v", err)
	}
	if got, err := keys.Forget("nas.paris"); got != fingerprint {
		t.Fatalf("forgot %q, %v", got, err)
	}
	logsIn(other, "admin\ryes\rsecret\rls\r")
}

func TestLoginsThatFail(t *testing.T) {
	sessiontest.NoLeaks(t)
	for _, c := range []struct{ typed, revokeAt, want string }{
		{"admin\ryes\ra\rb\rc\r", "", "did not accept the login"},
		{"admin\ryes\r\x03", "", "on nas.paris: \r\n|255|<nil>"},
		{"admin\r", "Trust", "connection was lost"},
		{"admin\ryes\r", "Password", "connection was lost"},
		{"admin\ryes\rsecret\r", "$ ", "connection was lost"},
	} {
		shown, code, err := newFakeHost(t, false).visit(t, newKeys(t), c.typed, c.revokeAt)
		if got := fmt.Sprintf("%s|%d|%v", shown, code, err); !strings.Contains(got, c.want) {
			t.Errorf("%q: %q", c.typed, got)
		}
	}
}

func TestOutputWaitsForTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown atomic.Int64
		term := NewTerminal(Config{Output: func(p []byte) { shown.Add(int64(len(p))) }})
		go func() { _ = term.writeOutput(t.Context(), make([]byte, 3*shell.Window)) }()
		for windows := range int64(3) {
			synctest.Wait()
			if shown.Load() != (windows+1)*shell.Window {
				t.Fatalf("%d bytes after %d acknowledgements", shown.Load(), windows)
			}
			_ = term.Acked(t.Context(), shell.Stdout, shell.Window)
		}
	})
}
