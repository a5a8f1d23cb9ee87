//go:build unix

package runner

import (
	"cmp"
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	jobv1 "warren/api/warren/job/v1"
)

// wrapper is the shell script that runs as the parent of a job's program. Its first argument is the
// user's home folder; entering it counts towards the job's timeout. Its descriptors are:
//
//	0     the gate: a line lets the program start, and EOF means that the node is gone
//	1, 5  the write ends of stdout and stderr; 2 is /dev/null, for its own messages
//	3, 4  files that the program inherits
//	6     the spool (the run's output file), which starts with the exit status
//	7, 8  the read ends of stdout and stderr, so that the program never gets SIGPIPE
//	9     a pipe that the wrapper closes when the program has ended
//
// A separate command closes the descriptors. An old bash, which is the sh of macOS, would let the
// program inherit copies of descriptors that are closed on the program's own command line.
const wrapper = `read -r WARREN_STOPPED || exit
trap WARREN_STOPPED=stopped HUP INT TERM
(cd -P -- "$1" || printf 'warren: the home folder "%s" cannot be entered, so this starts in /\n' "$1" >&5
unset OLDPWD
shift
command -v -- "$1" >/dev/null || [ -e "$1" ] || { printf '%s: command not found\n' "$1" >&5; exit 127; }
exec </dev/null 2>&5 5>&- 6>&- 7<&- 8<&- 9>&-
exec "$@")
echo "$? $WARREN_STOPPED" >&6
exec >&- 3<&- 4>&- 5>&- 9>&-
`

// wrapperKeepAlive is appended to wrapper for runs that outlive the node. It keeps the wrapper
// alive until the node kills it, or for a day after the node has gone.
const wrapperKeepAlive = `trap - HUP INT TERM
[ -z "$WARREN_STOPPED" ] || exit
read -r WARREN_STOPPED
PATH=/usr/bin:/bin:$PATH
exec sleep 86400
`

// process is the running wrapper of one attempt.
type process struct {
	record *jobv1.LedgerProcess
	leader *os.Process // the wrapper, which leads the run's session
	// gate is the write end of descriptor 0. It is nil if the wrapper was adopted, that is, taken
	// over after a restart of the node.
	gate *os.File
	// exitPipe is the read end of descriptor 9. It is nil if the program had ended before that.
	exitPipe *os.File
	pipes    [2]*os.File
}

// startProcess starts the wrapper, which waits for allowStart before it runs argv. program and
// journal become descriptors 3 and 4. With outlives, the run survives a restart of the node.
func startProcess(user User, argv, environment []string, program, journal, spool *os.File, outlives bool) (_ *process, err error) {
	p := &process{}
	var childEnds [4]*os.File // gate, stdout, stderr, exitPipe
	defer func() {
		for _, f := range childEnds {
			_ = f.Close()
		}
		if err != nil {
			p.close()
		}
	}()

	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	if childEnds[0], p.gate, err = os.Pipe(); err != nil {
		return nil, err
	}
	for i, parentEnd := range []**os.File{&p.pipes[stdout], &p.pipes[stderr], &p.exitPipe} {
		if *parentEnd, childEnds[i+1], err = newPipe(outlives && parentEnd != &p.exitPipe); err != nil {
			return nil, err
		}
	}

	// Record the files of descriptors 6 to 9, so that a restarted node can verify them.
	p.record = &jobv1.LedgerProcess{}
	for _, f := range []*os.File{spool, p.pipes[stdout], p.pipes[stderr], p.exitPipe} {
		file, err := identifyFile(f)
		if err != nil {
			return nil, err
		}
		p.record.Files = append(p.record.Files, file)
	}

	text := wrapper
	if outlives {
		text += wrapperKeepAlive
	}
	p.leader, err = user.Start("/bin/sh", append([]string{"sh", "-c", text, "warren-job", cmp.Or(user.Home, ".")}, argv...), environment,
		[]*os.File{childEnds[0], childEnds[1], null, program, journal, childEnds[2], spool, p.pipes[stdout], p.pipes[stderr], childEnds[3]})
	if err != nil {
		return nil, err
	}

	s, _ := readStat(p.leader.Pid) // without the start time, a restarted node cannot recognise the wrapper
	p.record.Pid = int64(p.leader.Pid)
	p.record.Since = s.startTime
	return p, nil
}

func identifyFile(f *os.File) (*jobv1.LedgerFile, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	s := info.Sys().(*syscall.Stat_t)
	return &jobv1.LedgerFile{Device: uint64(s.Dev), Inode: s.Ino}, nil // 32 bits on MIPS
}

// allowStart lets the program start.
func (p *process) allowStart() { _, _ = p.gate.WriteString("\n") } // wait notices a dead wrapper

// wait returns when the program or the wrapper has ended, or after stopReading.
func (p *process) wait() {
	for b := make([]byte, 64); ; {
		if _, err := p.exitPipe.Read(b); err != nil {
			return
		}
	}
}

// hasEnded reports whether the program had already ended when the wrapper was adopted.
func (p *process) hasEnded() bool { return p.exitPipe == nil }

// readStream passes the output of one stream to consume, until the stream ends or until
// stopReading's deadline. It reports whether the stream is still open.
func (p *process) readStream(stream int, consume func([]byte)) (open bool) {
	for b := make([]byte, 32<<10); ; {
		n, err := p.pipes[stream].Read(b)
		if err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
		consume(b[:n])
	}
}

func (p *process) stopReading(after time.Duration) {
	for _, f := range []*os.File{p.pipes[stdout], p.pipes[stderr], p.exitPipe} {
		_ = f.SetReadDeadline(time.Now().Add(after))
	}
}

// readBuffered returns the output that is still in a pipe.
func (p *process) readBuffered(stream int) []byte {
	fd := int(p.pipes[stream].Fd())
	waiting, _ := unix.IoctlGetInt(fd, bytesWaiting)
	b := make([]byte, waiting)
	n, _ := unix.Read(fd, b)
	return b[:max(n, 0)]
}

// discardStream starts a process that drains a stream which a daemon has kept open. Without a
// reader, the daemon's next write would kill it.
func (p *process) discardStream(stream int, user User) {
	blocking, err := blockingReader(p.pipes[stream])
	if err != nil {
		return
	}
	defer blocking.Close()

	sink, err := user.Start("/bin/sh", []string{"sh", "-c", "exec cat >/dev/null 2>&1"}, user.Environment, []*os.File{blocking})
	if err == nil {
		go func() { _, _ = sink.Wait() }() // reaps it, if it ends before this process
	}
}

// release closes this node's ends of the pipes, and kills the wrapper if the attempt is over. p may
// be nil.
func (p *process) release(over bool) {
	if p == nil {
		return
	}
	defer p.close()

	if over {
		_ = p.leader.Kill()
	}
	switch {
	case p.gate == nil: // adopted, and so not a child of this process
		_ = p.leader.Release()
	case over:
		_, _ = p.leader.Wait()
	default:
		go func() { _, _ = p.leader.Wait() }() // reaps it, if it ends before this process
	}
}

func (p *process) close() {
	for _, f := range []*os.File{p.gate, p.exitPipe, p.pipes[stdout], p.pipes[stderr]} {
		_ = f.Close()
	}
}

// memory is the storage of a spool.
type memory = os.File

func newMemory(uint64) (*memory, error) { return memoryFile("output") }

func sameVariable(a, b string) bool { return a == b }

// becomeHelper sets up the process of an action, and returns its journal. It keeps children from
// inheriting descriptors 3 and 4, and renames the process, which would be named after a descriptor.
func becomeHelper(context.CancelFunc) (journal *os.File) {
	unix.CloseOnExec(3)
	unix.CloseOnExec(4)
	_ = os.WriteFile("/proc/self/comm", []byte("warren"), 0)
	return os.NewFile(4, "journal")
}
