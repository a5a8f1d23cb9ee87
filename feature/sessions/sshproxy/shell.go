package sshproxy

import (
	"context"
	"fmt"
	"io"
	"sync"

	"golang.org/x/crypto/ssh"

	"warren/node/client"
	"warren/node/fault"
	"warren/session/shell"
)

// runShell runs the login shell or a command until it ends or the channel closes.
func (c *sessionChannel) runShell(ctx context.Context) (shell.Exit, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := c.openShell(ctx)
	if err != nil {
		return shell.Exit{}, err
	}
	defer c.running.Go(func() { _ = s.Close() }) // the exit status need not wait for it

	if client.Recorded(s) {
		c.printLine(client.RecordedNotice)
	}
	if c.agentErr != nil {
		c.printError(fmt.Errorf("the agent is not forwarded: %w", c.agentErr))
	}

	stdout := newBacklog()
	stderr := newBacklog()
	process := shell.NewClient(s, shell.Output{Stdout: stdout.add, Stderr: stderr.add})
	// The goroutines below ignore the errors of process, because process.Run reports their cause.
	var writers sync.WaitGroup
	writers.Go(func() { stdout.writeTo(c.ch, func(n int) { _ = process.Acked(ctx, shell.Stdout, n) }) })
	writers.Go(func() { stderr.writeTo(c.ch.Stderr(), func(n int) { _ = process.Acked(ctx, shell.Stderr, n) }) })

	c.running.Go(func() { c.copyInput(ctx, process) })
	c.running.Go(func() {
		defer cancel()
		for r := range c.requests {
			_ = r.Reply(c.applyControlRequest(ctx, process, r), nil)
		}
	})

	exit, err := process.Run(ctx)
	stdout.close()
	stderr.close()
	writers.Wait()
	return exit, err
}

func (c *sessionChannel) openShell(ctx context.Context) (client.Session, error) {
	payload, err := shell.Payload(c.request)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("send the script on standard input: ssh %s sh < FILE", c.Device)
	}
	return c.openSession(ctx, shell.Verb, "ssh", payload)
}

func (c *sessionChannel) copyInput(ctx context.Context, process *shell.Client) {
	buffer := make([]byte, copyBufferSize)
	for {
		n, err := c.ch.Read(buffer)
		if process.Write(ctx, buffer[:n]) != nil {
			return
		}
		if err != nil {
			break
		}
	}

	if !c.request.GetTerminal() { // like sshd, pass no EOF to a terminal
		_ = process.CloseStdin(ctx)
	}
}

// applyControlRequest applies a request that arrives while the program runs, and reports whether it
// succeeded.
func (c *sessionChannel) applyControlRequest(ctx context.Context, process *shell.Client, r *ssh.Request) bool {
	switch r.Type {
	case "window-change":
		var size windowSize
		return ssh.Unmarshal(r.Payload, &size) == nil && process.Resize(ctx, int(size.Columns), int(size.Rows)) == nil
	case "signal":
		name, ok := parseString(r.Payload)
		return ok && process.Signal(ctx, name) == nil
	// This request means "end of write": the client takes no more output.
	case "eow@openssh.com":
		if c.request.GetTerminal() {
			// A terminal cannot close only its output.
			return c.ch.Close() == nil
		}
		return process.CloseStdout(ctx) == nil
	}
	return false
}

// backlog holds output that the SSH client has not read yet, so that input keeps flowing meanwhile.
// The session's flow-control window limits its size.
type backlog struct {
	ready chan struct{}

	mu   sync.Mutex
	data []byte
}

func newBacklog() *backlog { return &backlog{ready: make(chan struct{}, 1)} }

func (b *backlog) add(p []byte) {
	b.mu.Lock()
	b.data = append(b.data, p...)
	b.mu.Unlock()
	select {
	case b.ready <- struct{}{}:
	default:
	}
}

func (b *backlog) close() { close(b.ready) }

// writeTo copies the backlog to w, and calls onWritten after each write. It returns when b is
// closed and empty, or when a write fails.
func (b *backlog) writeTo(w io.Writer, onWritten func(n int)) {
	var data []byte
	for range b.ready {
		b.mu.Lock()
		data, b.data = b.data, data[:0]
		b.mu.Unlock()
		if _, err := w.Write(data); err != nil {
			return
		}
		onWritten(len(data))
	}
}
