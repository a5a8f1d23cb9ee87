package engine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"warren/internal/retry"
	"warren/mesh"
)

// The host's firewall may block the ports on which warren nodes talk to each other. The bypass
// therefore has two TCP/IP stacks: the kernel's, which is faster, and gVisor, which runs inside
// this process where no firewall sees it. This file dials and listens on both.

const (
	// kernelHeadStart is how long the kernel dials alone. It repeats a lost SYN after a second.
	kernelHeadStart = 1500 * time.Millisecond
	// blockedHeadStart replaces kernelHeadStart while the kernel's dials are blocked.
	blockedHeadStart = 20 * time.Millisecond
)

// connResult is the result of a dial or an accept.
type connResult struct {
	conn net.Conn
	err  error
}

// dial connects through the kernel. For the ports between nodes it races gVisor against the kernel,
// in case the firewall drops outgoing connections or their responses.
func (b *bypass) dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	if !mesh.OwnPort(to.Port()) {
		return b.kernel.dial(ctx, network, to)
	}

	headStart := kernelHeadStart
	if b.dialsBlocked.Load() {
		headStart = blockedHeadStart
	}

	// gVisor starts after the head start, or as soon as the kernel has failed. Its result, good or
	// bad, cancels the kernel's dial.
	dialing, stopDialing := context.WithCancel(ctx)
	defer stopDialing()
	waiting, stopWaiting := context.WithCancel(dialing)
	var gvisor connResult
	var fallback sync.WaitGroup
	fallback.Go(func() {
		defer stopDialing()
		retry.Pause(waiting, headStart)
		gvisor.err = dialing.Err()
		if gvisor.err == nil {
			gvisor.conn, gvisor.err = b.gvisor.dial(dialing, "tcp", to)
		}
	})

	conn, err := b.kernel.dial(dialing, network, to)
	if err == nil {
		stopDialing()
	}
	stopWaiting()
	fallback.Wait()

	// Prefer the kernel's connection, and remember the winner for the next head start.
	switch {
	case err == nil:
		b.dialsBlocked.Store(false)
		if gvisor.err == nil {
			_ = gvisor.conn.Close()
		}
		return conn, nil
	case gvisor.err == nil:
		b.dialsBlocked.Store(true)
		return gvisor.conn, nil
	case errors.Is(err, context.Canceled): // the kernel's dial was cut short, so its error says nothing
		return nil, gvisor.err
	}
	return nil, err
}

// listen listens in the kernel, and also in gVisor if the port must work despite the host's
// firewall.
func (b *bypass) listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	kernel, err := b.kernel.listen(ctx, at)
	if err != nil || !mesh.BypassesFirewall(at.Port()) {
		return kernel, err
	}

	gvisor, err := b.gvisor.listen(ctx, at)
	if err != nil {
		_ = kernel.Close()
		return nil, err
	}

	l := &dualListener{Listener: kernel, gvisor: gvisor, accepted: make(chan connResult), closed: make(chan struct{})}
	l.accepting.Go(func() { l.acceptFrom(kernel) })
	l.accepting.Go(func() { l.acceptFrom(gvisor) })
	return l, nil
}

// dualListener accepts the connections of one port from the kernel and from gVisor.
type dualListener struct {
	net.Listener
	gvisor    net.Listener
	accepted  chan connResult
	accepting sync.WaitGroup
	closed    chan struct{}
	closeOnce sync.Once
}

func (l *dualListener) acceptFrom(source net.Listener) {
	for {
		conn, err := source.Accept()
		select {
		case l.accepted <- connResult{conn, err}:
		case <-l.closed:
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

func (l *dualListener) Accept() (net.Conn, error) {
	select {
	case r := <-l.accepted:
		return r.conn, r.err
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

func (l *dualListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	defer l.accepting.Wait()
	return errors.Join(l.Listener.Close(), l.gvisor.Close())
}
