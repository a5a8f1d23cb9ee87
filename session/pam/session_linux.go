package pam

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/account"
)

// A static binary cannot load PAM's modules. So the system's su opens the PAM session for a user's
// login, and keeps it open while the user's program runs beside it.

const (
	// placeholder is the script that su runs to keep the PAM session open. It writes a report to a
	// socket, with a zero byte after each field: PAM's messages, the umask, each variable, and an
	// empty field.
	placeholder = `printf '\0' && umask && printf '\0' && /usr/bin/env -0 && printf '\0' && read end <&1`
	// maxReport bounds that output, in bytes.
	maxReport = 1 << 20
	// closeTimeout is how long PAM may take to close a session.
	closeTimeout = time.Minute
)

// errNotPreloaded means that the system's security settings have kept the library out of su.
var errNotPreloaded = errors.New("su did not load the library that tells PAM the remote host")

// suMessage is what su has printed before it exited.
type suMessage string

func (m suMessage) Error() string { return string(m) }

// Session is a PAM session that an su process keeps open. It is not safe for concurrent use.
type Session struct {
	// Environment has the variables that PAM has set, as NAME=value.
	Environment []string

	cfg    Config
	su     *os.Process
	socket *os.File // closing it ends the placeholder
	umask  int
	record *loginRecord // the terminal's utmp entry, or nil
}

// Open opens a session, and needs root. ctx limits only the opening. The error is
// errors.ErrUnsupported on a system without PAM, and otherwise ErrNoSession.
func Open(ctx context.Context, cfg Config) (*Session, error) {
	su := findSu()
	if su == "" {
		return nil, errors.ErrUnsupported
	}

	s := &Session{cfg: cfg}
	if err := s.startSu(su, 0); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}

	err := s.awaitReport(ctx)
	if err == nil && cfg.Remote != "" && !s.isPreloaded() {
		err = errNotPreloaded
	}
	if err != nil {
		s.abort()
		return nil, fmt.Errorf("%w: %w", ErrNoSession, err)
	}
	return s, nil
}

// findSu returns the path of su, or "" if the system has no su with PAM.
func findSu() string {
	if stackOfSu() == "" {
		return ""
	}
	return firstExisting("/usr/bin/su", "/bin/su")
}

func stackOfSu() string {
	return firstExisting("/etc/pam.d/su", "/usr/lib/pam.d/su", "/usr/etc/pam.d/su")
}

// callerUID returns the real user ID with which su applies the account rules. The stacks of Red Hat
// and SUSE skip these rules if root calls su, so there the user seems to call it.
func callerUID(name string) (uint32, error) {
	stack, _ := os.ReadFile(stackOfSu()) // su fails if it cannot read the file
	if !regexp.MustCompile(`(?m)^\s*account\s+sufficient\s+pam_(rootok\.so|succeed_if\.so.*use_uid)`).Match(stack) {
		return 0, nil
	}
	return account.UIDOf(name)
}

func (s *Session) isPreloaded() bool {
	maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", s.su.Pid))
	return strings.Contains(string(maps), "/memfd:"+preloadName)
}

// awaitReport is readReport within the timeout and ctx.
func (s *Session) awaitReport(ctx context.Context) error {
	_ = s.socket.SetReadDeadline(time.Now().Add(s.cfg.Timeout)) // this end supports deadlines
	stop := context.AfterFunc(ctx, func() { _ = s.socket.SetReadDeadline(time.Now()) })
	defer stop()
	return s.readReport()
}

// abort ends su and the programs that PAM has started.
func (s *Session) abort() {
	_ = unix.Kill(-s.su.Pid, unix.SIGKILL)
	s.Close()
}

// startSu starts su. Unless exitCode is 0, su exits with it once PAM has admitted a remote user.
func (s *Session) startSu(su string, exitCode uint32) error {
	// su passes PAM the name of the terminal on its standard input. The terminal is opened for
	// writing only, so a module that asks for a password fails at once.
	inputName := os.DevNull
	if s.cfg.Terminal != nil {
		inputName = s.cfg.Terminal.Name()
	}
	input, err := os.OpenFile(inputName, os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil {
		return err
	}
	defer input.Close()

	// Without a terminal, pam_systemd would otherwise treat the session like a cron job's.
	environment := []string{"XDG_SESSION_TYPE=tty", "XDG_SESSION_CLASS=user", s.cfg.Mark}
	var preload *os.File
	if s.cfg.Remote != "" {
		uid, err := callerUID(s.cfg.Account.Name)
		if err != nil {
			return err
		}
		if preload, err = openPreload(s.cfg.Remote, uid, exitCode); err != nil {
			return err
		}
		defer preload.Close()
		environment = append(environment, "LD_PRELOAD="+preloadPath)
	}

	ours, theirs, err := socketPair()
	if err != nil {
		return err
	}
	defer theirs.Close()

	argv := []string{su, "-s", "/bin/sh", "-c", placeholder, "--", s.cfg.Account.Name}
	if opensSession := exitCode == 0; opensSession {
		argv = append(leaveOwnLogin(), argv...)
	}
	s.su, err = account.Account{Home: "/"}.Start(account.Command{
		Path: argv[0], Argv: argv, Files: []*os.File{input, theirs, theirs, preload}, Env: environment,
	})
	if err != nil {
		_ = ours.Close()
		return err
	}
	s.socket = ours
	return nil
}

// leaveOwnLogin returns a command prefix that escapes the login from which this process was
// started, or nil if none is needed. logind creates no session inside another.
func leaveOwnLogin() []string {
	groups, _ := os.ReadFile("/proc/self/cgroup") // without control groups there is no logind
	run := firstExisting("/usr/bin/systemd-run", "/bin/systemd-run")
	booted := firstExisting("/run/systemd/system") != ""
	if run == "" || !booted || !strings.Contains(string(groups), ":/user.slice/") {
		return nil
	}
	return []string{run, "--quiet", "--scope", "--description=Login through warren", "--"}
}

// readReport waits for the placeholder's report. If su exits instead, its output becomes the error.
func (s *Session) readReport() error {
	report := bufio.NewReader(io.LimitReader(s.socket, maxReport))
	var fields []string
	for len(fields) < 3 || fields[len(fields)-1] != "" {
		field, err := report.ReadString(0)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errors.New("it did not answer in time")
		}
		if err != nil {
			// In the reason for a session's end, a semicolon would begin the hint.
			message := strings.Join(strings.Fields(strings.ReplaceAll(field, ";", ",")), " ")
			return suMessage(fmt.Sprintf("%.150s", cmp.Or(message, "su ended without a message")))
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
	return pair == "LD_PRELOAD="+preloadPath || slices.Contains([]string{"SHELL", "PWD", "OLDPWD", "SHLVL", "_", "INVOCATION_ID"}, name)
}

// Close logs the user out. It does not wait for PAM, so that a hanging module cannot delay the
// program's exit code. Call it once.
func (s *Session) Close() {
	s.record.logOut()
	_ = s.socket.Close()

	overdue := time.AfterFunc(closeTimeout, func() { _ = s.su.Kill() })
	go func() { // reaps su, within closeTimeout
		_, _ = s.su.Wait()
		overdue.Stop()
	}()
}

// socketPair returns one end that supports deadlines, and one end for a child.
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
