//go:build unix

package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"warren/internal/shellword"
	"warren/session"
	"warren/session/account"
	"warren/session/pam"
)

// process is the running program of a shell session. It leads its own Unix session and process
// group.
type process struct {
	child    *os.Process
	terminal *os.File // the PTY's master, nil without a terminal
	stdin    *os.File
	stdout   *os.File
	stderr   *os.File
	login    *pam.Session // nil without one, and after logOut
	warnings string       // for the technician, before any output

	closeOnce sync.Once
}

// startProcess starts the requested program as the given account. ctx bounds only the start.
func startProcess(ctx context.Context, req request, as runAs, r session.Request) (*process, error) {
	p := &process{}
	files, err := p.openStdio(req, as)
	for _, f := range files {
		defer f.Close()
	}
	if err != nil {
		p.closeFiles()
		return nil, fmt.Errorf("prepare %s: %w", r.Verb, err)
	}
	if req.terminal {
		files = []*os.File{files[0], files[0], files[0]}
	}

	if err := p.logInAndRun(ctx, req, as, r, files); err != nil {
		p.logOut()
		p.closeFiles()
		return nil, err
	}
	switchesUser := as.Change
	if (switchesUser || req.terminal) && !fileExists(as.Home) {
		p.warnings += fmt.Sprintf("warren: the home folder %q does not exist, so this starts in /\n", as.Home)
	}
	return p, nil
}

// startChild starts the child with files as its standard streams, inside the PAM session if there
// is one.
func (p *process) startChild(ctx context.Context, req request, as runAs, r session.Request, files []*os.File) (err error) {
	environment := as.loginEnvironment(req, r, p.login)
	if req.terminal {
		environment.FitTerminal(ctx) // replaces a TERM or locale that this machine lacks
	}

	path := as.Shell
	argv := []string{"-" + filepath.Base(as.Shell)} // the dash makes it a login shell
	if req.command != "" {
		argv = []string{filepath.Base(as.Shell), "-c", req.command}
	}
	if len(req.argv) > 0 {
		argv = req.argv
		if path, err = lookPath(argv[0], environment["PATH"]); err != nil {
			return err
		}
	}

	p.child, err = p.launchCommand(as.Account, account.Command{Path: path, Argv: argv, Env: environment.List(), Files: files, Terminal: req.terminal})
	switch {
	case err == nil, errors.Is(err, pam.ErrNoSession):
		return err
	case len(req.argv) == 0 && !fileExists(as.Shell):
		return &startError{as.Shell, 127, fmt.Sprintf("the login shell of %q is not installed on this device%s", as.Name, as.commandHint("-t -- sh"))}
	}
	return startFailure(argv[0], err)
}

// launchCommand starts c. The program of every session is started here.
func (p *process) launchCommand(as account.Account, c account.Command) (*os.Process, error) {
	start := as.Start
	if p.login != nil {
		start = p.login.Start
	}

	child, err := start(c)
	if errors.Is(err, unix.ENOEXEC) && isText(c.Path, as.Directory()) {
		// Run a script without #! with sh, as execvp(3) and every shell do.
		c.Argv = append([]string{"sh", "--", c.Path}, c.Argv[1:]...)
		c.Path = "/bin/sh"
		return start(c)
	}
	return child, err
}

// isText reports whether a file looks like a script, rather than a binary for another kind of
// machine, which no shell should try to read.
func isText(path, dir string) bool {
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()

	beginning := make([]byte, 512)
	n, _ := io.ReadFull(f, beginning)
	return !bytes.Contains(beginning[:n], []byte{0})
}

// openStdio creates the process's terminal or pipes, and returns the child's ends.
func (p *process) openStdio(req request, as runAs) (child []*os.File, err error) {
	if req.terminal {
		master, slave, err := openTerminal()
		if err != nil {
			return nil, err
		}

		p.terminal = master
		p.stdin = master
		p.stdout = master
		if err := setSize(master, req.columns, req.rows); err != nil {
			return []*os.File{slave}, err
		}
		prepareTerminal(slave, req.modes)
		return []*os.File{slave}, as.OwnTerminal(slave)
	}

	parentEnds := []**os.File{&p.stdin, &p.stdout, &p.stderr}
	for i, parentEnd := range parentEnds {
		read, write, err := os.Pipe()
		if err != nil {
			for _, f := range child {
				_ = f.Close()
			}
			return nil, err
		}

		if switchesUser := as.Change; switchesUser { // that user must be able to open /dev/stdout
			_ = read.Chown(int(as.UID), int(as.GID))
		}
		if i == 0 {
			*parentEnd = write
			child = append(child, read)
		} else {
			*parentEnd = read
			child = append(child, write)
		}
	}
	return child, nil
}

// openTerminal returns the two ends of a new PTY, with a non-blocking master that the Go runtime
// polls. The master from pty.Open blocks, so a pending read would occupy a thread, ignore
// deadlines, and keep the terminal from hanging up when it is closed.
func openTerminal() (master, slave *os.File, err error) {
	blocking, slave, err := pty.Open()
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = blocking.Close() }()

	fd, err := unix.FcntlInt(blocking.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		if err = unix.SetNonblock(fd, true); err == nil {
			return os.NewFile(uintptr(fd), blocking.Name()), slave, nil
		}
		_ = unix.Close(fd)
	}

	_ = slave.Close()
	return nil, nil, err
}

// resize sets the terminal's size; the kernel sends SIGWINCH.
func (p *process) resize(columns, rows uint16) {
	if p.terminal != nil && columns > 0 && rows > 0 {
		_ = setSize(p.terminal, columns, rows)
	}
}

// sendSignal sends a signal by name to the terminal's foreground process group, or else to the
// child's group.
func (p *process) sendSignal(name string) {
	number := unix.SignalNum("SIG" + name)
	if number == 0 {
		return
	}

	group := p.child.Pid
	if p.terminal != nil {
		if foreground := foregroundGroup(p.terminal); foreground > 1 {
			group = foreground
		}
	}
	p.signalGroup(group, number)
}

// signalGroup signals a process group, and reports whether that succeeded. It never signals this
// process's own group, or all processes.
func (p *process) signalGroup(group int, signal syscall.Signal) bool {
	return group > 1 && group != unix.Getpgrp() && unix.Kill(-group, signal) == nil
}

// terminate ends the process group: with a hang-up now, and later with SIGTERM and SIGKILL if any
// of it remains. The signals are spaced out, because editors abandon saving at a second signal. If
// the child has already exited, its background processes are left alone. terminate returns after
// the child has exited.
func (p *process) terminate(exited <-chan struct{}) {
	p.closeFiles() // hangs a terminal up; pipes break
	select {
	case <-exited:
		return
	default:
	}

	group := p.child.Pid
	if p.terminal == nil {
		p.signalGroup(group, unix.SIGHUP) // with a terminal, the kernel sends SIGHUP
	}
	p.signalGroup(group, unix.SIGCONT)
	escalateSignals(func(s syscall.Signal) bool { return p.signalGroup(group, s) })
	<-exited
}

// escalateSignals polls a process group that was hung up until it has ended, and sends SIGTERM and
// SIGKILL when they are due. kill signals the group, and reports whether it still exists.
func escalateSignals(kill func(syscall.Signal) bool) {
	began := time.Now()
	sentTerm := false
	poll := time.NewTicker(killDelay / 50)
	defer poll.Stop()

	for kill(0) { // polled continuously, so that a reused group ID is not signalled
		<-poll.C
		elapsed := time.Since(began)
		if elapsed >= termDelay && !sentTerm {
			kill(unix.SIGTERM)
			sentTerm = true
		}
		if elapsed >= killDelay {
			kill(unix.SIGKILL)
			return
		}
	}
}

// wait waits for the child to exit. note, a message for the user, is only used on Windows.
func (p *process) wait() (_ Exit, note string) {
	state, err := p.child.Wait()
	if p.terminal != nil {
		p.logOut() // su keeps the terminal open, so its output would not end
	}
	if err != nil {
		return Exit{Code: 255}, ""
	}

	status, _ := state.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		name := strings.TrimPrefix(unix.SignalName(status.Signal()), "SIG")
		return Exit{Code: 128 + int(status.Signal()), Signal: name}, ""
	}
	return Exit{Code: status.ExitStatus()}, ""
}

// adaptOutput does nothing on Unix.
func (*process) adaptOutput([]byte) {}

// releaseResources closes the PAM session. Remaining processes of the group keep running.
func (p *process) releaseResources() { p.logOut() }

// checkLeftovers reports whether the processes that the child left running may still write to
// output, and how much CPU time they have used.
func (p *process) checkLeftovers(output *os.File) (mayWrite bool, cpuTime uint64) {
	if p.terminal != nil {
		return false, 0
	}
	return scanSession(p.child.Pid, output)
}

// shellLineHint suggests sh -c if the program's name looks like a whole command line, and otherwise
// returns "".
func (a runAs) shellLineHint(argv []string) string {
	if len(argv) != 1 || len(argv[0]) > 1000 || !strings.ContainsAny(argv[0], " \t\n;&|<>$`*?") {
		return ""
	}
	return a.commandHint("-- sh -c " + shellword.POSIX(argv[0]))
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// lookPath finds a command as a shell would, in the given PATH.
func lookPath(command, path string) (string, error) {
	if strings.ContainsRune(command, '/') {
		return command, nil
	}

	denied := false
	for _, dir := range filepath.SplitList(path) {
		full := filepath.Join(dir, command)
		info, err := os.Stat(full)
		switch {
		case err != nil || !info.Mode().IsRegular():
			continue
		case info.Mode()&0o111 == 0:
			denied = true
		default:
			return full, nil
		}
	}

	if denied {
		return "", &startError{command, 126, "permission denied"}
	}
	return "", &startError{command, 127, "command not found"}
}

// startFailure converts an error of exec to a startError with a shell's exit code, if there is one.
func startFailure(command string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR):
		return &startError{command, 127, "no such file"}
	case errors.Is(err, unix.ENOEXEC):
		return &startError{command, 126, "not an executable file"}
	case errors.Is(err, fs.ErrPermission), errors.Is(err, unix.EISDIR), errors.Is(err, unix.E2BIG), errors.Is(err, unix.ELOOP):
		var errno syscall.Errno
		errors.As(err, &errno)
		return &startError{command, 126, errno.Error()}
	default:
		return fmt.Errorf("start %s: %w", command, err)
	}
}

// setSize sets a terminal's size. Unlike pty.Setsize it uses SyscallConn, because a resize may race
// with closing the file.
func setSize(terminal *os.File, columns, rows uint16) error {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return err
	}

	var ioctlErr error
	err = raw.Control(func(fd uintptr) {
		ioctlErr = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: rows})
	})
	return errors.Join(err, ioctlErr)
}

// foregroundGroup returns a terminal's foreground process group, or 0 if there is none.
func foregroundGroup(terminal *os.File) (group int) {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return 0
	}

	_ = raw.Control(func(fd uintptr) {
		if g, err := unix.IoctlGetInt(int(fd), unix.TIOCGPGRP); err == nil {
			group = g
		}
	})
	return group
}
