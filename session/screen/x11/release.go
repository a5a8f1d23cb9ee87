//go:build linux

package x11

import (
	"context"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

const (
	// helperInterval is the shortest time between two helpers of a display.
	helperInterval = 10 * time.Second
	nobody         = 65534
)

// heldInput is what a node's seats on one display leave behind, and who takes care
// of that. A helper is this program once more, with nothing in its hands but a
// connection to the display, what is held there, and a pipe whose end says
// that the node is no more:
//
//	node --holding: a file--> helper --let go--> X server
//	    \--pipe: its end-----/
type heldInput struct {
	program []string // empty: there are no helpers
	holding *holding
	count   int // of seats

	mu    sync.Mutex
	pipe  *os.File // to the helper that there is
	kill  func()   // ends it
	done  chan struct{}
	begun time.Time
}

// seats has the seats on each display, and their helpers.
type seats struct {
	config Config
	mu     sync.Mutex
	taken  map[string]*heldInput
}

// take counts one more; first tells that there was none. back counts it no more.
func (s *seats) take(display string) (e *heldInput, first bool, back func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken == nil {
		s.taken = map[string]*heldInput{}
	}
	if e = s.taken[display]; e == nil {
		e = &heldInput{program: s.config.Helper, holding: openHolding(s.config.Folder, display)}
		first = true
		s.taken[display] = e
	}
	e.count++
	return e, first, func() {
		s.mu.Lock()
		e.count--
		last := e.count == 0
		if last {
			delete(s.taken, display)
		}
		s.mu.Unlock()
		if last {
			e.settle()
		}
	}
}

// appoint sees to it that there is a helper, or soon will be: nobody waits for
// one. It speaks to the server as l does.
func (h *heldInput) appoint(l *link) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pipe != nil || len(h.program) == 0 || h.holding.file == nil || time.Since(h.begun) < helperInterval {
		return
	}
	theirs, pipe, err := os.Pipe()
	if err != nil {
		return
	}
	ctx, kill := context.WithCancel(context.Background())
	h.pipe = pipe
	h.kill = kill
	h.done = make(chan struct{})
	h.begun = time.Now()
	go func(done chan struct{}) { // settle waits for it
		defer close(done)
		defer kill()
		_ = h.run(ctx, l.place, l.key, theirs, pipe)
		h.mu.Lock()
		defer h.mu.Unlock()
		pipe.Close()
		h.pipe = nil
	}(h.done)
}

// run is a helper's life, until ctx ends.
func (h *heldInput) run(ctx context.Context, p place, key *cookie, theirs, pipe *os.File) error {
	defer theirs.Close()
	raw, err := dial(ctx, p, key)
	if err != nil {
		return err
	}
	defer raw.Close()
	socket, err := raw.(*net.UnixConn).File()
	if err != nil {
		return err
	}
	defer socket.Close()
	held, err := os.Open(h.holding.path)
	if err != nil {
		return err
	}
	defer held.Close()
	cmd, err := h.start(theirs, socket, held)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	greeting := []byte{0}
	if key != nil {
		greeting = append([]byte{byte(len(key.data))}, key.data...)
	}
	if _, err := pipe.Write(greeting); err != nil {
		_ = cmd.Process.Kill()
	}
	theirs.Close()
	socket.Close()
	raw.Close()
	return cmd.Wait()
}

// start starts one with as few rights as the system lets it have.
func (h *heldInput) start(pipe, socket, held *os.File) (cmd *exec.Cmd, err error) {
	const own = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	apart := &syscall.SysProcAttr{Setsid: true, Cloneflags: own}
	if os.Geteuid() == 0 {
		ids := []syscall.SysProcIDMap{{ContainerID: nobody, HostID: nobody, Size: 1}}
		apart.UidMappings = ids
		apart.GidMappings = ids
		apart.GidMappingsEnableSetgroups = true
		apart.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	for _, how := range []*syscall.SysProcAttr{apart, {Setsid: true}} {
		cmd = &exec.Cmd{
			Path: h.program[0], Args: append(h.program[1:len(h.program):len(h.program)], letGoWord), Env: []string{"GOMAXPROCS=1"}, Dir: "/",
			Stdin: pipe, ExtraFiles: []*os.File{socket, held}, SysProcAttr: how,
		}
		if err = cmd.Start(); err == nil {
			return cmd, nil
		}
	}
	return nil, err
}

// settle ends the helper. What the last seat could not let go of, it does.
func (h *heldInput) settle() {
	h.mu.Lock()
	pipe := h.pipe
	kill := h.kill
	done := h.done
	if pipe != nil {
		pipe.Close()
	}
	h.mu.Unlock()
	if pipe != nil {
		late := time.AfterFunc(closing, kill)
		<-done
		late.Stop()
	}
	h.holding.remove()
}
