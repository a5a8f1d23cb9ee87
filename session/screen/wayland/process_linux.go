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
	// answerTime is how long a helper may take over a request that waits for no person.
	answerTime = 20 * time.Second
	// partingTime is how long it may take to release its keys and exit.
	partingTime = time.Second
)

// process is the node's side of a helper.
type process struct {
	child   *os.Process
	channel *channel
	pixels  []byte        // shared, and read only
	gone    chan struct{} // closed when no report is handled any more

	mu      sync.Mutex
	lastID  uint64
	waiting map[uint64]chan report
	err     error // why it is gone
}

// startProcess starts a helper as the owner of a place. hear gets its news, and must not block.
func startProcess(cfg Config, at place, hear func(report)) (*process, error) {
	if len(cfg.Helper) == 0 {
		return nil, errors.New("no helper program is configured")
	}
	memory, err := sealedMemory()
	if err != nil {
		return nil, fmt.Errorf("create shared memory: %w", err)
	}
	defer memory.Close()
	conn, theirs, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("create a socket: %w", err)
	}
	defer theirs.Close()
	p := &process{channel: newChannel(conn), gone: make(chan struct{}), waiting: map[uint64]chan report{}}
	p.pixels, err = unix.Mmap(int(memory.Fd()), 0, sharedBytes, unix.PROT_READ, unix.MAP_SHARED)
	if err == nil {
		p.child, err = launch(cfg, at, theirs, memory)
	}
	if err != nil {
		conn.Close()
		_ = unix.Munmap(p.pixels) // it fails only for what is not mapped
		return nil, fmt.Errorf("start a helper: %w", err)
	}
	go p.listen(hear) // close waits for it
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

func socketPair() (ours net.Conn, theirs *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	own := os.NewFile(uintptr(fds[0]), "helper")
	defer own.Close()
	theirs = os.NewFile(uintptr(fds[1]), "node")
	ours, err = net.FileConn(own)
	if err != nil {
		theirs.Close()
		return nil, nil, err
	}
	return ours, theirs, nil
}

// launch gives the helper the socket as its standard input, and the memory as memoryDescriptor.
// It gets none of the user's further groups, and no variables.
func launch(cfg Config, at place, socket, memory *os.File) (child *os.Process, err error) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	user := account.Account{UID: at.uid, GID: at.gid, Home: "/", Change: os.Geteuid() == 0}
	start := func() (err error) {
		child, err = user.Start(account.Command{
			Path: cfg.Helper[0], Argv: append(slices.Clone(cfg.Helper[1:]), helperWord), Files: []*os.File{socket, null, null, memory},
		})
		return err
	}
	if cfg.HostFiles {
		err = detach.Files(start)
	} else {
		err = start()
	}
	return child, err
}

func (p *process) listen(hear func(report)) {
	defer close(p.gone)
	for {
		var r report
		err := p.channel.receive(&r)
		if err == nil {
			err = r.check()
		}
		if err != nil {
			p.fail(err)
			return
		}
		if r.ID == 0 {
			hear(r)
			continue
		}
		p.mu.Lock()
		answer := p.waiting[r.ID]
		delete(p.waiting, r.ID)
		p.mu.Unlock()
		if answer != nil {
			answer <- r
		}
	}
}

// fail ends the connection to the helper.
func (p *process) fail(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		p.err = fmt.Errorf("%w: its helper failed: %w", screen.ErrGone, why)
		p.channel.conn.Close()
	}
}

// failure is nil while the helper works, and then wraps screen.ErrGone.
func (p *process) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// ask sends a request and waits for its answer. A helper that takes too long is given up.
func (p *process) ask(r request) (report, error) {
	late := time.AfterFunc(answerTime, func() { p.fail(os.ErrDeadlineExceeded) })
	defer late.Stop()
	return p.await(context.Background(), r)
}

// await sends a request and waits for its answer, or cancels it when ctx ends.
func (p *process) await(ctx context.Context, r request) (report, error) {
	answer := make(chan report, 1)
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	p.waiting[r.ID] = answer
	p.mu.Unlock()
	p.channel.send(r)
	select {
	case a := <-answer:
		return a, a.Outcome.err()
	case <-p.gone:
		return report{}, p.failure()
	case <-ctx.Done():
		p.channel.send(request{ID: r.ID, Op: opCancel})
		return report{}, context.Cause(ctx)
	}
}

// close hangs up, and kills a helper that does not exit by itself.
func (p *process) close() {
	p.fail(net.ErrClosed)
	<-p.gone
	late := time.AfterFunc(partingTime, func() { _ = p.child.Kill() })
	defer late.Stop()
	_, _ = p.child.Wait()     // how it has ended does not matter any more
	_ = unix.Munmap(p.pixels) // it fails only for what is not mapped
}
