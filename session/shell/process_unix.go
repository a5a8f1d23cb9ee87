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

	"warren/session"
	"warren/session/account"
	"warren/session/pam"
)

// process is a started child. It leads a session and a process group of its
// own.
type process struct {
	child    *os.Process
	terminal *os.File // the PTY's master, nil without a terminal
	stdin    *os.File
	stdout   *os.File
	stderr   *os.File
	login    *pam.Session // nil without one, and after logOut
	warnings string       // for the technician, before any output

	closing sync.Once
}

// start runs what was asked for as the account; ctx bounds only the start.
func start(ctx context.Context, asked request, as runAs, r session.Request) (*process, error) {
	p := &process{}
	files, err := p.wire(asked, as)
	for _, f := range files {
		defer f.Close()
	}
	if err != nil {
		p.close()
		return nil, fmt.Errorf("prepare %s: %w", r.Verb, err)
	}
	if asked.terminal {
		files = []*os.File{files[0], files[0], files[0]}
	}

	if err := p.logInAndRun(ctx, asked, as, r, files); err != nil {
		p.logOut()
		p.close()
		return nil, err
	}
	if (as.Change || asked.terminal) && !exists(as.Home) {
		p.warnings += fmt.Sprintf("warren: the home folder %q does not exist, so this starts in /\n", as.Home)
	}
	return p, nil
}

// run starts the child on files, inside the PAM session if there is one.
func (p *process) run(ctx context.Context, asked request, as runAs, r session.Request, files []*os.File) (err error) {
	environment := as.environment(asked, r, p.login)
	if asked.terminal {
		environment.FitTerminal(ctx)
	}

	path, argv := as.Shell, []string{"-" + filepath.Base(as.Shell)}
	if asked.command != "" {
		argv = []string{filepath.Base(as.Shell), "-c", asked.command}
	}
	if len(asked.argv) > 0 {
		argv = asked.argv
		if path, err = lookPath(argv[0], environment["PATH"]); err != nil {
			return err
		}
	}

	p.child, err = p.launch(as.Account, account.Command{Path: path, Argv: argv, Env: environment.List(), Files: files, Terminal: asked.terminal})
	switch {
	case err == nil, errors.Is(err, pam.ErrNoSession):
		return err
	case len(asked.argv) == 0 && !exists(as.Shell):
		return &startError{as.Shell, 127, fmt.Sprintf("the login shell of %q is not installed on this device%s", as.Name, as.try("-t -- sh"))}
	}
	return startFailure(argv[0], err)
}

// launch starts the program of a session; every session's goes through here.
func (p *process) launch(as account.Account, c account.Command) (*os.Process, error) {
	start := as.Start
	if p.login != nil {
		start = p.login.Start
	}

	child, err := start(c)
	if errors.Is(err, unix.ENOEXEC) && isText(c.Path, as.Directory()) {
		// As execvp(3) and every shell have it, a script without #! is sh's.
		c.Argv = append([]string{"sh", "--", c.Path}, c.Argv[1:]...)
		c.Path = "/bin/sh"
		return start(c)
	}
	return child, err
}

// isText tells a script from a program of another kind of machine, which no
// shell should try to read.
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

// wire makes the process's terminal or pipes and gives the child's ends.
func (p *process) wire(asked request, as runAs) (child []*os.File, err error) {
	if asked.terminal {
		master, slave, err := openTerminal()
		if err != nil {
			return nil, err
		}
		p.terminal = master
		p.stdin = master
		p.stdout = master
		if err := setSize(master, asked.columns, asked.rows); err != nil {
			return []*os.File{slave}, err
		}
		prepareTerminal(slave, asked.modes)
		return []*os.File{slave}, as.OwnTerminal(slave)
	}
	ours := []**os.File{&p.stdin, &p.stdout, &p.stderr}
	for i, mine := range ours {
		read, write, err := os.Pipe()
		if err != nil {
			for _, f := range child {
				_ = f.Close()
			}
			return nil, err
		}
		if as.Change { // so that /dev/stdout can be opened
			_ = read.Chown(int(as.UID), int(as.GID))
		}
		if i == 0 {
			*mine = write
			child = append(child, read)
		} else {
			*mine = read
			child = append(child, write)
		}
	}
	return child, nil
}

// openTerminal gives a new terminal's two ends. The master is one that the
// runtime polls: pty.Open's blocks, so that a read that waits keeps a thread,
// heeds no deadline, and keeps the terminal from hanging up when it is closed.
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

// signal sends a signal by name to the terminal's foreground process group,
// else to the child's.
func (p *process) signal(name string) {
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
	p.kill(group, number)
}

// kill signals a process group, never our own nor everybody's, and tells
// whether there is one.
func (p *process) kill(group int, signal syscall.Signal) bool {
	return group > 1 && group != unix.Getpgrp() && unix.Kill(-group, signal) == nil
}

// terminate makes the process group end: a hang-up now, SIGTERM and SIGKILL to
// what is left of it later. One signal at a time: editors take a second one
// for the order to drop everything. A process that has ended by itself is left
// alone, and so is what it left in the background. It returns after the child
// has.
func (p *process) terminate(exited <-chan struct{}) {
	p.close() // hangs a terminal up; pipes break
	select {
	case <-exited:
		return
	default:
	}
	group := p.child.Pid
	if p.terminal == nil {
		p.kill(group, unix.SIGHUP) // a terminal's comes from the kernel
	}
	p.kill(group, unix.SIGCONT)
	outlive(func(s syscall.Signal) bool { return p.kill(group, s) })
	<-exited
}

// outlive watches a process group that was hung up until it has ended, and sends
// it SIGTERM and SIGKILL when it is time. kill tells whether the group is there.
func outlive(kill func(syscall.Signal) bool) {
	began := time.Now()
	term := false
	look := time.NewTicker(grace / 50)
	defer look.Stop()
	for kill(0) { // watched without a gap, so its number is nobody else's
		<-look.C
		past := time.Since(began)
		if past >= hangUp && !term {
			kill(unix.SIGTERM)
			term = true
		}
		if past >= grace {
			kill(unix.SIGKILL)
			return
		}
	}
}

// wait blocks for the child's end. Exit has room for all there is to say of it.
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

// adapt leaves output as it is.
func (*process) adapt([]byte) {}

// release closes the PAM session. What is left of the group runs on.
func (p *process) release() { p.logOut() }

// left tells whether what the process left running may still write to output, and
// how long that has run.
func (p *process) left(output *os.File) (writes bool, ran uint64) {
	if p.terminal != nil {
		return false, 0
	}
	return leftIn(p.child.Pid, output)
}

// asLine is what to type where the name of a program is a line for a shell; it is
// empty where it is not.
func (a runAs) asLine(argv []string) string {
	if len(argv) != 1 || len(argv[0]) > 1000 || !strings.ContainsAny(argv[0], " \t\n;&|<>$`*?") {
		return ""
	}
	return a.try("-- sh -c " + quoted(argv[0]))
}

func exists(path string) bool {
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

// startFailure tells what an exec's error means in a shell's exit codes.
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

// setSize goes through SyscallConn, unlike pty.Setsize: a size may come while
// the file is being closed.
func setSize(terminal *os.File, columns, rows uint16) error {
	raw, err := terminal.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: rows})
	})
	return errors.Join(err, failed)
}

// foregroundGroup asks a terminal for its foreground process group; 0 if none.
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
