package sshproxy

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"

	"golang.org/x/crypto/ssh"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/session"
	"warren/session/files"
	"warren/session/shell"
)

const (
	// exitFailure is ssh's own exit status for a connection that failed.
	exitFailure    = 255
	copyBufferSize = 128 << 10
)

// sessionChannel is a channel of the type "session" (RFC 4254, section 6).
type sessionChannel struct {
	*server
	ch       ssh.Channel
	requests <-chan *ssh.Request
	// request is built up from the channel's requests.
	request   *warrenv1.ShellRequest
	subsystem string
	wantAgent bool
	// agentErr is the reason why the agent could not be forwarded.
	agentErr error
}

// windowSize is the payload of a window-change request.
type windowSize struct{ Columns, Rows, Width, Height uint32 }

func (s *server) serveSession(ctx context.Context, newChannel ssh.NewChannel) {
	ch, requests, err := newChannel.Accept()
	if err != nil {
		return
	}
	defer ssh.DiscardRequests(requests) // unread requests would stall the connection
	defer ch.Close()

	c := &sessionChannel{server: s, ch: ch, requests: requests, request: &warrenv1.ShellRequest{}}
	for r := range requests {
		ok, start := c.applySetupRequest(r.Type, r.Payload)
		_ = r.Reply(ok, nil)
		if start {
			c.reportExit(c.runProgram(ctx))
			return
		}
	}
}

// applySetupRequest applies a request that arrives before the program runs. ok is the reply, and
// start is true if the request starts the program. Such a request succeeds even if the device will
// refuse the session, because a failure reply could carry no reason.
func (c *sessionChannel) applySetupRequest(kind string, payload []byte) (ok, start bool) {
	switch kind {
	case "pty-req":
		return c.setTerminal(payload), false
	case "window-change":
		var size windowSize
		if ok = ssh.Unmarshal(payload, &size) == nil; ok {
			c.request.Columns = size.Columns
			c.request.Rows = size.Rows
		}
		return ok, false
	case "env":
		return c.setVariable(payload), false
	case "auth-agent-req@openssh.com":
		c.wantAgent = true
		return true, false
	case "shell":
		return true, true
	case "exec":
		var command string
		if command, ok = parseString(payload); ok {
			c.request.Command = []byte(cmp.Or(command, " ")) // an empty command would start the login shell
		}
	case "subsystem":
		c.subsystem, _ = parseString(payload)
		ok = c.subsystem != ""
	}
	return ok, ok
}

func parseString(payload []byte) (string, bool) {
	var m struct{ Value string }
	if ssh.Unmarshal(payload, &m) != nil {
		return "", false
	}
	return m.Value, true
}

func isValidRequest(r *warrenv1.ShellRequest) bool {
	_, err := shell.Payload(r)
	return err == nil
}

func (c *sessionChannel) setTerminal(payload []byte) bool {
	var pty struct {
		Term                         string
		Columns, Rows, Width, Height uint32
		Modes                        []byte
	}
	if ssh.Unmarshal(payload, &pty) != nil {
		return false
	}

	r := c.request
	r.Terminal = true
	r.Columns = pty.Columns
	r.Rows = pty.Rows
	r.Modes = parseModes(pty.Modes)
	if isValidRequest(&warrenv1.ShellRequest{Term: pty.Term}) {
		r.Term = pty.Term
	}
	return true
}

// parseModes reads encoded terminal modes (RFC 4254, section 8).
func parseModes(b []byte) map[uint32]uint32 {
	const (
		end            = 0
		firstUndefined = 160
		size           = 5
	)
	modes := map[uint32]uint32{}
	for ; len(b) >= size && b[0] != end && b[0] < firstUndefined; b = b[size:] {
		modes[uint32(b[0])] = binary.BigEndian.Uint32(b[1:])
	}
	return modes
}

// setVariable applies an env request. Like sshd, it skips a variable that the device does not
// accept.
func (c *sessionChannel) setVariable(payload []byte) bool {
	var v struct{ Name, Value string }
	if ssh.Unmarshal(payload, &v) != nil {
		return false
	}

	env := map[string]string{}
	maps.Copy(env, c.request.GetEnvironment())
	env[v.Name] = v.Value
	env = shell.Portable(env)
	if _, kept := env[v.Name]; !kept || !isValidRequest(&warrenv1.ShellRequest{Environment: env}) {
		return false
	}
	c.request.Environment = env
	return true
}

func (c *sessionChannel) runProgram(ctx context.Context) (shell.Exit, error) {
	switch c.subsystem {
	case "":
		if c.wantAgent {
			c.request.AgentSocket, c.agentErr = c.agentSocket(ctx)
		}
		return c.runShell(ctx)
	case "sftp":
		return shell.Exit{}, c.runSFTP(ctx)
	}
	return shell.Exit{}, fault.New(fault.Invalid, "there is no subsystem %.40q", c.subsystem).Try("sftp, or a command")
}

func (c *sessionChannel) runSFTP(ctx context.Context) error {
	c.running.Go(func() { ssh.DiscardRequests(c.requests) })

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := c.openSession(ctx, files.Verb, "sftp", files.SFTPRequest())
	if err != nil {
		return err
	}
	defer s.Close()

	stream := session.Bytes(ctx, s)
	c.running.Go(func() {
		if _, err := io.CopyBuffer(stream, c.ch, make([]byte, copyBufferSize)); err == nil {
			cancel() // clients send EOF once they have all their replies
		}
	})

	_, err = io.CopyBuffer(c.ch, stream, make([]byte, copyBufferSize))
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// printError writes err to the channel's stderr, because the clients of a ControlMaster do not see
// the proxy's own stderr.
func (c *sessionChannel) printError(err error) { c.printLine(c.formatError(err)) }

func (c *sessionChannel) printLine(line string) {
	ending := "\n"
	if c.request.GetTerminal() {
		ending = "\r\n"
	}
	fmt.Fprint(c.ch.Stderr(), line+ending)
}

// reportExit tells the client how the program ended, unless the client has gone.
func (c *sessionChannel) reportExit(exit shell.Exit, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	if err != nil {
		c.printError(err)
		exit = shell.Exit{Code: exitFailure}
	}

	kind := "exit-status"
	payload := ssh.Marshal(struct{ Status uint32 }{uint32(exit.Code)})
	if exit.Signal != "" {
		kind, payload = "exit-signal", ssh.Marshal(struct {
			Signal            string
			CoreDumped        bool
			Message, Language string
		}{Signal: exit.Signal})
	}

	_, _ = c.ch.SendRequest(kind, false, payload)
	_ = c.ch.CloseWrite()
}
