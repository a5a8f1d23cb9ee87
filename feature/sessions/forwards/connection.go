package forwards

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"time"

	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
)

// reconnectWait is how long a new connection waits for a forward that reconnects.
const reconnectWait = 10 * time.Second

var errFull = fault.New(fault.Unavailable, "a connection was refused: a forward carries at most %d at once", forward.MaxConnections)

// outbound takes a connection of the local listener through the device.
func (e *entry) outbound(ctx context.Context, c io.ReadWriteCloser) {
	e.count(1)
	defer e.count(-1)
	if e.spec.GetKind() == SOCKS {
		e.proxy(ctx, c)
		return
	}
	side, err := e.dial(ctx, targetOf(e.spec))
	e.outcome(ctx, err)
	if err != nil {
		session.Reset(c)
		return
	}
	_ = session.Join(c, side) // the programs at both ends see how it went
}

// proxy serves a SOCKS client.
func (e *entry) proxy(ctx context.Context, c io.ReadWriteCloser) {
	slow := time.AfterFunc(socksTimeout, func() { _ = c.Close() })
	to, err := socksHandshake(c)
	slow.Stop()
	if err != nil {
		if !errors.Is(err, io.EOF) {
			e.outcome(ctx, fault.New(fault.Invalid, "%w", err))
		}
		return
	}
	side, err := e.dial(ctx, to)
	e.outcome(ctx, err)
	socksReply(c, socksCode(err))
	if err == nil {
		_ = session.Join(c, side)
	}
}

// inbound takes a connection of the device's listener to the forward's one target.
func (e *entry) inbound(ctx context.Context, side session.Conn, _ netip.AddrPort) {
	e.count(1)
	defer e.count(-1)
	c, err := e.cfg.Network.Dial(ctx, e.spec.GetUdp(), targetOf(e.spec))
	e.outcome(ctx, dialFault(thisMachine, targetOf(e.spec), err))
	if err != nil {
		session.Reset(side)
		return
	}
	_ = session.Join(c, side)
}

// dial connects through the device, and waits a little for a session if need be.
func (e *entry) dial(ctx context.Context, to forward.Address) (session.Conn, error) {
	deadline := time.After(reconnectWait)
	for {
		e.mu.Lock()
		t := e.tunnel
		connected := e.connected
		e.mu.Unlock()
		if t != nil {
			return t.Dial(ctx, to)
		}
		select {
		case <-connected:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-deadline:
			device := e.spec.GetDevice()
			return nil, fault.New(fault.Unavailable, "device %q does not answer", device).Try("warren ping %s", device).Says(fault.DeviceSilent, device)
		}
	}
}

// outcome records how the latest connection went, unless the forward is ending.
func (e *entry) outcome(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	e.locked(func() {
		if e.tunnel != nil {
			e.err = err
		}
	})
	if err != nil {
		offer(e.watcher.warnings, err)
	}
}

// count changes the number of open connections, and restarts a page's idle time.
func (e *entry) count(delta int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch e.connections += delta; {
	case e.idle == nil:
	case e.connections == 0:
		e.idle.Reset(pageIdle)
	default:
		e.idle.Stop()
	}
}
