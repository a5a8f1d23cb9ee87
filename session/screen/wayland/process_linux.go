package wayland

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"warren/session/account"
	"warren/session/detach"
	"warren/session/screen"
)

const (
	// requestTimeout is how long a helper may take for a request that does not wait for a person.
	requestTimeout = 20 * time.Second
	// exitTimeout is how long a helper may take to release its keys and exit.
	exitTimeout = time.Second
)

// helperProcess is the connection from the node (warren's agent) to a helper: a child process that
// captures a Wayland desktop as its user. Pixels arrive in shared memory. A socket carries requests
// to the helper, and reports back; a report is a response or, with the ID 0, an unsolicited update.
type helperProcess struct {
	child   *os.Process
	channel *channel
	pixels  []byte        // shared, and read only
	gone    chan struct{} // closed after the last report has been handled

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan report
	err     error // why the connection has ended
}

// startProcess starts a helper as the owner of target. onReport is called with each unsolicited
// report, and must not block.
func startProcess(cfg Config, target endpoint, onReport func(report)) (*helperProcess, error) {
	if len(cfg.Helper) == 0 {
		return nil, errors.New("no helper program is configured")
	}

	memory, err := sealedMemory()
	if err != nil {
		return nil, fmt.Errorf("create shared memory: %w", err)
	}
	defer memory.Close()

	conn, helperEnd, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("create a socket: %w", err)
	}
	defer helperEnd.Close()

	p := &helperProcess{channel: newChannel(conn), gone: make(chan struct{}), pending: map[uint64]chan report{}}
	p.pixels, err = unix.Mmap(int(memory.Fd()), 0, sharedBytes, unix.PROT_READ, unix.MAP_SHARED)
	if err == nil {
		p.child, err = spawnHelper(cfg, target, helperEnd, memory)
	}
	if err != nil {
		conn.Close()
		_ = unix.Munmap(p.pixels) // fails only if nothing was mapped
		return nil, fmt.Errorf("start a helper: %w", err)
	}

	go p.readReports(onReport) // close waits for it
	return p, nil
}

// sealedMemory creates the file for the pixels. Nobody can change its size afterwards.
func sealedMemory() (*os.File, error) {
	fd, err := unix.MemfdCreate("warren-screen", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, err
	}

	file := os.NewFile(uintptr(fd), "shared memory")
	err = file.Truncate(sharedBytes)
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_SEAL)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

func socketPair() (nodeEnd net.Conn, helperEnd *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}

	nodeFile := os.NewFile(uintptr(fds[0]), "helper")
	defer nodeFile.Close()
	helperEnd = os.NewFile(uintptr(fds[1]), "node")
	nodeEnd, err = net.FileConn(nodeFile)
	if err != nil {
		helperEnd.Close()
		return nil, nil, err
	}
	return nodeEnd, helperEnd, nil
}

// spawnHelper starts the helper with the socket as its standard input, and the memory as
// memoryDescriptor. The helper gets no supplementary groups and no environment variables.
func spawnHelper(cfg Config, target endpoint, socket, memory *os.File) (child *os.Process, err error) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()

	canSwitchUser := os.Geteuid() == 0
	user := account.Account{UID: target.uid, GID: target.gid, Home: "/", Change: canSwitchUser}
	start := func() (err error) {
		child, err = user.Start(account.Command{
			Path: cfg.Helper[0], Argv: append(slices.Clone(cfg.Helper[1:]), helperCommand), Files: []*os.File{socket, null, null, memory},
		})
		return err
	}

	if cfg.HostFiles { // escape the service manager's restricted view of the file system
		err = detach.Files(start)
	} else {
		err = start()
	}
	return child, err
}

func (p *helperProcess) readReports(onReport func(report)) {
	defer close(p.gone)
	for {
		var r report
		err := p.channel.receive(&r)
		if err == nil {
			err = r.validate()
		}
		if err != nil {
			p.failWith(err)
			return
		}

		if r.ID == 0 {
			onReport(r)
			continue
		}

		p.mu.Lock()
		response := p.pending[r.ID]
		delete(p.pending, r.ID)
		p.mu.Unlock()
		if response != nil {
			response <- r
		}
	}
}

// failWith ends the connection to the helper, and records the first cause.
func (p *helperProcess) failWith(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = fmt.Errorf("%w: its helper failed: %w", screen.ErrGone, cause)
		p.channel.conn.Close()
	}
}

// connectionError returns nil while the helper works, and then an error that wraps screen.ErrGone.
func (p *helperProcess) connectionError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// sendWithTimeout sends a request and waits for its response. After requestTimeout it gives up on
// the helper.
func (p *helperProcess) sendWithTimeout(r request) (report, error) {
	timer := time.AfterFunc(requestTimeout, func() { p.failWith(os.ErrDeadlineExceeded) })
	defer timer.Stop()
	return p.sendAndWait(context.Background(), r)
}

// sendAndWait sends a request and waits for its response, or cancels it when ctx ends.
func (p *helperProcess) sendAndWait(ctx context.Context, r request) (report, error) {
	response := make(chan report, 1)
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	p.pending[r.ID] = response
	p.mu.Unlock()

	p.channel.send(r)
	select {
	case reply := <-response:
		return reply, reply.Outcome.toError()
	case <-p.gone:
		return report{}, p.connectionError()
	case <-ctx.Done():
		p.channel.send(request{ID: r.ID, Op: opCancel})
		return report{}, context.Cause(ctx)
	}
}

// close hangs up, and kills a helper that does not exit by itself.
func (p *helperProcess) close() {
	p.failWith(net.ErrClosed)
	<-p.gone

	timer := time.AfterFunc(exitTimeout, func() { _ = p.child.Kill() })
	defer timer.Stop()
	_, _ = p.child.Wait()     // the exit status no longer matters
	_ = unix.Munmap(p.pixels) // fails only if nothing was mapped
}
