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

	"warren/session"
	"warren/session/account"
)

// process is a started child, with all that it starts in a job. With a terminal the
// child is the console's host, which passes its program's exit code on.
type process struct {
	child    *os.Process
	job      *account.Job
	terminal *os.File // takes sizes for the host; nil without a terminal
	stdin    *os.File
	stdout   *os.File
	stderr   *os.File
	warnings string // for the technician, before any output

	ended    time.Time // set by wait
	killedBy atomic.Pointer[Exit]
	typing   atomic.Bool // a Ctrl-C is on its way
	closing  sync.Once
}

// start runs what was asked for as the account.
func start(_ context.Context, asked request, as runAs, r session.Request) (*process, error) {
	command, err := as.command(asked, r)
	if err != nil {
		return nil, err
	}
	name := command.Argv[0]
	p := &process{}
	if p.job, err = account.NewJob(); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", r.Verb, err)
	}
	options := account.Options{Job: p.job}
	if asked.terminal {
		options.Flags = windows.DETACHED_PROCESS
		command, err = hosted(command, asked)
	}
	if err == nil {
		command.Files, err = p.wire(asked.terminal)
	}
	if err == nil {
		p.child, err = as.StartWith(command, options)
	}
	for _, f := range command.Files {
		_ = f.Close()
	}
	if err != nil {
		p.close()
		p.release()
		return nil, startFailure(name, err)
	}
	return p, nil
}

// command is the program that was asked for. A command line is cmd.exe's, as with
// Windows' own sshd: PowerShell would turn its output into text and its exit code into 1.
func (a runAs) command(asked request, r session.Request) (c account.Command, err error) {
	own, err := a.Environment()
	if err != nil {
		return c, err
	}
	c.Env = append(append(c.Env, asked.environment...), own...)
	if asked.terminal {
		c.Env = append(c.Env, "TERM="+asked.term)
	}
	c.Env = append(c.Env, "WARREN_SESSION="+r.ID.String(), "WARREN_TECHNICIAN="+r.Technician)
	switch {
	case asked.command != "":
		c.Argv = []string{account.SystemFile("cmd.exe"), "/c", asked.command}
	case len(asked.argv) > 0:
		c.Argv = asked.argv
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

// startFailure tells what an error means in a shell's exit codes.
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

// wire makes the process's pipes and gives the child's ends, also after an error.
func (p *process) wire(terminal bool) (child []*os.File, _ error) {
	ours := []**os.File{&p.stdin, &p.stdout, &p.stderr}
	if terminal {
		ours[2] = &p.terminal
	}
	for _, mine := range ours {
		pipe := account.OutputPipe
		if mine == &p.stdin || mine == &p.terminal {
			pipe = account.InputPipe
		}
		near, far, err := pipe()
		if err != nil {
			return child, err
		}
		*mine = near
		child = append(child, far)
	}
	return child, nil
}

// resize tells the host. One that does not read, since its user has suspended it,
// must not hold up the caller.
func (p *process) resize(columns, rows uint16) {
	if p.terminal == nil || columns == 0 || rows == 0 {
		return
	}
	_ = p.terminal.SetWriteDeadline(time.Now().Add(grace))
	if _, err := p.terminal.Write(frame{kind: frameResize, columns: columns, rows: rows}.encode()); errors.Is(err, os.ErrDeadlineExceeded) {
		_ = p.terminal.Close() // nothing may follow half a frame; this hangs the terminal up
	}
}

// adapt turns a pseudo console's request for win32-input-mode into its opposite.
// Windows Terminal would send every key as a sequence from then on: ~. would go
// unnoticed, and after a lost session so would everything else.
func (p *process) adapt(output []byte) {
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

// signal does what comes closest, since Windows has no signals: on a terminal INT is
// Ctrl-C, and otherwise those that end a program by default end the job.
func (p *process) signal(name string) {
	number, ends := map[string]int{"HUP": 1, "INT": 2, "QUIT": 3, "KILL": 9, "TERM": 15}[name]
	switch {
	case name == "INT" && p.terminal != nil:
		if p.typing.CompareAndSwap(false, true) {
			go func() { // ends when the input is taken or closed
				defer p.typing.Store(false)
				p.write([]byte{3})
			}()
		}
	case ends:
		p.killedBy.CompareAndSwap(nil, &Exit{Code: 128 + number, Signal: name})
		_ = p.job.Terminate(controlCExit) // fails once it is closed
	}
}

// endInput tells the process that no input follows. Closing a pseudo console's input
// would hang it up, so it gets Ctrl-Z and Enter, which ends one read. It then waits
// until gone closes or input is reopened, which it reports.
func (p *process) endInput(gone, reopened <-chan struct{}) bool {
	if p.terminal == nil {
		_ = p.stdin.Close()
		return false
	}
	p.write([]byte("\x1a\r"))
	select {
	case <-gone:
		return false
	case <-reopened:
		return true
	}
}

// terminate makes the job end. Pipes break and a terminal's programs are told that
// it closes; what is left after the grace is ended. A process that has ended by itself
// is left alone, and so is what it left in the background. It returns after the child has.
func (p *process) terminate(exited <-chan struct{}) {
	select {
	case <-exited:
		p.close()
		return
	default:
	}
	p.close()
	_ = p.terminal.Close() // nil does nothing
	look := time.NewTicker(grace / 50)
	defer look.Stop()
	for began := time.Now(); time.Since(began) < grace; <-look.C {
		if left, _ := p.job.Usage(); left == 0 {
			break
		}
	}
	_ = p.job.Terminate(controlCExit) // closing it would do the same
	<-exited
}

// wait blocks for the child's end. note says what Exit has no room for.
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

// release lets go of the job; what is still in it runs on, also without the node.
func (p *process) release() {
	_ = p.terminal.Close()
	_ = p.job.Release()
	_ = p.job.Close()
}

// left tells whether what the process left running may still write to its output,
// and how long that has run. A terminal's output ends when the system's console host
// has painted the rest, which gets a moment.
func (p *process) left(*os.File) (writes bool, ran uint64) {
	processes, computed := p.job.Usage()
	return processes > 0 && (p.terminal == nil || time.Since(p.ended) < drain), uint64(computed)
}

// asLine is what to type where the name of a program is a line for cmd.exe, or one
// of its own commands; it is empty where it is not.
func (a runAs) asLine(argv []string) string {
	if len(argv) == 0 || len(argv[0]) > 1000 || strings.Contains(argv[0], `\`) {
		return ""
	}
	const builtIn = " assoc cd cls copy del dir echo erase md mkdir mklink move rd ren rename rmdir set start type ver vol "
	if !strings.Contains(builtIn, " "+strings.ToLower(argv[0])+" ") && (len(argv) > 1 || !strings.ContainsAny(argv[0], " \t&|<>")) {
		return ""
	}
	words := "-- cmd /c"
	for _, word := range argv[:min(len(argv), 8)] {
		words += " " + quoted(word)
	}
	if len(argv) > 8 || len(words) > 1000 {
		words = "-- cmd /c ..."
	}
	return a.try(words)
}
