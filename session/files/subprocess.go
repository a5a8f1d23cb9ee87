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
	// helperArg is the argument that makes this binary run as a file helper.
	helperArg = "serve-files"
	// homeVariable names the folder that the helper enters, unless it was started there.
	homeVariable = "WARREN_FILES_HOME"
	// exitTimeout is how long a helper may take to exit by itself, unless its session is cancelled.
	exitTimeout = 20 * time.Second
	// killGrace is how much longer it gets to clean up before it is killed, and then again to die.
	killGrace = 400 * time.Millisecond
)

// RunHelper is the main function of the helper process that a Kind starts. If args are not a
// helper's, it does nothing and isHelper is false.
func RunHelper(args []string) (code int, isHelper bool) {
	if len(args) != 3 || args[1] != helperArg {
		return 0, false
	}

	// A broken connection to the node is a normal way for a session to end.
	summary, err := serveProtocol(args[2])
	if _, hungUp := errors.AsType[*net.OpError](err); err != nil && !hungUp {
		fmt.Fprint(os.Stderr, err)
		return 1, true
	}
	fmt.Fprint(os.Stderr, summary)
	return 0, true
}

func serveProtocol(protocol string) (summary string, _ error) {
	conn, err := connectToNode()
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
	exited  chan struct{} // closed once state and output are set
	state   *os.ProcessState
	output  []byte
}

func startHelper(cfg Config, user account.Account, protocol string) (*helper, error) {
	output, outputWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer outputWriter.Close()

	h := &helper{exited: make(chan struct{})}
	start := func() (err error) {
		command := account.Command{Path: cfg.Helper[0], Argv: slices.Concat(cfg.Helper[1:], []string{helperArg, protocol})}
		h.process, h.conn, err = launchHelper(user, command, outputWriter)
		return err
	}

	if cfg.HostFiles {
		err = detach.Files(start) // outside the service's restricted view of the file system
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

// waitForExit waits for the helper, and returns nil if it exited normally.
func (h *helper) waitForExit(ctx context.Context) error {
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

// stop ends the helper and returns its summary, if it printed one.
func (h *helper) stop(ctx context.Context) string {
	h.conn.Close()
	select {
	case <-h.exited:
	case <-ctx.Done():
	case <-time.After(exitTimeout):
	}

	kill := time.AfterFunc(killGrace, func() { _ = h.process.Kill() })
	select {
	case <-h.exited:
		kill.Stop()
		if h.state.ExitCode() <= 0 { // after a positive code the output is an error, not a summary
			return string(h.output)
		}
	case <-time.After(2 * killGrace):
	}
	return ""
}
