package files

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"sync"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/account"
	"warren/session/files/filecopy"
	"warren/session/sessiontest"
)

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		syscall.Exit(code) // os.Exit would pause for the race detector
	}
	os.Exit(m.Run())
}

func newKind() *Kind { return New(Config{Helper: []string{"/proc/self/exe", "files.test"}}) }

func TestContract(t *testing.T) {
	me, err := user.Current()
	check(t, err)
	request := session.Request{Verb: Verb, OSUser: me.Username, Payload: SFTPRequest()}
	sessiontest.Run(t, sessiontest.Factory{
		Kind: func() session.Kind { return newKind() }, TCP: true, Request: request, Lasting: request,
		Senseless: [][]byte{nil, []byte("sftp "), []byte("copy1"), []byte("copy2 " + session.NewID().String())},
		Exchange:  statOverSFTP,
	})
}

// unprivileged serves a made-up user who is not root, and makes that user's home
// the working folder.
func unprivileged(t *testing.T) (*Kind, account.Account) {
	a := account.Account{Name: "guest", Home: t.TempDir(), UID: uint32(os.Getuid())}
	if a.UID == 0 {
		a.UID = 54321
		a.GID = 54321
		a.Change = true
		check(t, os.Chmod(a.Home+"/..", 0o711), os.Chown(a.Home, int(a.UID), int(a.GID)))
	}
	t.Chdir(a.Home)
	k := newKind()
	k.findAccount = func(session.Request) (account.Account, error) { return a, nil }
	k.askPAM = func(context.Context, session.Request, bool) error { return nil } // PAM does not know the user
	return k, a
}

// served is a session in memory.
type served struct {
	stream session.Stream
	side   io.ReadWriteCloser // of a copy
	wait   func() (summary string, err error)
}

func open(t *testing.T, k *Kind, payload []byte) served {
	ctx := waittest.Context(t)
	technician, device, _ := sessiontest.Pipe()
	connect, accept := sessiontest.Connections()
	s := served{stream: technician, wait: sync.OnceValues(func() (summary string, err error) {
		defer device.Close()
		err = k.Serve(ctx, device, session.Request{Payload: payload, Accept: accept, Summary: func(s string) { summary = s }})
		return summary, err
	})}
	wait := s.wait
	go func() { _, _ = wait() }()
	t.Cleanup(func() {
		technician.Close()
		_, _ = wait()
	})
	if string(payload) != protocolSFTP {
		var err error
		s.side, err = connect(ctx, nil)
		check(t, err)
		t.Cleanup(func() { s.side.Close() })
	}
	return s
}

// copyAs runs both ends of a copy in helpers, and returns the causes of its failures.
func copyAs(t *testing.T, k *Kind, source, target string) (causes []filecopy.Cause) {
	t.Helper()
	c := filecopy.Copy{Job: filecopy.Job{Sources: []string{source}, Target: target, Recursive: true}}
	result, err := c.Run(t.Context(), open(t, k, CopyRequest(session.NewID())).side, open(t, k, CopyRequest(session.NewID())).side)
	check(t, err)
	for _, f := range result.Failures {
		causes = append(causes, f.Cause)
	}
	return causes
}

func TestCopyHasTheUsersRights(t *testing.T) {
	needtest.Root(t)
	k, guest := unprivileged(t)
	check(t, os.WriteFile("secret", []byte("s"), 0o600), os.WriteFile("public", []byte("p"), 0o644), os.Mkdir("locked", 0o755),
		os.Mkdir("private", 0o700), os.Mkdir("dropbox", 0o700), os.Chmod("dropbox", 0o733))
	for _, c := range [][2]string{{"secret", "x"}, {"private", "x"}, {"private/*", "."}, {"public", "locked"}, {"public", "private/x"}, {"public", "secret"}} {
		if got := copyAs(t, k, c[0], c[1]); len(got) != 1 || got[0] != filecopy.Denied {
			t.Errorf("copying %q failed with %v, want Denied", c, got)
		}
	}
	if got := append(copyAs(t, k, "public", "dropbox"), copyAs(t, k, "dropbox/public", "back")...); got != nil {
		t.Fatalf("a folder that cannot be listed gave %v", got)
	}
	var st syscall.Stat_t
	if err := syscall.Stat("back", &st); err != nil || st.Uid != guest.UID {
		t.Errorf("the copy belongs to %d: %v", st.Uid, err)
	}
}

func TestReadOnlyFoldersAreFilledAgain(t *testing.T) {
	needtest.Root(t)
	k, _ := unprivileged(t)
	check(t, os.MkdirAll("src/a/b", 0o555))
	for _, text := range []string{"first", "second"} {
		check(t, os.WriteFile("src/a/b/file", []byte(text), 0o644))
		causes := copyAs(t, k, "src/a", ".")
		got, _ := os.ReadFile("a/b/file")
		if info, err := os.Stat("a/b"); err != nil || causes != nil || string(got) != text || info.Mode() != fs.ModeDir|0o555 {
			t.Fatalf("failures %v, contents %q, folder %v, %v", causes, got, info, err)
		}
	}
}

func TestResumingEndsTheEarlierSession(t *testing.T) {
	k, _ := unprivileged(t)
	payload := CopyRequest(session.NewID())
	earlier := open(t, k, payload)
	open(t, k, payload)
	if _, err := earlier.wait(); !errors.Is(err, session.ErrLost) {
		t.Errorf("the earlier session ended with %v", err)
	}
}

func TestSummary(t *testing.T) {
	k, _ := unprivileged(t)
	check(t, os.WriteFile("a", []byte("12345"), 0o644))
	s := open(t, k, CopyRequest(session.NewID()))
	c := filecopy.Copy{Job: filecopy.Job{Sources: []string{"a"}, Target: "b"}}
	_, err := c.Run(t.Context(), nil, s.side)
	check(t, err, s.stream.Close())
	if summary, err := s.wait(); err != nil || summary != "copy ended; files received: 1, bytes: 5" {
		t.Errorf("summary %q, %v", summary, err)
	}
}

func TestSlowHelperKeepsItsSummary(t *testing.T) {
	k, _ := unprivileged(t)
	k.cfg.Helper = []string{"/bin/sh", "sh", "-c", "cat; sleep 1; printf late"}
	s := open(t, k, SFTPRequest())
	check(t, s.stream.Close())
	if summary, err := s.wait(); summary != "late" {
		t.Errorf("summary %q, %v", summary, err)
	}
}
