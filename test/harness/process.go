package harness

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Process is a program that runs in the background. It is safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	exited chan struct{}
	output lockedBuffer
}

// Start starts a command, and collects its standard output and its standard error.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := newProcess(cmd)
	cmd.Stdout = cmd.Stderr
	return p, p.start()
}

// WatchTerminal collects what a started command shows on its terminal.
func WatchTerminal(cmd *exec.Cmd, terminal io.Reader) *Process {
	p := &Process{cmd: cmd, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		_, _ = io.Copy(&p.output, terminal) // reading fails once the process has gone
		_ = cmd.Wait()                      // ExitCode has the result
	}()
	return p
}

// newProcess collects the command's standard error. A writer that is already set gets a copy.
func newProcess(cmd *exec.Cmd) *Process {
	p := &Process{cmd: cmd, exited: make(chan struct{})}
	if cmd.Stderr == nil {
		cmd.Stderr = &p.output
	} else {
		cmd.Stderr = io.MultiWriter(&p.output, cmd.Stderr)
	}
	return p
}

func (p *Process) start() error {
	started := make(chan error)
	go func() {
		defer close(p.exited)

		// Linux kills the child when the thread that started it ends, so this goroutine keeps that thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		started <- p.cmd.Start()
		_ = p.cmd.Wait() // ExitCode has the result
	}()
	return <-started
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal to the process.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// Output returns what the process has printed so far.
func (p *Process) Output() string { return p.output.String() }

// Exited reports whether the process has ended.
func (p *Process) Exited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// ExitCode waits for the end of the process. The code is -1 if a signal ended it.
func (p *Process) ExitCode(ctx context.Context) (int, error) {
	select {
	case <-p.exited:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, p.errorWithOutput("does not end")
	}
}

// WaitForExit waits for the end of the process, and fails if its exit code is not want.
func (p *Process) WaitForExit(ctx context.Context, want int) error {
	code, err := p.ExitCode(ctx)
	if err == nil && code != want {
		return p.errorWithOutput(fmt.Sprintf("ended with %d, want %d", code, want))
	}
	return err
}

// WaitForOutput waits until the output matches. It fails if the process ends before that. what
// names the expected output in the error.
func (p *Process) WaitForOutput(ctx context.Context, what string, matches func(output string) bool) error {
	for {
		exited := p.Exited() // asked first, so that the last output is seen
		if matches(p.Output()) {
			return nil
		}
		if exited {
			return p.errorWithOutput("ended without printing " + what)
		}

		select {
		case <-ctx.Done():
			return p.errorWithOutput("has not printed " + what)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Ready reports whether a node has printed the line "ready".
func (p *Process) Ready() bool { return hasReadyLine(p.Output()) }

// WaitUntilReady waits until a node is Ready.
func (p *Process) WaitUntilReady(ctx context.Context) error {
	return p.WaitForOutput(ctx, `"ready"`, hasReadyLine)
}

func hasReadyLine(output string) bool {
	for line := range strings.Lines(output) {
		if line == "ready\n" || line == "ready\r\n" {
			return true
		}
	}
	return false
}

// Stop ends the process as a service manager does, and fails unless its exit code is 0.
func (p *Process) Stop(ctx context.Context) error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return p.errorWithOutput("cannot be stopped: " + err.Error())
	}
	return p.WaitForExit(ctx, 0)
}

// Kill ends the process at once, and waits until it has gone.
func (p *Process) Kill() {
	if !p.Exited() {
		_ = p.cmd.Process.Kill() // it may have ended meanwhile
	}
	<-p.exited
}

// CheckForCrash fails if the process has printed a stack trace or a report of a data race.
func (p *Process) CheckForCrash() error { return CheckLog(p.cmd.String(), p.Output()) }

// CheckLog is CheckForCrash for the log of a node that another program has started.
func CheckLog(name, log string) error {
	for _, sign := range []string{"DATA RACE", "panic:", "fatal error:", "goroutine "} {
		if strings.Contains(log, sign) {
			return fmt.Errorf("%s has a defect:\n%s", name, log) // scripts/gotest.sh looks for these words
		}
	}
	return nil
}

func (p *Process) errorWithOutput(problem string) error {
	return fmt.Errorf("%s %s:\n%s", p.cmd, problem, p.Output())
}

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(data)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
