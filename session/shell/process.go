package shell

import (
	"fmt"
	"os"
	"time"

	"warren/session/pam"
)

// After a hang-up, a process has this long to save its work before SIGTERM and before SIGKILL. Both
// delays count from the hang-up. A revoked session must be over within a second.
const (
	termDelay = 350 * time.Millisecond
	killDelay = 700 * time.Millisecond
)

// How long PAM may take to open a session. Root waits less, and then continues without a session.
const (
	pamTimeout     = pam.Timeout
	rootPAMTimeout = 5 * time.Second
)

// startError means that a command could not be started. code is the exit code that a shell would
// return.
type startError struct {
	command string
	code    int
	reason  string
}

func (e *startError) Error() string { return fmt.Sprintf("%.200s: %s", e.command, e.reason) }

// outputFiles returns the files from which the process's output is read.
func (p *process) outputFiles() map[Channel]*os.File {
	if p.terminal != nil {
		return map[Channel]*os.File{Stdout: p.stdout}
	}
	return map[Channel]*os.File{Stdout: p.stdout, Stderr: p.stderr}
}

// writeInput writes to the process's stdin. It ignores errors, as the process may no longer read.
func (p *process) writeInput(data []byte) { _, _ = p.stdin.Write(data) }

// closeFiles closes the parent's ends of the pipes or the terminal.
func (p *process) closeFiles() {
	p.closeOnce.Do(func() {
		for _, f := range []*os.File{p.stdin, p.stdout, p.stderr} {
			if f != nil {
				_ = f.Close()
			}
		}
	})
}
