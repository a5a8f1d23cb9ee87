package hostshell

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/node/client"
	"warren/node/fault"
	"warren/session/forward"
	"warren/session/shell"
)

// endReasonWait is how long the reason for a session's end may arrive after its side connection has
// closed.
const endReasonWait = 300 * time.Millisecond

// Tunnel is a session whose first side connection leads to a host's SSH port. It must be closed.
type Tunnel struct {
	client.Session
	ended  chan struct{}
	endErr error // written before ended is closed
}

// Open opens a tunnel to the host r.Device, for the user r.User. It ends with ctx.
func Open(ctx context.Context, node client.Opener, r client.SessionRequest) (*Tunnel, error) {
	r.Verb = shell.Verb
	s, err := node.OpenSession(ctx, r)
	if err != nil {
		return nil, err
	}

	c, err := forward.Start(ctx, s, forward.Request{})
	if err != nil {
		_ = s.Close()
		return nil, tunnelFault(r.Device, err)
	}

	t := &Tunnel{Session: s, ended: make(chan struct{})}
	go func() { // ends with the session
		t.endErr = tunnelFault(r.Device, c.Wait(ctx))
		close(t.ended)
		_ = s.Close()
	}()
	return t, nil
}

// EndReason returns the reason why the session has ended, or nil if it is still open after
// endReasonWait. Call it when SSH has lost its connection.
func (t *Tunnel) EndReason() error {
	select {
	case <-t.ended:
		return t.endErr
	case <-time.After(endReasonWait):
		return nil
	}
}

// tunnelFault converts an error of the session to a fault with a hint.
func tunnelFault(host string, err error) error {
	var failure forward.Failure
	var asFault *fault.Error
	switch {
	case errors.As(err, &asFault):
		return err
	case !errors.As(err, &failure):
		return client.Lost(host)
	}

	f := fault.New(fault.Unavailable, "the gateway cannot connect to the SSH port of %s: %w", host, failure).Says(fault.NoSSH, fmt.Sprint(host))
	if failure == forward.Refused {
		return f.Try("check that it runs an SSH server; to set its port: warren gateway adopt NAME ADDRESS --ssh-port PORT")
	}
	return f.Try("warren gateway wake %s, if it is asleep", host)
}
