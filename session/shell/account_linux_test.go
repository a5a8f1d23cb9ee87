package shell

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/session"
	"warren/session/account"
)

func ask(user string) session.Request {
	return session.Request{Verb: Verb, OSUser: user, ID: session.NewID(), Technician: "tess"}
}

// output runs argv as the account and gives what it prints.
func output(t *testing.T, as runAs, terminal bool, argv ...string) string {
	t.Helper()
	p, err := startProcess(t.Context(), request{argv: argv, terminal: terminal, term: "xterm", columns: 80, rows: 24}, as, ask(as.Name))
	if err != nil {
		t.Fatal(err)
	}
	defer p.closeFiles()
	var out strings.Builder
	buffer := make([]byte, 4096)
	for {
		n, err := p.outputFiles()[Stdout].Read(buffer)
		out.Write(buffer[:n])
		if err != nil {
			break
		}
	}
	if e, _ := p.wait(); e.Code != 0 {
		t.Errorf("%q ended with %+v: %s", argv, e, out.String())
	}
	return strings.ReplaceAll(out.String(), "\r\n", "\n")
}

// TestOtherUser changes users for real; it needs root.
func TestOtherUser(t *testing.T) {
	needtest.Root(t)
	as := runAs{Account: account.Account{
		Name: "guest", UID: 54321, GID: 54322, Groups: []uint32{54322, 54323},
		Home: "/nonexistent", Shell: "/bin/sh", Change: true,
	}}
	if got, want := output(t, as, false, "id", "-u"), "54321\n"; got != want {
		t.Errorf("uid %q", got)
	}
	if got, want := output(t, as, false, "id", "-G"), "54322 54323\n"; got != want {
		t.Errorf("groups %q, want %q", got, want)
	}
	// Real, effective, saved and file-system ids: none of root is left.
	status := output(t, as, false, "grep", "-E", "^(Uid|Gid|CapEff|CapPrm):", "/proc/self/status")
	want := "Uid:\t54321\t54321\t54321\t54321\nGid:\t54322\t54322\t54322\t54322\nCapPrm:\t0000000000000000\nCapEff:\t0000000000000000\n"
	if status != want {
		t.Errorf("got %q, want %q", status, want)
	}
	if got := output(t, as, false, "pwd"); got != "/\n" {
		t.Errorf("without a home it starts in %q", got)
	}
	locked := as
	locked.Home = "/root" // exists, and is nothing for guests
	if info, err := os.Stat(locked.Home); err == nil && info.Mode().Perm()&0o001 == 0 {
		if got := output(t, locked, false, "pwd"); got != "/\n" {
			t.Errorf("with a locked home it starts in %q", got)
		}
		_, err := startProcess(t.Context(), request{argv: []string{"./pwd"}}, locked, ask("guest"))
		var failed *startError
		if !errors.As(err, &failed) || failed.code != 126 {
			t.Errorf("a relative command in a locked home gave %v", err)
		}
	}
	if got := output(t, as, true, "sh", "-c", "stat -c %u $(tty) && echo again > $(tty)"); got != "54321\nagain\n" {
		t.Errorf("the terminal belongs to %q", got)
	}
}

// TestNoFileIsInherited opens files that a careless library might leave open
// for children.
func TestNoFileIsInherited(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	for _, f := range []*os.File{read, write} {
		leave(t, f)
	}
	own := runAs{Account: account.Account{Name: "root", Home: "/", Shell: "/bin/sh"}}
	for _, terminal := range []bool{false, true} {
		got := output(t, own, terminal, "sh", "-c", "ls /proc/$$/fd")
		for _, fd := range strings.Fields(got) {
			// dash keeps the terminal open above 9 for job control.
			if n, err := strconv.Atoi(fd); err != nil || n > 2 && !(terminal && n >= 10) {
				t.Errorf("terminal %v: the child has file %s", terminal, fd)
			}
		}
	}
}

// TestNoSignalIsIgnored runs itself as nohup and a script's & start programs: what
// a node then starts must still hear a hang-up and Ctrl-C.
func TestNoSignalIsIgnored(t *testing.T) {
	if os.Getenv("WARREN_TEST_IGNORING") == "" {
		again := exec.CommandContext(t.Context(), "sh", "-c", `trap "" HUP INT; exec "$0" -test.run "^TestNoSignalIsIgnored$" -test.v`, os.Args[0])
		again.Env = append(os.Environ(), "WARREN_TEST_IGNORING=yes")
		if out, err := again.CombinedOutput(); err != nil || !strings.Contains(string(out), "PASS") {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	own := runAs{Account: account.Account{Name: "root", Home: "/", Shell: "/bin/sh"}}
	got := output(t, own, false, "grep", "SigIgn", "/proc/self/status")
	var ignored uint64
	if _, err := fmt.Sscanf(got, "SigIgn:\t%x", &ignored); err != nil || ignored&(1<<31-1) != 0 { // above are those of libraries
		t.Errorf("%q: %v", got, err)
	}
}

// TestStartMakesASession: the child must lead its own session and group.
func TestStartMakesASession(t *testing.T) {
	own := runAs{Account: account.Account{Name: "root", Home: "/", Shell: "/bin/sh"}}
	for _, terminal := range []bool{false, true} {
		fields := strings.Fields(output(t, own, terminal, "cat", "/proc/self/stat"))
		if len(fields) < 7 || fields[0] != fields[4] || fields[0] != fields[5] {
			t.Fatalf("stat %q: want pid, group and session to be one", fields)
		}
		if hasTerminal := fields[6] != "0"; hasTerminal != terminal {
			t.Errorf("controlling terminal: %v, want %v", hasTerminal, terminal)
		}
	}
}

var _ session.Admitter = (*Kind)(nil)

func TestServeRefusesWhatAdmitRefuses(t *testing.T) {
	err := New().Serve(context.Background(), nil, ask("warren-nobody-has-this"))
	if !errors.Is(err, session.ErrDenied) {
		t.Errorf("Serve gave %v", err)
	}
}

// leave clears close-on-exec.
func leave(t *testing.T, f *os.File) {
	t.Helper()
	raw, err := f.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) {
		if _, err := unix.FcntlInt(fd, unix.F_SETFD, 0); err != nil {
			t.Error(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
}
