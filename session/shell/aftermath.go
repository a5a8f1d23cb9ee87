package shell

import (
	"os"
	"time"
)

const (
	// quiet is how long a finished process's output is silent before it is asked
	// who keeps it open; seldom is how often, where that goes on.
	quiet  = 100 * time.Millisecond
	seldom = time.Second
	// drain and drainBytes are how much of an output that is not silent is waited
	// for and read before the same question.
	drain      = 2 * time.Second
	drainBytes = 4 << 20
	// idleTime is how long what a command left behind may neither print nor
	// compute before it counts as a daemon.
	idleTime = 10 * time.Second

	abandonedNote = "warren: the command has ended, and what it left in the background keeps its output open; " +
		"nothing more of that is shown. Send it elsewhere (> FILE 2>&1) and the session ends at once\n"
)

// aftermath decides how long the output of a process that has ended is read.
//
// As with sshd, a terminal's only for what is there, and a pipe's until
// everybody has closed it: in bash -c 'exec > >(sort); ...' all output comes
// after the end. sshd then waits for daemons for ever. Here nobody waits for
// those that have left the command's session, nor for what is idle.
type aftermath struct {
	process *process
	file    *os.File
	idle    bool // ended because what is left does nothing
	alone   bool // nobody of the command was left when that was asked

	pause  time.Duration // the longest read
	silent bool          // the last one
	waited time.Duration // since somebody was asked for
	bytes  int
	ran    uint64
	active time.Time
}

func newAftermath(p *process, file *os.File) *aftermath {
	return &aftermath{process: p, file: file, pause: quiet, active: time.Now()}
}

// read notes what the last read gave.
func (a *aftermath) read(n int, took time.Duration) {
	a.silent = n == 0
	a.waited += took
	a.bytes += n
}

// goesOn tells whether to read on, and gives the next read its time.
func (a *aftermath) goesOn() bool {
	if (a.silent || a.waited >= drain || a.bytes >= drainBytes) && !a.expects() {
		return false
	}
	_ = a.file.SetReadDeadline(time.Now().Add(a.pause))
	return true
}

// expects asks who is left, and tells whether more may come.
func (a *aftermath) expects() bool {
	writes, ran := a.process.left(a.file)
	if !writes {
		// What was written since the last read is there still; after that it is a
		// daemon's, which may go on for ever.
		more := (a.silent || !a.alone) && pending(a.file)
		a.alone = true
		a.waited = 0
		a.bytes = 0
		a.pause = quiet
		return more
	}
	now := time.Now()
	if a.bytes > 0 || ran != a.ran {
		a.active = now
	}
	if now.Sub(a.active) >= idleTime {
		a.idle = true
		return false
	}
	a.waited = 0
	a.bytes = 0
	a.ran = ran
	a.pause = min(2*a.pause, seldom)
	return true
}
