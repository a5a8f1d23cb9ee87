package sshproxy

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"warren/feature/sessions/forwards"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
)

// lingerTime is how long Relay waits for more input after the destination has stopped sending. Like
// socat, Relay cannot tell whether the destination is still reading.
const lingerTime = 500 * time.Millisecond

// Relay connects in and out to target, which is a PORT on the device, or a HOST:PORT that the
// device connects to. EOF is passed on in each direction. A read of in may still be in progress
// when Relay returns.
func Relay(ctx context.Context, o client.Opener, device, target string, in io.Reader, out io.Writer) error {
	to, err := parseTarget(target)
	if err != nil {
		return err
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)

	tunnel, err := forwards.OpenDialer(ctx, o, device, "proxy to "+to.String())
	if err != nil {
		return err
	}
	defer tunnel.Close()
	watching.Go(func() { end(tunnel.Wait(ctx)) })

	conn, err := tunnel.Dial(ctx, to)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := copyBothWays(ctx, conn, in, out); err != nil && ctx.Err() == nil {
		return fault.New(fault.Unavailable, "the connection to %s through %s broke off: %w", to, device, err).Try("again")
	}
	return context.Cause(ctx)
}

func copyBothWays(ctx context.Context, conn session.Conn, in io.Reader, out io.Writer) error {
	inputWriter := &activityWriter{to: conn}
	go func() { // ends with in, or with the process
		_, _ = io.Copy(inputWriter, in)
		_ = conn.CloseWrite()
	}()
	_, err := io.Copy(out, conn)
	if closer, ok := out.(io.Closer); ok {
		_ = closer.Close()
	}

	// Wait until the input has been idle for lingerTime. That also gives a lost session the time to
	// report its error.
	for {
		before := inputWriter.steps.Load()
		select {
		case <-ctx.Done():
			return err
		case <-time.After(lingerTime):
		}
		// An even count means that no write was in progress, and an unchanged count that none has
		// begun since.
		if before%2 == 0 && inputWriter.steps.Load() == before {
			return err
		}
	}
}

// activityWriter counts the start and the end of each write, so that another goroutine can tell
// whether it is idle.
type activityWriter struct {
	to    io.Writer
	steps atomic.Uint64 // odd during a write
}

func (w *activityWriter) Write(p []byte) (int, error) {
	w.steps.Add(1)
	defer w.steps.Add(1)
	return w.to.Write(p)
}

func parseTarget(text string) (forward.Address, error) {
	to, ok := forward.ParseTarget(text)
	if !ok {
		to, ok = forward.ParseTarget(forward.Localhost + ":" + text)
	}
	if !ok {
		return to, fault.New(fault.Invalid, "%.80q is not a port from 1 to 65535, or HOST:PORT", text).Try("22, db:5432 or [::1]:22")
	}
	return to, nil
}
