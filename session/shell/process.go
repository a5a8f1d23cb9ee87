package shell

import (
	"fmt"
	"os"
	"time"
)

// What a process has to save its work: until SIGTERM, and from the beginning
// until SIGKILL. A session that is revoked must be over within a second.
const (
	hangUp = 350 * time.Millisecond
	grace  = 700 * time.Millisecond
)

// How long PAM may take to open a session. Root waits less, and then goes on without.
const (
	pamTime     = 30 * time.Second
	rootPAMTime = 5 * time.Second
)

// startError is a command that could not be started, with the exit code a
// shell would give.
type startError struct {
	command string
	code    int
	why     string
}

func (e *startError) Error() string { return fmt.Sprintf("%.200s: %s", e.command, e.why) }

// outputs are what the process prints to.
func (p *process) outputs() map[Channel]*os.File {
	if p.terminal != nil {
		return map[Channel]*os.File{Stdout: p.stdout}
	}
	return map[Channel]*os.File{Stdout: p.stdout, Stderr: p.stderr}
}

// write gives the process input. A process that no longer reads is no error.
func (p *process) write(data []byte) { _, _ = p.stdin.Write(data) }

// close closes our ends.
func (p *process) close() {
	p.closing.Do(func() {
		for _, f := range []*os.File{p.stdin, p.stdout, p.stderr} {
			if f != nil {
				_ = f.Close()
			}
		}
	})
}
