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

// wrapper is the parent of a job's program. Its first argument is the user's home, which it
// enters within the job's timeout. Its descriptors are
//
//	0     the gate: a line lets it start, the end tells that the node is gone
//	1, 5  the write ends of stdout and stderr; 2 is /dev/null, for its own messages
//	3, 4  what the program inherits
//	6     the spool, which starts with the exit status
//	7, 8  the read ends of stdout and stderr, so that the program never gets SIGPIPE
//	9     a pipe that it closes when the program has ended
//
// The descriptors are closed by a command of their own, because an old bash, which is the sh of
// macOS, lets a program inherit copies of those that its own command line closes.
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

// outliving keeps the wrapper until a node kills it, or for a day without one.
const outliving = `trap - HUP INT TERM
[ -z "$WARREN_STOPPED" ] || exit
read -r WARREN_STOPPED
PATH=/usr/bin:/bin:$PATH
exec sleep 86400
`

// process is the wrapper of an attempt.
type process struct {
	record *jobv1.LedgerProcess
	leader *os.Process
	// gate is nil for a wrapper that an earlier node has started, ending where its
	// program had ended by then.
	gate, ending *os.File
	pipes        [2]*os.File
}

func startProcess(user User, argv, environment []string, program, journal, spool *os.File, outlives bool) (_ *process, err error) {
	p := &process{}
	var theirs [4]*os.File // gate, stdout, stderr, ending
	defer func() {
		for _, f := range theirs {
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
	if theirs[0], p.gate, err = os.Pipe(); err != nil {
		return nil, err
	}
	for i, ours := range []**os.File{&p.pipes[stdout], &p.pipes[stderr], &p.ending} {
		if *ours, theirs[i+1], err = pipe(outlives && ours != &p.ending); err != nil {
			return nil, err
		}
	}
	p.record = &jobv1.LedgerProcess{}
	for _, f := range []*os.File{spool, p.pipes[stdout], p.pipes[stderr], p.ending} {
		file, err := identify(f)
		if err != nil {
			return nil, err
		}
		p.record.Files = append(p.record.Files, file)
	}
	text := wrapper
	if outlives {
		text += outliving
	}
	p.leader, err = user.Start("/bin/sh", append([]string{"sh", "-c", text, "warren-job", cmp.Or(user.Home, ".")}, argv...), environment,
		[]*os.File{theirs[0], theirs[1], null, program, journal, theirs[2], spool, p.pipes[stdout], p.pipes[stderr], theirs[3]})
	if err != nil {
		return nil, err
	}
	s, _ := readStat(p.leader.Pid) // without its start time, a later node cannot recognise the wrapper
	p.record.Pid = int64(p.leader.Pid)
	p.record.Since = s.since
	return p, nil
}

func identify(f *os.File) (*jobv1.LedgerFile, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	s := info.Sys().(*syscall.Stat_t)
	return &jobv1.LedgerFile{Device: uint64(s.Dev), Inode: s.Ino}, nil // 32 bits on MIPS
}

// proceed lets the program start.
func (p *process) proceed() { _, _ = p.gate.WriteString("\n") } // a dead wrapper shows in wait

// wait returns when the program or the wrapper has ended, or after stopReading.
func (p *process) wait() {
	for b := make([]byte, 64); ; {
		if _, err := p.ending.Read(b); err != nil {
			return
		}
	}
}

func (p *process) hasEnded() bool { return p.ending == nil }

// read passes on one stream until its end, or until stopReading: then it is open.
func (p *process) read(stream int, take func([]byte)) (open bool) {
	for b := make([]byte, 32<<10); ; {
		n, err := p.pipes[stream].Read(b)
		if err != nil {
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
		take(b[:n])
	}
}

func (p *process) stopReading(after time.Duration) {
	for _, f := range []*os.File{p.pipes[stdout], p.pipes[stderr], p.ending} {
		_ = f.SetReadDeadline(time.Now().Add(after))
	}
}

// unread is what waits in a pipe.
func (p *process) unread(stream int) []byte {
	fd := int(p.pipes[stream].Fd())
	waiting, _ := unix.IoctlGetInt(fd, bytesWaiting)
	b := make([]byte, waiting)
	n, _ := unix.Read(fd, b)
	return b[:max(n, 0)]
}

// discard leaves a reader on a stream that a daemon has kept, which would otherwise
// die of its next line.
func (p *process) discard(stream int, user User) {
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

// release lets go of the wrapper, which may be nil, and ends it if the attempt is over.
func (p *process) release(over bool) {
	if p == nil {
		return
	}
	defer p.close()
	if over {
		_ = p.leader.Kill()
	}
	switch {
	case p.gate == nil:
		_ = p.leader.Release()
	case over:
		_, _ = p.leader.Wait()
	default:
		go func() { _, _ = p.leader.Wait() }() // reaps it, if it ends before this process
	}
}

func (p *process) close() {
	for _, f := range []*os.File{p.gate, p.ending, p.pipes[stdout], p.pipes[stderr]} {
		_ = f.Close()
	}
}

// memory is what a spool is kept in.
type memory = os.File

func newMemory(uint64) (*memory, error) { return memoryFile("output") }

func sameVariable(a, b string) bool { return a == b }

// becomeHelper keeps the helper's descriptors from its children, and gives it a
// better name than the number of one.
func becomeHelper(context.CancelFunc) (journal *os.File) {
	unix.CloseOnExec(3)
	unix.CloseOnExec(4)
	_ = os.WriteFile("/proc/self/comm", []byte("warren"), 0)
	return os.NewFile(4, "journal")
}
