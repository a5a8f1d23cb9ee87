package shell

import (
	"os"
	"time"
)

const (
	// After a process has exited, minReadTimeout of silence leads to a check of which processes
	// keep its output open. While some do, the timeout doubles up to maxReadTimeout.
	minReadTimeout = 100 * time.Millisecond
	maxReadTimeout = time.Second
	// If the output is not silent, the same check is made after drainTime or drainBytes.
	drainTime  = 2 * time.Second
	drainBytes = 4 << 20
	// idleTime is how long a command's background processes may neither print nor use the CPU
	// before they count as daemons.
	idleTime = 10 * time.Second

	abandonedNote = "warren: the command has ended, and what it left in the background keeps its output open; " +
		"nothing more of that is shown. Send it elsewhere (> FILE 2>&1) and the session ends at once\n"
)

// outputDrain decides how long to keep reading the output of a process that has exited.
//
// As with sshd, a terminal is read only until it is empty, and a pipe until every writer has closed
// it: in bash -c 'exec > >(sort); ...' all output comes after the exit. sshd then waits for daemons
// for ever. outputDrain does not wait for processes that are idle or have left the command's
// session.
type outputDrain struct {
	process   *process
	file      *os.File
	idle      bool // reading stopped because the remaining processes were idle
	noWriters bool // an earlier check found no writer that belongs to the command

	timeout    time.Duration // for the next read
	silent     bool          // the last read returned nothing
	waited     time.Duration // time spent reading since the last check
	bytes      int           // bytes read since the last check
	cpuTime    uint64        // CPU time of the remaining processes at the last check
	lastActive time.Time     // when they last printed or used the CPU
}

func newOutputDrain(p *process, file *os.File) *outputDrain {
	return &outputDrain{process: p, file: file, timeout: minReadTimeout, lastActive: time.Now()}
}

// recordRead records the size and the duration of a read.
func (d *outputDrain) recordRead(n int, took time.Duration) {
	d.silent = n == 0
	d.waited += took
	d.bytes += n
}

// shouldContinue reports whether to read again, and if so sets the read's deadline.
func (d *outputDrain) shouldContinue() bool {
	checkDue := d.silent || d.waited >= drainTime || d.bytes >= drainBytes
	if checkDue && !d.expectsMore() {
		return false
	}

	_ = d.file.SetReadDeadline(time.Now().Add(d.timeout))
	return true
}

// expectsMore checks the remaining processes, and reports whether more output may come.
func (d *outputDrain) expectsMore() bool {
	mayWrite, cpuTime := d.process.checkLeftovers(d.file)
	if !mayWrite {
		// None of the command's processes can write any more, but their last output may still be
		// buffered. If output is still flowing at the next check, it comes from a daemon, which may
		// write for ever.
		isDaemonOutput := d.noWriters && !d.silent
		more := !isDaemonOutput && isReadable(d.file)
		d.noWriters = true
		d.waited = 0
		d.bytes = 0
		d.timeout = minReadTimeout
		return more
	}

	now := time.Now()
	if d.bytes > 0 || cpuTime != d.cpuTime {
		d.lastActive = now
	}
	if now.Sub(d.lastActive) >= idleTime {
		d.idle = true
		return false
	}

	d.waited = 0
	d.bytes = 0
	d.cpuTime = cpuTime
	d.timeout = min(2*d.timeout, maxReadTimeout)
	return true
}
