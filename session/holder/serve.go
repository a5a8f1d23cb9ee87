package holder

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// holderArg is the first argument that makes the binary run as the holder, the process that
	// keeps terminals alive while the node restarts.
	holderArg = "hold-terminals"
	// greeting is the holder's first message. Its number changes when a node could
	// no longer use a holder of an earlier version.
	greeting = "warren holder 1"
	// checkEvery is how often the holder checks whether it is still needed.
	checkEvery = 250 * time.Millisecond
)

// listener accepts the node's connections. Only the goroutine of acceptLoop calls it.
type listener interface {
	// acceptConn returns os.ErrDeadlineExceeded after checkEvery without a connection.
	acceptConn() (*Conn, error)
	// awaitsNode reports whether the node that started the holder has yet to connect.
	awaitsNode() bool
	// isReplaced reports whether path no longer leads to this listener. An I/O error does not
	// count.
	isReplaced(path string) bool
	Close() error
}

// acceptLoop serves connections until ctx ends, path is removed, or no handler is running any more.
// It closes the listener.
func acceptLoop(ctx context.Context, l listener, path string, handle Handler) {
	var handlers sync.WaitGroup
	defer handlers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer l.Close()

	var active atomic.Int64
	isIdle := func() bool { return !l.awaitsNode() && active.Load() == 0 }
	for {
		c, err := l.acceptConn()
		if err == nil {
			active.Add(1)
			handlers.Go(func() {
				defer active.Add(-1)
				defer context.AfterFunc(ctx, c.Interrupt)()
				c.Send([]byte(greeting))
				handle(ctx, c)
			})
		}

		switch {
		case l.isReplaced(path):
			return
		case ctx.Err() != nil, err != nil && isIdle():
			_ = os.Remove(path) // while still listening, so that the path cannot belong to a successor
			return
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			<-time.After(checkEvery) // out of descriptors
		}
	}
}
