package sessions

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"warren/internal/retry"
	"warren/node/client"
)

// TCP retransmits a lost first packet only after a second, so dialEarly starts further attempts in
// parallel.
const (
	// secondDialDelay is the time from the first attempt to the second.
	secondDialDelay = 10 * time.Millisecond
	// lastDialDelay is the time from the ping's response to the last attempt.
	lastDialDelay = 30 * time.Millisecond
)

// dialEarly connects to a device while ping runs, which saves a round trip. It returns the first
// connection that is established, without waiting for ping to return. It fails if ping or the last
// attempt fails.
func dialEarly(ctx context.Context, dial client.PeerDial, ping func() error) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	connected := make(chan net.Conn)
	attempt := func() error { // ends with ctx
		conn, err := dial(ctx)
		if err != nil {
			return err
		}

		select {
		case connected <- conn:
		case <-ctx.Done():
			_ = conn.Close()
		}
		return nil
	}

	// The first two attempts may come before the path is ready, so their errors are ignored.
	go func() { _ = attempt() }()
	second := time.AfterFunc(secondDialDelay, func() { _ = attempt() })
	defer second.Stop()

	failed := make(chan error, 1)
	go func() { // ends with ping and ctx
		err := ping()
		if err == nil && retry.Pause(ctx, lastDialDelay) {
			err = attempt()
		}
		if err != nil {
			failed <- err
		}
	}()

	select {
	case conn := <-connected:
		return conn, nil
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// withFirstResult returns a dialler whose first call returns conn and err. Later calls use dial.
func withFirstResult(conn net.Conn, err error, dial client.PeerDial) client.PeerDial {
	var wasCalled atomic.Bool
	return func(ctx context.Context) (net.Conn, error) {
		if wasCalled.Swap(true) {
			return dial(ctx)
		}
		return conn, err
	}
}
