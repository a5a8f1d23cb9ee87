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
	// helperInterval is the shortest time between two starts of a display's helper.
	helperInterval = 10 * time.Second
	nobodyID       = 65534
)

// heldInput makes sure that no key or button that a remote technician has pressed stays down on an
// X display if the node (this process) dies. All seats (technicians' input connections) on the
// display share it. It runs a helper process of the same binary, which has only a connection to the
// display, the record of what is pressed, and a pipe that closes when the node ends:
//
//	node --record file--> helper --releases--> X server
//	    \--end of pipe---/
type heldInput struct {
	command   []string // the helper's path and arguments; if empty, no helper is started
	record    *inputRecord
	seatCount int

	mu        sync.Mutex
	pipe      *os.File // to the running helper; nil if there is none
	kill      func()   // kills the helper
	done      chan struct{}
	startedAt time.Time
}

// seatRegistry counts the seats on each display, and holds their shared heldInput.
type seatRegistry struct {
	config    Config
	mu        sync.Mutex
	byDisplay map[string]*heldInput
}

// registerSeat adds a seat to a display. first reports whether it is the only one. unregister
// removes the seat, and stops the helper after the last.
func (s *seatRegistry) registerSeat(display string) (input *heldInput, first bool, unregister func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.byDisplay == nil {
		s.byDisplay = map[string]*heldInput{}
	}
	if input = s.byDisplay[display]; input == nil {
		input = &heldInput{command: s.config.Helper, record: openInputRecord(s.config.Folder, display)}
		first = true
		s.byDisplay[display] = input
	}
	input.seatCount++

	return input, first, func() {
		s.mu.Lock()
		input.seatCount--
		last := input.seatCount == 0
		if last {
			delete(s.byDisplay, display)
		}
		s.mu.Unlock()
		if last {
			input.close()
		}
	}
}

// ensureHelper starts a helper in the background unless one is running. The helper connects to the
// same server as l, with the same cookie.
func (h *heldInput) ensureHelper(l *link) {
	h.mu.Lock()
	defer h.mu.Unlock()

	helperAvailable := len(h.command) > 0 && h.record.file != nil
	if h.pipe != nil || !helperAvailable || time.Since(h.startedAt) < helperInterval {
		return
	}

	readEnd, pipe, err := os.Pipe()
	if err != nil {
		return
	}

	ctx, kill := context.WithCancel(context.Background())
	h.pipe = pipe
	h.kill = kill
	h.done = make(chan struct{})
	h.startedAt = time.Now()

	go func(done chan struct{}) { // close waits for this goroutine
		defer close(done)
		defer kill()
		_ = h.runProcess(ctx, l.endpoint, l.authCookie, readEnd, pipe) // after a failure, a later key press tries again
		h.mu.Lock()
		defer h.mu.Unlock()
		pipe.Close()
		h.pipe = nil
	}(h.done)
}

// runProcess starts a helper, sends it the cookie, and waits for it to exit. It kills the helper
// when ctx ends.
func (h *heldInput) runProcess(ctx context.Context, p endpoint, authCookie *cookie, readEnd, pipe *os.File) error {
	defer readEnd.Close()
	raw, err := dial(ctx, p, authCookie)
	if err != nil {
		return err
	}
	defer raw.Close()

	socket, err := raw.(*net.UnixConn).File()
	if err != nil {
		return err
	}
	defer socket.Close()

	recordFile, err := os.Open(h.record.path)
	if err != nil {
		return err
	}
	defer recordFile.Close()

	cmd, err := h.startProcess(readEnd, socket, recordFile)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()

	// Send the X authorisation cookie with a length byte; 0 means that none is needed.
	cookieMessage := []byte{0}
	if authCookie != nil {
		cookieMessage = append([]byte{byte(len(authCookie.data))}, authCookie.data...)
	}
	if _, err := pipe.Write(cookieMessage); err != nil {
		_ = cmd.Process.Kill()
	}

	// The helper has its own copies of these.
	readEnd.Close()
	socket.Close()
	raw.Close()
	return cmd.Wait()
}

// startProcess starts a helper with as few privileges as the system allows.
func (h *heldInput) startProcess(pipe, socket, recordFile *os.File) (cmd *exec.Cmd, err error) {
	const namespaces = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS
	isolated := &syscall.SysProcAttr{Setsid: true, Cloneflags: namespaces}
	if os.Geteuid() == 0 {
		ids := []syscall.SysProcIDMap{{ContainerID: nobodyID, HostID: nobodyID, Size: 1}}
		isolated.UidMappings = ids
		isolated.GidMappings = ids
		isolated.GidMappingsEnableSetgroups = true
		isolated.Credential = &syscall.Credential{Uid: nobodyID, Gid: nobodyID}
	}

	// Try with isolation first, and without if the kernel refuses.
	for _, attributes := range []*syscall.SysProcAttr{isolated, {Setsid: true}} {
		cmd = &exec.Cmd{
			Path: h.command[0], Args: append(h.command[1:len(h.command):len(h.command)], releaseCommand), Env: []string{"GOMAXPROCS=1"}, Dir: "/",
			Stdin: pipe, ExtraFiles: []*os.File{socket, recordFile}, SysProcAttr: attributes,
		}
		if err = cmd.Start(); err == nil {
			return cmd, nil
		}
	}
	return nil, err
}

// close stops the helper, which first releases anything that the last seat could not, and deletes
// the record file.
func (h *heldInput) close() {
	h.mu.Lock()
	pipe := h.pipe
	kill := h.kill
	done := h.done
	if pipe != nil {
		pipe.Close()
	}
	h.mu.Unlock()

	if pipe != nil {
		timeout := time.AfterFunc(closeTimeout, kill)
		<-done
		timeout.Stop()
	}
	h.record.removeFile()
}
