package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"warren/session"
	"warren/session/account"
	"warren/session/detach"
	"warren/session/files/filecopy"
	"warren/session/files/sftpserver"
)

const (
	// helperWord is the argument that makes this program a helper.
	helperWord = "serve-files"
	// homeVariable names the folder that the helper enters, unless it was started there.
	homeVariable = "WARREN_FILES_HOME"
	// exitPatience is how long a helper gets before grace, unless its session is cancelled.
	exitPatience = 20 * time.Second
	// grace is how long a helper gets to clean up, and then again to die.
	grace = 400 * time.Millisecond
)

// RunHelper is main for the process that a Kind starts; otherwise ours is false.
func RunHelper(args []string) (code int, ours bool) {
	if len(args) != 3 || args[1] != helperWord {
		return 0, false
	}
	summary, err := serve(args[2])
	if _, hungUp := errors.AsType[*net.OpError](err); err != nil && !hungUp {
		fmt.Fprint(os.Stderr, err)
		return 1, true
	}
	fmt.Fprint(os.Stderr, summary)
	return 0, true
}

func serve(protocol string) (summary string, _ error) {
	conn, err := toNode()
	if err != nil {
		return "", err
	}
	if home := os.Getenv(homeVariable); home != "" {
		_ = os.Chdir(home) // absolute paths work without a home
	}

	if protocol == protocolCopy {
		return filecopy.Serve(context.Background(), conn)
	}
	totals, err := sftpserver.Serve(conn, ".")
	return fmt.Sprintf("SFTP ended; files opened: %d, bytes: %d", totals.Files, totals.Bytes), err
}

// helper is the process that touches files. It has a connection to the node, and
// prints a summary for the audit log.
type helper struct {
	process *os.Process
	conn    io.ReadWriteCloser
	exited  chan struct{} // closed once the following are set
	state   *os.ProcessState
	output  []byte
}

func startHelper(cfg Config, user account.Account, protocol string) (*helper, error) {
	output, printing, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer printing.Close()
	h := &helper{exited: make(chan struct{})}
	start := func() (err error) {
		command := account.Command{Path: cfg.Helper[0], Argv: slices.Concat(cfg.Helper[1:], []string{helperWord, protocol})}
		h.process, h.conn, err = launch(user, command, printing)
		return err
	}
	if cfg.HostFiles {
		err = detach.Files(start)
	} else {
		err = start()
	}
	if err != nil {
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
