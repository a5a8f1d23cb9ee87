package sessions

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"warren/node/client"
)

// earlyDialGrace is how much longer than the ping an early connection may take. After that its
// first packet was probably lost, and TCP would repeat it only after a second.
const earlyDialGrace = 30 * time.Millisecond

// dialEarly starts to connect while the device is still being pinged, which saves a round trip. The
// first call of the returned dialler takes that connection, if it is ready. Otherwise stop closes it.
func dialEarly(ctx context.Context, dial client.PeerDial) (_ client.PeerDial, stop func()) {
	earlyCtx, stop := context.WithCancel(ctx)
	ready := make(chan net.Conn)
	go func() { // ends with earlyCtx
		defer close(ready)
		conn, err := dial(earlyCtx)
		if err != nil {
			return // the ping or the next attempt reports the cause
		}

		select {
		case ready <- conn:
		case <-earlyCtx.Done():
			_ = conn.Close()
		}
	}()

	var wasAsked atomic.Bool
	return func(ctx context.Context) (net.Conn, error) {
		if wasAsked.Swap(true) {
			return dial(ctx)
		}

		select {
		case conn, ok := <-ready:
			if ok {
				return conn, nil
			}
		case <-time.After(earlyDialGrace):
			stop()
		}
		return dial(ctx)
	}, stop
}
