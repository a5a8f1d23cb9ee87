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
	// requestTimeout is how long a helper may take to respond. The clipboard waits up to 30 s for a
	// program that hangs.
	requestTimeout = 45 * time.Second
	// exitTimeout is how long a helper may take to release the keys and exit.
	exitTimeout = 5 * time.Second
)

// helperProcess is the connection from the node (warren's service) to a helper: a child process
// that captures the screen and injects input inside a Windows session. One pipe carries JSON
// requests to the helper, and another carries reports back: responses, and unsolicited updates.
type helperProcess struct {
	handle     windows.Handle
	requests   chan request
	exited     chan struct{} // closed when the helper has exited and all its reports are read
	hangUp     chan struct{} // closed to close the request pipe, which makes the helper exit
	goroutines sync.WaitGroup

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan report
}

// startProcess starts a helper in a session. onReport is called with each report, in order, and
// must not block.
func startProcess(program []string, session uint32, onReport func(report)) (*helperProcess, error) {
	helperIn, in, err := newPrivatePipe()
	if err != nil {
		return nil, err
	}
	out, helperOut, err := newPrivatePipe()
	if err != nil {
		return nil, errors.Join(err, helperIn.Close(), in.Close())
	}

	handle, err := spawnInSession(program, session, helperIn.Fd(), helperOut.Fd())
	if err != nil {
		return nil, errors.Join(err, helperIn.Close(), in.Close(), out.Close(), helperOut.Close())
	}

	p := &helperProcess{
		handle: handle, requests: make(chan request, 16), exited: make(chan struct{}), hangUp: make(chan struct{}),
		pending: map[uint64]chan report{},
	}

	p.goroutines.Go(func() { // closing the helper's pipe ends stops the other two goroutines
		_, _ = windows.WaitForSingleObject(handle, windows.INFINITE)
		helperIn.Close()
		helperOut.Close()
	})
	p.goroutines.Go(func() { p.writeRequests(in) })
	p.goroutines.Go(func() { p.readReports(out, onReport) })
	return p, nil
}

// newPrivatePipe returns a pipe that, unlike os.Pipe's, no child process inherits.
func newPrivatePipe() (r, w *os.File, err error) {
	var from, to windows.Handle
	if err := windows.CreatePipe(&from, &to, nil, 64<<10); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	return os.NewFile(uintptr(from), "pipe"), os.NewFile(uintptr(to), "pipe"), nil
}

// spawnInSession starts the program on a session's screen. Handles are not inherited across
// sessions, so the arguments tell the program how to fetch its two pipes from this process.
func spawnInSession(program []string, session uint32, in, out uintptr) (windows.Handle, error) {
	createdAt, err := creationTime(windows.CurrentProcess())
	if err != nil {
		return 0, err
	}
	line := append(append([]string{}, program[1:]...), helperCommand)
	for _, n := range []uint64{uint64(windows.GetCurrentProcessId()), createdAt, uint64(in), uint64(out)} {
		line = append(line, strconv.FormatUint(n, 10))
	}

	folder, err := windows.GetSystemDirectory()
	if err != nil {
		return 0, fmt.Errorf("find the system folder: %w", err)
	}

	var token windows.Token // zero means this process's token
	if session != ownSession() {
		if token, err = tokenIn(session, windows.TokenPrimary); err != nil {
			return 0, err
		}
		defer token.Close()
	}

	const forceOffFeedback = 0x80 // no busy pointer
	startup := windows.StartupInfo{Desktop: toUTF16(`WinSta0\Default`), Flags: forceOffFeedback}
	startup.Cb = uint32(unsafe.Sizeof(startup))
	var created windows.ProcessInformation
	path := toUTF16(program[0])
	command := toUTF16(windows.ComposeCommandLine(line))
	if token == 0 {
		err = windows.CreateProcess(path, command, nil, nil, false, windows.DETACHED_PROCESS, nil, toUTF16(folder), &startup, &created)
	} else {
		err = windows.CreateProcessAsUser(token, path, command, nil, nil, false, windows.DETACHED_PROCESS, nil, toUTF16(folder), &startup, &created)
	}
	if err != nil {
		return 0, fmt.Errorf("start %s: %w", program[0], err)
	}

	_ = windows.CloseHandle(created.Thread)
	return created.Process, nil
}

// creationTime returns when a process started, to distinguish it from a later one with the same ID.
func creationTime(process windows.Handle) (uint64, error) {
	var created, other windows.Filetime
	if err := windows.GetProcessTimes(process, &created, &other, &other, &other); err != nil {
		return 0, fmt.Errorf("ask when the node started: %w", err)
	}
	return uint64(created.HighDateTime)<<32 | uint64(created.LowDateTime), nil
}

func (p *helperProcess) writeRequests(to *os.File) {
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

func (p *helperProcess) readReports(from *os.File, onReport func(report)) {
	defer close(p.exited)
	defer from.Close()
	decoder := json.NewDecoder(from)
	for {
		var r report
		if decoder.Decode(&r) != nil {
			p.kill()
			return
		}
		onReport(r)

		p.mu.Lock()
		response := p.pending[r.ID]
		delete(p.pending, r.ID)
		p.mu.Unlock()
		if response != nil {
			response <- r
		}
	}
}

func (p *helperProcess) kill() {
	if state, _ := windows.WaitForSingleObject(p.handle, 0); state != windows.WAIT_OBJECT_0 {
		_ = windows.TerminateProcess(p.handle, 1) // fails if the helper has exited meanwhile
	}
}

// sendOneWay sends a request that has no response. It drops it if the helper has stopped reading.
func (p *helperProcess) sendOneWay(r request) {
	select {
	case p.requests <- r:
	default:
	}
}

// sendAndWait sends a request, and waits for the response without a timeout. When ctx ends, the
// request is cancelled.
func (p *helperProcess) sendAndWait(ctx context.Context, r request) (report, error) {
	response := make(chan report, 1)
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	p.pending[p.lastID] = response
	p.mu.Unlock()

	// After the send, requests becomes nil, so that the second round only waits.
	for requests := p.requests; ; requests = nil {
		select {
		case requests <- r:
		case reply := <-response:
			return reply, reply.Outcome.toError()
		case <-p.exited:
			return report{}, errHelperEnded
		case <-ctx.Done():
			p.sendOneWay(request{ID: r.ID, Op: opCancel})
			return report{}, context.Cause(ctx)
		}
	}
}

var errHelperEnded = fmt.Errorf("the helper in the session has ended: %w", screen.ErrGone)

// sendWithTimeout sends a request and waits for the response. It kills a helper that has not
// responded after requestTimeout.
func (p *helperProcess) sendWithTimeout(ctx context.Context, r request) (report, error) {
	defer time.AfterFunc(requestTimeout, p.kill).Stop()
	return p.sendAndWait(ctx, r)
}

// close stops the helper, and reports whether it exited cleanly, which means that it has released
// its keys and buttons.
func (p *helperProcess) close() (orderly bool) {
	close(p.hangUp)
	select {
	case <-p.exited:
	case <-time.After(exitTimeout):
		p.kill()
	}
	p.goroutines.Wait()

	var code uint32
	err := windows.GetExitCodeProcess(p.handle, &code)
	_ = windows.CloseHandle(p.handle)
	return err == nil && code == 0
}
