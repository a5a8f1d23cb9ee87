package pam

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/account"
)

const (
	// placeholder is what su runs. Its output is a socket, on which it ends each field
	// with a zero byte: PAM's messages, the umask, each variable, and an empty field.
	placeholder = `printf '\0' && umask && printf '\0' && /usr/bin/env -0 && printf '\0' && read end <&1`
	// maxReport bounds that output, in bytes.
	maxReport = 1 << 20
	// closeTime is how long PAM may take to close a session.
	closeTime = time.Minute
)

// Session is an open PAM session. It is not safe for concurrent use.
type Session struct {
	// Environment has the variables that PAM has set, as NAME=value.
	Environment []string

	cfg    Config
	su     *os.Process
	socket *os.File // to the placeholder, which ends when it is closed
	umask  int
	record *loginRecord
}

// Open opens a session; ctx bounds only that. It needs root. The error is
// errors.ErrUnsupported on a system without PAM, and otherwise ErrNoSession.
func Open(ctx context.Context, cfg Config) (*Session, error) {
	su := firstExisting("/usr/bin/su", "/bin/su")
	if su == "" || firstExisting("/etc/pam.d/su", "/usr/lib/pam.d/su", "/usr/etc/pam.d/su") == "" {
		return nil, errors.ErrUnsupported
	}

	s := &Session{cfg: cfg}
	if err := s.startSu(su); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}

	_ = s.socket.SetReadDeadline(time.Now().Add(cfg.Timeout)) // socketPair has made it heed deadlines
	stop := context.AfterFunc(ctx, func() { _ = s.socket.SetReadDeadline(time.Now()) })
	defer stop()
	if err := s.readReport(); err != nil {
		_ = unix.Kill(-s.su.Pid, unix.SIGKILL)
		s.Close()
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}
	return s, nil
}

func (s *Session) startSu(su string) error {
	// su tells PAM the name of the terminal that is its input. That is open for writing
	// only, so a module that asks for a password fails at once.
	inputName := os.DevNull
	if s.cfg.Terminal != nil {
		inputName = s.cfg.Terminal.Name()
	}
	input, err := os.OpenFile(inputName, os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil {
		return err
	}
	defer input.Close()

	ours, theirs, err := socketPair()
	if err != nil {
		return err
	}
	defer theirs.Close()

	argv := append(leaveOwnLogin(), su, "-s", "/bin/sh", "-c", placeholder, "--", s.cfg.Account.Name)
	s.su, err = account.Account{Home: "/"}.Start(account.Command{
		Path: argv[0], Argv: argv, Files: []*os.File{input, theirs, theirs},
		// Without a terminal, pam_systemd would take the session for one of cron's kind.
		Env: []string{"XDG_SESSION_TYPE=tty", "XDG_SESSION_CLASS=user", s.cfg.Mark},
	})
	if err != nil {
		_ = ours.Close()
		return err
	}
	s.socket = ours
	return nil
}

// leaveOwnLogin returns the words to put before a command where somebody has started this
// process from a login, since logind makes no session inside another one.
func leaveOwnLogin() []string {
	groups, _ := os.ReadFile("/proc/self/cgroup") // without control groups there is no logind
	run := firstExisting("/usr/bin/systemd-run", "/bin/systemd-run")
	booted := firstExisting("/run/systemd/system") != ""
	if run == "" || !booted || !strings.Contains(string(groups), ":/user.slice/") {
		return nil
	}
	return []string{run, "--quiet", "--scope", "--description=Login through warren", "--"}
}

// readReport waits for the placeholder's report. If su ends instead, its words are the error.
func (s *Session) readReport() error {
	report := bufio.NewReader(io.LimitReader(s.socket, maxReport))
	var fields []string
	for len(fields) < 3 || fields[len(fields)-1] != "" {
		field, err := report.ReadString(0)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errors.New("it did not answer in time")
		}
		if err != nil {
			message := strings.Join(strings.Fields(strings.ReplaceAll(field, ";", ",")), " ")
			return fmt.Errorf("%.150s", cmp.Or(message, "su ended without a message"))
		}
		fields = append(fields, strings.TrimSuffix(field, "\x00"))
	}

	umask, err := strconv.ParseUint(strings.TrimSpace(fields[1]), 8, 9)
	if err != nil {
		return fmt.Errorf("the umask is %.20q", fields[1])
	}
	s.umask = int(umask)
	s.Environment = slices.DeleteFunc(fields[2:len(fields)-1], describesPlaceholder)
	return nil
}

// describesPlaceholder reports whether a variable comes from su, sh or systemd-run.
func describesPlaceholder(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	return slices.Contains([]string{"SHELL", "PWD", "OLDPWD", "SHLVL", "_", "INVOCATION_ID"}, name)
}

// Close logs the user out. It does not wait for PAM, so that a module that hangs holds
// back no exit code. Call it once.
func (s *Session) Close() {
	s.record.logOut()
	_ = s.socket.Close()

	overdue := time.AfterFunc(closeTime, func() { _ = s.su.Kill() })
	go func() { // reaps su, within closeTime
		_, _ = s.su.Wait()
		overdue.Stop()
	}()
}

// socketPair returns an end that heeds deadlines, and one for a child.
func socketPair() (ours, theirs *os.File, _ error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	_ = unix.SetNonblock(fds[0], true) // fails only for a bad descriptor
	return os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket"), nil
}

func firstExisting(paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}
