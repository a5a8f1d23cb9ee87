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

// reconnectWait is how long a new connection waits while its forward is reconnecting.
const reconnectWait = 10 * time.Second

var errTooManyConnections = fault.New(fault.Unavailable, "a connection was refused: a forward carries at most %d at once", forward.MaxConnections)

// serveOutbound forwards a connection from the local listener through the device.
func (e *entry) serveOutbound(ctx context.Context, c io.ReadWriteCloser) {
	e.addConnections(1)
	defer e.addConnections(-1)
	if e.spec.GetKind() == SOCKS {
		e.serveSOCKS(ctx, c)
		return
	}

	side, err := e.dialThroughDevice(ctx, targetOf(e.spec))
	e.recordOutcome(ctx, err)
	if err != nil {
		session.Reset(c)
		return
	}
	_ = session.Join(c, side) // the programs at both ends notice a failure by themselves
}

// serveSOCKS reads a SOCKS client's destination, and connects the client to it through the device.
func (e *entry) serveSOCKS(ctx context.Context, c io.ReadWriteCloser) {
	timeout := time.AfterFunc(socksTimeout, func() { _ = c.Close() })
	to, err := socksHandshake(c)
	timeout.Stop()
	if err != nil {
		if !errors.Is(err, io.EOF) {
			e.recordOutcome(ctx, fault.New(fault.Invalid, "%w", err))
		}
		return
	}

	side, err := e.dialThroughDevice(ctx, to)
	e.recordOutcome(ctx, err)
	writeSOCKSReply(c, socksReplyCode(err))
	if err == nil {
		_ = session.Join(c, side)
	}
}

// serveInbound forwards a connection from the device's listener to the forward's target, which this
// machine dials.
func (e *entry) serveInbound(ctx context.Context, side session.Conn, _ netip.AddrPort) {
	e.addConnections(1)
	defer e.addConnections(-1)
	c, err := e.cfg.Network.Dial(ctx, e.spec.GetUdp(), targetOf(e.spec))
	e.recordOutcome(ctx, dialFault(thisMachine, targetOf(e.spec), err))
	if err != nil {
		session.Reset(side)
		return
	}
	_ = session.Join(c, side)
}

// dialThroughDevice opens a side connection to an address. If the forward has no session, it waits
// up to reconnectWait for one.
func (e *entry) dialThroughDevice(ctx context.Context, to forward.Address) (session.Conn, error) {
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

// recordOutcome records the result of the latest connection, and passes an error on as a warning.
// It does nothing if the forward is ending.
func (e *entry) recordOutcome(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	e.withLock(func() {
		// While the forward has no session, e.err keeps the reason for that.
		if e.tunnel != nil {
			e.err = err
		}
	})
	if err != nil {
		trySend(e.watcher.warnings, err)
	}
}

// addConnections adds delta to the number of open connections. If the forward has an idle timer,
// the timer restarts when that number is zero, and stops otherwise.
func (e *entry) addConnections(delta int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch e.connections += delta; {
	// Only a forward to a web page has an idle timer.
	case e.idleTimer == nil:
	case e.connections == 0:
		e.idleTimer.Reset(pageIdleTimeout)
	default:
		e.idleTimer.Stop()
	}
}
