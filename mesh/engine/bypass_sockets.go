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

// dial connects through the kernel. For the mesh's own ports it also tries gVisor, the userspace
// stack, in case the host's firewall drops outgoing connections or their responses.
func (b *bypass) dial(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	if !mesh.OwnPort(to.Port()) {
		return b.host.dial(ctx, network, to)
	}

	headStart := kernelHeadStart
	if b.dialsBlocked.Load() {
		headStart = blockedHeadStart
	}

	dialing, stopDialing := context.WithCancel(ctx)
	defer stopDialing()
	waiting, stopWaiting := context.WithCancel(dialing)
	var user connResult
	var fallback sync.WaitGroup
	fallback.Go(func() {
		defer stopDialing()
		retry.Pause(waiting, headStart)
		user.err = dialing.Err()
		if user.err == nil {
			user.conn, user.err = b.user.dial(dialing, "tcp", to)
		}
	})

	conn, err := b.host.dial(dialing, network, to)
	if err == nil {
		stopDialing()
	}
	stopWaiting()
	fallback.Wait()

	switch {
	case err == nil:
		b.dialsBlocked.Store(false)
		if user.err == nil {
			_ = user.conn.Close()
		}
		return conn, nil
	case user.err == nil:
		b.dialsBlocked.Store(true)
		return user.conn, nil
	case errors.Is(err, context.Canceled):
		return nil, user.err
	}
	return nil, err
}

// listen listens in the kernel, and also in gVisor if the port must work despite the host's
// firewall.
func (b *bypass) listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	host, err := b.host.listen(ctx, at)
	if err != nil || !mesh.BypassesFirewall(at.Port()) {
		return host, err
	}

	user, err := b.user.listen(ctx, at)
	if err != nil {
		_ = host.Close()
		return nil, err
	}

	l := &dualListener{Listener: host, user: user, accepted: make(chan connResult), closed: make(chan struct{})}
	l.accepting.Go(func() { l.acceptFrom(host) })
	l.accepting.Go(func() { l.acceptFrom(user) })
	return l, nil
}

// dualListener accepts the connections of one port from the kernel and from gVisor.
type dualListener struct {
	net.Listener
	user      net.Listener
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
	return errors.Join(l.Listener.Close(), l.user.Close())
}
