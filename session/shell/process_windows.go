package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/shellword"
	"warren/session"
	"warren/session/account"
)

// process is the running program of a shell session, in a job object with all its descendants. With
// a terminal, the child is the helper that hosts the pseudo console and passes the exit code on.
type process struct {
	child    *os.Process
	job      *account.Job
	terminal *os.File // the pipe for resize frames to that host; nil without a terminal
	stdin    *os.File
	stdout   *os.File
	stderr   *os.File
	warnings string // for the technician, before any output

	ended        time.Time // set by wait
	killedBy     atomic.Pointer[Exit]
	sendingCtrlC atomic.Bool // a Ctrl-C is being written
	closeOnce    sync.Once
}

// startProcess starts the requested program as the given account.
func startProcess(_ context.Context, req request, as runAs, r session.Request) (*process, error) {
	command, err := as.buildCommand(req, r)
	if err != nil {
		return nil, err
	}

	name := command.Argv[0]
	p := &process{}
	if p.job, err = account.NewJob(); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", r.Verb, err)
	}

	options := account.Options{Job: p.job}
	if req.terminal {
		options.Flags = windows.DETACHED_PROCESS
		command, err = consoleHostCommand(command, req)
	}
	if err == nil {
		command.Files, err = p.openStdio(req.terminal)
	}
	if err == nil {
		p.child, err = as.StartWith(command, options)
	}

	for _, f := range command.Files {
		_ = f.Close()
	}
	if err != nil {
		p.closeFiles()
		p.releaseResources()
		return nil, startFailure(name, err)
	}
	return p, nil
}

// buildCommand returns the requested command. A command line runs in cmd.exe, as with Windows' own
// sshd, because PowerShell would turn its output into text and its exit code into 1.
func (a runAs) buildCommand(req request, r session.Request) (c account.Command, err error) {
	userEnv, err := a.Environment()
	if err != nil {
		return c, err
	}

	c.Env = append(append(c.Env, req.environment...), userEnv...)
	if req.terminal {
		c.Env = append(c.Env, "TERM="+req.term)
	}
	c.Env = append(c.Env, "WARREN_SESSION="+r.ID.String(), "WARREN_TECHNICIAN="+r.Technician)

	switch {
	case req.command != "":
		c.Argv = []string{account.SystemFile("cmd.exe"), "/c", req.command}
	case len(req.argv) > 0:
		c.Argv = req.argv
	default:
		c.Argv = []string{a.Shell}
	}

	if c.Path, err = a.LookPath(c.Argv[0], c.Env); err == nil {
		err = c.CheckArguments()
	}
	if err != nil {
		return c, startFailure(c.Argv[0], err)
	}
	return c, nil
}

// startFailure converts an error to a startError with a shell's exit code, if there is one.
func startFailure(command string, err error) error {
	errno, fromWindows := errors.AsType[windows.Errno](err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &startError{command, 127, "command not found"}
	case errors.Is(err, account.ErrArguments):
		return &startError{command, 126, err.Error()}
	case errno == windows.ERROR_ELEVATION_REQUIRED:
		return &startError{command, 126, "needs an administrator's rights; try: --user root"}
	case errno == windows.ERROR_BAD_EXE_FORMAT:
		return &startError{command, 126, "not an executable file"}
	case fromWindows:
		return &startError{command, 126, errno.Error()}
	}
	return fmt.Errorf("start %s: %w", command, err)
}

// openStdio creates the process's pipes and returns the child's ends, even after an error.
func (p *process) openStdio(terminal bool) (child []*os.File, _ error) {
	parentEnds := []**os.File{&p.stdin, &p.stdout, &p.stderr}
	if terminal {
		parentEnds[2] = &p.terminal
	}

	for _, parentEnd := range parentEnds {
		pipe := account.OutputPipe
		if parentEnd == &p.stdin || parentEnd == &p.terminal {
			pipe = account.InputPipe
		}
		near, far, err := pipe()
		if err != nil {
			return child, err
		}
		*parentEnd = near
		child = append(child, far)
	}
	return child, nil
}

// resize sends a size to the console's host. The write has a deadline, because the user may have
// suspended the host, which must not block the caller.
func (p *process) resize(columns, rows uint16) {
	if p.terminal == nil || columns == 0 || rows == 0 {
		return
	}

	_ = p.terminal.SetWriteDeadline(time.Now().Add(killDelay))
	if _, err := p.terminal.Write(frame{kind: frameResize, columns: columns, rows: rows}.encode()); errors.Is(err, os.ErrDeadlineExceeded) {
		_ = p.terminal.Close() // nothing may follow half a frame; this hangs the terminal up
	}
}

// adaptOutput turns a pseudo console's request to enable win32-input-mode into a request to disable
// it. In that mode Windows Terminal would send every key as a control sequence, so the client would
// miss the escape "~.", and after a lost session no key would be understood.
func (p *process) adaptOutput(output []byte) {
	const request = "\x1b[?9001h"
	for p.terminal != nil {
		at := bytes.Index(output, []byte(request))
		if at < 0 {
			return
		}
		output = output[at+len(request)-1:]
		output[0] = 'l'
	}
}

// sendSignal emulates a signal, since Windows has none. On a terminal, INT types Ctrl-C. Otherwise
// the signals that end a program by default terminate the job.
func (p *process) sendSignal(name string) {
	number, ends := map[string]int{"HUP": 1, "INT": 2, "QUIT": 3, "KILL": 9, "TERM": 15}[name]
	switch {
	case name == "INT" && p.terminal != nil:
		if p.sendingCtrlC.CompareAndSwap(false, true) {
			go func() { // ends when the input is read or closed
				defer p.sendingCtrlC.Store(false)
				p.writeInput([]byte{3})
			}()
		}
	case ends:
		p.killedBy.CompareAndSwap(nil, &Exit{Code: 128 + number, Signal: name})
		_ = p.job.Terminate(controlCExit) // fails once the job is closed
	}
}

// endInput tells the process that no more input follows. Closing a pseudo console's input would
// hang it up, so it gets Ctrl-Z and Enter instead, which ends one read. endInput then returns false
// when the process exits, or true if the input is reopened.
func (p *process) endInput(exited, reopened <-chan struct{}) bool {
	if p.terminal == nil {
		_ = p.stdin.Close()
		return false
	}

	p.writeInput([]byte("\x1a\r"))
	select {
	case <-exited:
		return false
	case <-reopened:
		return true
	}
}

// terminate ends the job. Pipes break, a terminal's programs are told that it closes, and any
// process that remains after killDelay is killed. If the child has already exited, its background
// processes are left alone. terminate returns after the child has exited.
func (p *process) terminate(exited <-chan struct{}) {
	select {
	case <-exited:
		p.closeFiles()
		return
	default:
	}

	p.closeFiles()
	_ = p.terminal.Close() // harmless if terminal is nil
	poll := time.NewTicker(killDelay / 50)
	defer poll.Stop()
	for began := time.Now(); time.Since(began) < killDelay; <-poll.C {
		if left, _ := p.job.Usage(); left == 0 {
			break
		}
	}

	_ = p.job.Terminate(controlCExit) // closing it would do the same
	<-exited
}

// wait waits for the child to exit. note is a message for the user if the exit code had to be
// replaced.
func (p *process) wait() (_ Exit, note string) {
	state, err := p.child.Wait()
	p.ended = time.Now()
	if err != nil {
		return Exit{Code: 255}, ""
	}

	code := uint32(state.ExitCode())
	if by := p.killedBy.Load(); by != nil && code == controlCExit {
		return *by, ""
	}
	return windowsExit(code)
}

// releaseResources releases the job. Its remaining processes keep running, even without the node.
func (p *process) releaseResources() {
	_ = p.terminal.Close()
	_ = p.job.Release()
	_ = p.job.Close()
}

// checkLeftovers reports whether the processes that the child left running may still write to its
// output, and how much CPU time they have used. With a terminal, Windows' console host gets
// drainTime to paint the remaining output.
func (p *process) checkLeftovers(*os.File) (mayWrite bool, cpuTime uint64) {
	processes, used := p.job.Usage()
	return processes > 0 && (p.terminal == nil || time.Since(p.ended) < drainTime), uint64(used)
}

// shellLineHint suggests cmd /c if the program's name looks like a whole command line or is a
// built-in command of cmd.exe, and otherwise returns "".
func (a runAs) shellLineHint(argv []string) string {
	if len(argv) == 0 || len(argv[0]) > 1000 || strings.Contains(argv[0], `\`) {
		return ""
	}

	const builtIn = " assoc cd cls copy del dir echo erase md mkdir mklink move rd ren rename rmdir set start type ver vol "
	isBuiltIn := strings.Contains(builtIn, " "+strings.ToLower(argv[0])+" ")
	isCommandLine := len(argv) == 1 && strings.ContainsAny(argv[0], " \t&|<>")
	if !isBuiltIn && !isCommandLine {
		return ""
	}

	words := "-- cmd /c " + shellword.POSIX(argv[:min(len(argv), 8)]...)
	if len(argv) > 8 || len(words) > 1000 {
		words = "-- cmd /c ..."
	}
	return a.commandHint(words)
}
