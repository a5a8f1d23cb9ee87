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
	exitFailure = 255
	copyBuffer  = 128 << 10
)

// sessionChannel is a channel of the type "session" (RFC 4254, section 6).
type sessionChannel struct {
	*server
	ch        ssh.Channel
	requests  <-chan *ssh.Request
	request   *warrenv1.ShellRequest
	subsystem string
	wantAgent bool
	agentErr  error
}

type windowSize struct{ Columns, Rows, Width, Height uint32 }

func (s *server) serveSession(ctx context.Context, open ssh.NewChannel) {
	ch, requests, err := open.Accept()
	if err != nil {
		return
	}
	defer ssh.DiscardRequests(requests) // unread ones would stall the connection
	defer ch.Close()
	c := &sessionChannel{server: s, ch: ch, requests: requests, request: &warrenv1.ShellRequest{}}
	for r := range requests {
		ok, start := c.prepare(r.Type, r.Payload)
		_ = r.Reply(ok, nil)
		if start {
			c.finish(c.run(ctx))
			return
		}
	}
}

// prepare takes a request that comes before the program runs. One that starts it
// succeeds whatever the device will say, since a failure could carry no reason.
func (c *sessionChannel) prepare(kind string, payload []byte) (ok, start bool) {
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
			c.request.Command = []byte(cmp.Or(command, " ")) // none would mean the login shell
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

func acceptable(r *warrenv1.ShellRequest) bool {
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
	if acceptable(&warrenv1.ShellRequest{Term: pty.Term}) {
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

// setVariable skips what the device does not accept, as sshd does.
func (c *sessionChannel) setVariable(payload []byte) bool {
	var v struct{ Name, Value string }
	if ssh.Unmarshal(payload, &v) != nil {
		return false
	}
	next := map[string]string{}
	maps.Copy(next, c.request.GetEnvironment())
	next[v.Name] = v.Value
	next = shell.Portable(next)
	if _, kept := next[v.Name]; !kept || !acceptable(&warrenv1.ShellRequest{Environment: next}) {
		return false
	}
	c.request.Environment = next
	return true
}

func (c *sessionChannel) run(ctx context.Context) (shell.Exit, error) {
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
	s, err := c.open(ctx, files.Verb, "sftp", files.SFTPRequest())
	if err != nil {
		return err
	}
	defer s.Close()
	stream := session.Bytes(ctx, s)
	c.running.Go(func() {
		if _, err := io.CopyBuffer(stream, c.ch, make([]byte, copyBuffer)); err == nil {
			cancel() // clients send EOF once they have all their replies
		}
	})
	_, err = io.CopyBuffer(c.ch, stream, make([]byte, copyBuffer))
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// say writes to the channel's stderr. The proxy's own is not shown to the clients
// of a ControlMaster.
func (c *sessionChannel) say(err error) { c.sayLine(c.sentence(err)) }

func (c *sessionChannel) sayLine(line string) {
	ending := "\n"
	if c.request.GetTerminal() {
		ending = "\r\n"
	}
	fmt.Fprint(c.ch.Stderr(), line+ending)
}

// finish tells the client how the program ended, if it still listens.
func (c *sessionChannel) finish(exit shell.Exit, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	if err != nil {
		c.say(err)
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
