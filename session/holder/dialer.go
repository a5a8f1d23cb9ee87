package holder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
)

// ErrNotRunning means that there is no holder process, and so there are no held terminals.
var ErrNotRunning = errors.New("no holder is running")

// Dialer connects a node to its holder, the process that keeps terminals alive while the node
// restarts. It is safe for concurrent use.
type Dialer struct {
	// Socket is an absolute path in a folder that only the node's user can change.
	Socket string
	// Helper is the path and the name with which to start this binary, so that it calls RunHelper.
	Helper []string
	// HostFiles starts the holder through detach.Files, so that it sees the host's own file system.
	HostFiles bool

	startMu sync.Mutex
}

// Dial connects to the running holder, or returns ErrNotRunning.
func (d *Dialer) Dial(ctx context.Context) (*Conn, error) {
	c, err := dialAndGreet(ctx, d.dialExisting)
	if isNotRunning(err) || errors.Is(err, io.EOF) { // EOF comes from a holder that is exiting
		return nil, ErrNotRunning
	}
	return c, err
}

// DialOrStart is like Dial, but starts a holder if there is none.
func (d *Dialer) DialOrStart(ctx context.Context) (*Conn, error) {
	if c, err := d.Dial(ctx); !errors.Is(err, ErrNotRunning) {
		return c, err
	}

	d.startMu.Lock()
	defer d.startMu.Unlock()
	if c, err := d.Dial(ctx); !errors.Is(err, ErrNotRunning) {
		return c, err
	}

	if len(d.Helper) == 0 {
		return nil, errors.ErrUnsupported
	}
	return dialAndGreet(ctx, d.dialNew)
}

// dialAndGreet dials, and checks the holder's greeting, which has its protocol version.
func dialAndGreet(ctx context.Context, dial func(context.Context) (*Conn, error)) (*Conn, error) {
	c, err := dial(ctx)
	if err != nil {
		return nil, err
	}

	defer context.AfterFunc(ctx, c.Interrupt)()
	received, err := c.Receive()
	if err == nil && string(received) != greeting {
		err = fmt.Errorf("the holder speaks %.40q, this version %q", received, greeting)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}
