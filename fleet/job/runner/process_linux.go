package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

// wrapper is the parent of a job's program. Its descriptors are
//
//	0     the gate: a line lets it start, the end tells that the node is gone
//	1, 5  the write ends of stdout and stderr; 2 is /dev/null, for its own messages
//	3, 4  what the program inherits
//	6     the spool, which starts with the exit status
//	7, 8  the read ends of stdout and stderr, so that the program never gets SIGPIPE
//	9     a pipe that it closes when the program has ended
const wrapper = `read -r WARREN_STOPPED || exit
trap WARREN_STOPPED=stopped HUP INT TERM
(command -v -- "$1" >/dev/null || [ -e "$1" ] || { printf '%s: command not found\n' "$1" >&5; exit 127; }
exec "$@" </dev/null 2>&5 5>&- 6>&- 7<&- 8<&- 9>&-)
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
	p.leader, err = user.Start("/bin/sh", append([]string{"sh", "-c", text, "warren-job"}, argv...), environment,
		[]*os.File{theirs[0], theirs[1], null, program, journal, theirs[2], spool, p.pipes[stdout], p.pipes[stderr], theirs[3]})
	if err != nil {
		return nil, err
	}
	s, _ := readStat(p.leader.Pid) // without /proc it cannot be taken up again
	p.record.Pid, p.record.Since = int64(p.leader.Pid), s.since
	return p, nil
}

// pipe has a read end that stays non-blocking when a child inherits it.
func pipe(roomy bool) (r, w *os.File, err error) {
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	_ = unix.SetNonblock(fds[0], true)
	_ = unix.Fchmod(fds[0], 0o666) // another user's script may open /dev/stdout
	// Room for the time without a node. Other users have a small budget for it.
	if roomy && os.Geteuid() == 0 {
		_, _ = unix.FcntlInt(uintptr(fds[0]), unix.F_SETPIPE_SZ, maxPipe)
	}
	return os.NewFile(uintptr(fds[0]), "pipe"), os.NewFile(uintptr(fds[1]), "pipe"), nil
}

const maxPipe = 1 << 20

// adopt takes up the wrapper that an earlier node has started, and gives its spool.
func adopt(record *jobv1.LedgerProcess) (_ *process, spool *os.File, err error) {
	pid := int(record.GetPid())
	p := &process{record: record}
	if p.leader, err = os.FindProcess(pid); err != nil {
		return nil, nil, err
	}
	ours := func() error {
		if s, ok := readStat(pid); !ok || s.since != record.GetSince() {
			return os.ErrProcessDone
		}
		return nil
	}
	err = ours()
	open := func(fd, flag int) (f *os.File) {
		if err == nil {
			f, err = reopen(record, fd, flag)
		}
		return f
	}
	const reading = os.O_RDONLY | unix.O_NONBLOCK
	spool = open(6, os.O_RDWR)
	p.pipes[stdout] = open(7, reading)
	p.pipes[stderr] = open(8, reading)
	if err == nil {
		p.ending = open(9, reading)
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err = errors.Join(err, ours()); err != nil {
		_, _ = spool.Close(), p.leader.Release()
		p.close()
		return nil, nil, err
	}
	return p, spool, nil
}

// reopen opens a descriptor of the wrapper if it still is what the wrapper was given.
// The job's user can put any other file there, so it is first opened as a mere path,
// which has no effect even on a device.
func reopen(record *jobv1.LedgerProcess, fd, flag int) (*os.File, error) {
	const first = 6
	path, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", record.GetPid(), fd), unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer path.Close()
	file, err := identify(path)
	if err != nil {
		return nil, err
	}
	if given := record.GetFiles(); fd-first >= len(given) || !proto.Equal(file, given[fd-first]) {
		return nil, fmt.Errorf("descriptor %d of the wrapper was replaced", fd)
	}
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", path.Fd()), flag, 0)
}

func identify(f *os.File) (*jobv1.LedgerFile, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	s := info.Sys().(*syscall.Stat_t)
	return &jobv1.LedgerFile{Device: uint64(s.Dev), Inode: s.Ino}, nil //nolint:unconvert // 32 bits on MIPS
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
	waiting, _ := unix.IoctlGetInt(fd, unix.TIOCINQ)
	b := make([]byte, waiting)
	n, _ := unix.Read(fd, b)
	return b[:max(n, 0)]
}

// discard leaves a reader on a stream that a daemon has kept, which would otherwise
// die of its next line.
func (p *process) discard(stream int, user User) {
	blocking, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", p.pipes[stream].Fd()))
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

func memoryFile(name string) (*os.File, error) {
	fd, err := unix.MemfdCreate("warren-"+name, unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("make a file in memory: %w", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// allocate sets blocks aside behind the end of a file, where the file system can.
func allocate(f *os.File, from, size int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, size)
}

// bootID changes whenever all processes have ended: with the kernel, or with the
// first process of a container.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return fmt.Sprint(time.Now().UnixNano())
	}
	first, _ := readStat(1)
	return fmt.Sprint(strings.TrimSpace(string(id)), "/", first.since)
}

// uptime is a clock that all nodes of one boot share, that nobody sets, and that stands
// still while the machine sleeps.
func uptime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // every kernel has this clock
	return time.Duration(t.Nano())
}

func sameVariable(a, b string) bool { return a == b }

// becomeHelper keeps the helper's descriptors from its children, and gives it a
// better name than the number of one.
func becomeHelper(context.CancelFunc) (journal *os.File) {
	unix.CloseOnExec(3)
	unix.CloseOnExec(4)
	_ = os.WriteFile("/proc/self/comm", []byte("warren"), 0)
	return os.NewFile(4, "journal")
}
