package win32

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen"
)

const (
	// patience is how long a helper may take to answer. The clipboard waits up to 30 s for a
	// program that hangs.
	patience = 45 * time.Second
	// parting is how long it may take to let go of keys and exit.
	parting = 5 * time.Second
)

// process is the node's end of a helper.
type process struct {
	handle   windows.Handle
	requests chan request
	gone     chan struct{} // closed when it has exited and all it said is read
	hangUp   chan struct{}
	work     sync.WaitGroup

	mu      sync.Mutex
	last    uint64
	waiting map[uint64]chan report
}

// start starts a helper in a session. news is called with each report, in order, and must
// not block.
func start(program []string, session uint32, news func(report)) (*process, error) {
	theirIn, in, err := pipe()
	if err != nil {
		return nil, err
	}
	out, theirOut, err := pipe()
	if err != nil {
		return nil, errors.Join(err, theirIn.Close(), in.Close())
	}
	handle, err := spawn(program, session, theirIn.Fd(), theirOut.Fd())
	if err != nil {
		return nil, errors.Join(err, theirIn.Close(), in.Close(), out.Close(), theirOut.Close())
	}
	p := &process{
		handle: handle, requests: make(chan request, 16), gone: make(chan struct{}), hangUp: make(chan struct{}),
		waiting: map[uint64]chan report{},
	}
	p.work.Go(func() { // which ends the other two
		_, _ = windows.WaitForSingleObject(handle, windows.INFINITE)
		theirIn.Close()
		theirOut.Close()
	})
	p.work.Go(func() { p.write(in) })
	p.work.Go(func() { p.read(out, news) })
	return p, nil
}

// pipe is one that no child inherits, unlike os.Pipe's.
func pipe() (r, w *os.File, err error) {
	var from, to windows.Handle
	if err := windows.CreatePipe(&from, &to, nil, 64<<10); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	return os.NewFile(uintptr(from), "pipe"), os.NewFile(uintptr(to), "pipe"), nil
}

// spawn starts the program on a session's screen. Handles are not inherited across
// sessions, so it is told where to fetch its two.
func spawn(program []string, session uint32, in, out uintptr) (windows.Handle, error) {
	born, err := birth(windows.CurrentProcess())
	if err != nil {
		return 0, err
	}
	line := append(append([]string{}, program[1:]...), helperWord)
	for _, n := range []uint64{uint64(windows.GetCurrentProcessId()), born, uint64(in), uint64(out)} {
		line = append(line, strconv.FormatUint(n, 10))
	}
	folder, err := windows.GetSystemDirectory()
	if err != nil {
		return 0, fmt.Errorf("find the system folder: %w", err)
	}
	var token windows.Token // none is this process's
	if session != ownSession() {
		if token, err = tokenIn(session, windows.TokenPrimary); err != nil {
			return 0, err
		}
		defer token.Close()
	}
	const forceOffFeedback = 0x80 // no busy pointer
	startup := windows.StartupInfo{Desktop: wide(`WinSta0\Default`), Flags: forceOffFeedback}
	startup.Cb = uint32(unsafe.Sizeof(startup))
	var made windows.ProcessInformation
	path := wide(program[0])
	command := wide(windows.ComposeCommandLine(line))
	if token == 0 {
		err = windows.CreateProcess(path, command, nil, nil, false, windows.DETACHED_PROCESS, nil, wide(folder), &startup, &made)
	} else {
		err = windows.CreateProcessAsUser(token, path, command, nil, nil, false, windows.DETACHED_PROCESS, nil, wide(folder), &startup, &made)
	}
	if err != nil {
		return 0, fmt.Errorf("start %s: %w", program[0], err)
	}
	_ = windows.CloseHandle(made.Thread)
	return made.Process, nil
}

// birth tells a process from a later one with the same ID.
func birth(process windows.Handle) (uint64, error) {
	var created, other windows.Filetime
	if err := windows.GetProcessTimes(process, &created, &other, &other, &other); err != nil {
		return 0, fmt.Errorf("ask when the node started: %w", err)
	}
	return uint64(created.HighDateTime)<<32 | uint64(created.LowDateTime), nil
}

func (p *process) write(to *os.File) {
	defer to.Close()
	encoder := json.NewEncoder(to)
	for {
		select {
		case r := <-p.requests:
			if encoder.Encode(r) != nil {
				p.kill()
				return
			}
		case <-p.hangUp:
			return
		}
	}
}

func (p *process) read(from *os.File, news func(report)) {
	defer close(p.gone)
	defer from.Close()
	decoder := json.NewDecoder(from)
	for {
		var r report
		if decoder.Decode(&r) != nil {
			p.kill()
			return
		}
		news(r)
		p.mu.Lock()
		answer := p.waiting[r.ID]
		delete(p.waiting, r.ID)
		p.mu.Unlock()
		if answer != nil {
			answer <- r
		}
	}
}

func (p *process) kill() {
	if state, _ := windows.WaitForSingleObject(p.handle, 0); state != windows.WAIT_OBJECT_0 {
		_ = windows.TerminateProcess(p.handle, 1) // fails where it has ended meanwhile
	}
}

// post sends a request that has no answer, unless the helper has stopped reading.
func (p *process) post(r request) {
	select {
	case p.requests <- r:
	default:
	}
}

// await gives a request's answer, however long that takes. When ctx ends, the request is
// cancelled.
func (p *process) await(ctx context.Context, r request) (report, error) {
	answer := make(chan report, 1)
	p.mu.Lock()
	p.last++
	r.ID = p.last
	p.waiting[p.last] = answer
	p.mu.Unlock()
	for requests := p.requests; ; requests = nil {
		select {
		case requests <- r:
		case a := <-answer:
			return a, a.Outcome.err()
		case <-p.gone:
			return report{}, errHelperEnded
		case <-ctx.Done():
			p.post(request{ID: r.ID, Op: opCancel})
			return report{}, context.Cause(ctx)
		}
	}
}

var errHelperEnded = fmt.Errorf("the helper in the session has ended: %w", screen.ErrGone)

// ask is await for what takes no time. A helper that hangs is ended.
func (p *process) ask(ctx context.Context, r request) (report, error) {
	defer time.AfterFunc(patience, p.kill).Stop()
	return p.await(ctx, r)
}

// close ends the helper, and tells whether it has let go of what it held.
func (p *process) close() (orderly bool) {
	close(p.hangUp)
	select {
	case <-p.gone:
	case <-time.After(parting):
		p.kill()
	}
	p.work.Wait()
	var code uint32
	err := windows.GetExitCodeProcess(p.handle, &code)
	_ = windows.CloseHandle(p.handle)
	return err == nil && code == 0
}
