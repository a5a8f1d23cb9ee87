package files

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"warren/session"
	"warren/session/account"
	"warren/session/detach"
)

const (
	// helperWord is the argument that makes this program a helper.
	helperWord = "serve-files"
	// exitPatience is how long a helper gets before grace, unless its session is cancelled.
	exitPatience = 20 * time.Second
	// grace is how long a helper gets to clean up, and then again to die.
	grace = 400 * time.Millisecond
)

// helper is the process that touches files. Its standard input is a socket to the
// node, and its output a summary for the audit log.
type helper struct {
	process *os.Process
	conn    net.Conn
	exited  chan struct{} // closed once the following are set
	state   *os.ProcessState
	output  []byte
}

func startHelper(cfg Config, user account.Account, protocol string) (*helper, error) {
	conn, socket, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	output, printing, err := os.Pipe()
	if err != nil {
		conn.Close()
		return nil, err
	}
	defer printing.Close()
	h := &helper{conn: conn, exited: make(chan struct{})}
	start := func() (err error) {
		h.process, err = user.Start(account.Command{
			Path: cfg.Helper[0], Argv: slices.Concat(cfg.Helper[1:], []string{helperWord, protocol}),
			Files: []*os.File{socket, printing, printing},
		})
		return err
	}
	if cfg.HostFiles {
		err = detach.Files(start)
	} else {
		err = start()
	}
	if err != nil {
		conn.Close()
		output.Close()
		return nil, err
	}
	go func() { // outlives stop only while the process is stuck in the kernel
		defer close(h.exited)
		h.output, _ = io.ReadAll(io.LimitReader(output, session.MaxReason))
		_, _ = io.Copy(io.Discard, output)
		output.Close()
		h.state, _ = h.process.Wait()
	}()
	return h, nil
}

// wait returns nil when the helper has ended normally.
func (h *helper) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-h.exited:
	}
	switch h.state.ExitCode() {
	case 0:
		return nil
	case -1: // a signal, as when the service stops
		return &session.EndError{Reason: "the process that serves files was killed", Unavailable: true}
	}
	return fmt.Errorf("file helper: %v: %q", h.state, h.output)
}

// stop ends the helper and returns its summary, if it gave one.
func (h *helper) stop(ctx context.Context) string {
	h.conn.Close()
	select {
	case <-h.exited:
	case <-ctx.Done():
	case <-time.After(exitPatience):
	}
	kill := time.AfterFunc(grace, func() { _ = h.process.Kill() })
	select {
	case <-h.exited:
		kill.Stop()
		if h.state.ExitCode() <= 0 {
			return string(h.output)
		}
	case <-time.After(2 * grace):
	}
	return ""
}
