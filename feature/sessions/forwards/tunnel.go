package forwards

import (
	"context"
	"errors"
	"io"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/forward"
)

// thisMachine stands in messages where a device's name would.
const thisMachine = "this machine"

// Tunnel is one session of the verb forward. It does not reconnect.
type Tunnel struct {
	*forward.Client
	session client.Session
	device  string
}

// OpenDialer opens a tunnel that can Dial any TCP destination that the policy
// allows. detail is for the list of sessions. The tunnel ends with ctx.
func OpenDialer(ctx context.Context, o client.Opener, device, detail string) (*Tunnel, error) {
	return open(ctx, o, device, client.SessionRequest{Device: device, Detail: detail}, forward.Request{})
}

// OpenListener makes the device listen on a TCP port, whose connections Serve
// hands out. The tunnel ends with ctx.
func OpenListener(ctx context.Context, o client.Opener, device, detail string, at forward.Address) (*Tunnel, error) {
	return open(ctx, o, device, client.SessionRequest{Device: device, Detail: detail}, forward.Request{Listen: true, Address: at})
}

// open opens a tunnel to the device that messages call name.
func open(ctx context.Context, o client.Opener, name string, ask client.SessionRequest, r forward.Request) (*Tunnel, error) {
	payload, err := r.Payload()
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}
	ask.Verb = forward.Verb
	ask.Payload = payload
	s, err := o.OpenSession(ctx, ask)
	if err != nil {
		return nil, err
	}
	c, err := forward.Start(ctx, s, r)
	if err != nil {
		defer s.Close()
		if r.Listen {
			return nil, withPolicyHint(ctx, s, name, listenFault(name, r.Address, err))
		}
		return nil, withPolicyHint(ctx, s, name, dialFault(name, r.Address, err))
	}
	return &Tunnel{Client: c, session: s, device: name}, nil
}

// Dial connects to a destination through the device; ctx bounds only that.
// forward.FailureOf classifies the error.
func (t *Tunnel) Dial(ctx context.Context, to forward.Address) (session.Conn, error) {
	if !to.ValidTarget() {
		return nil, fault.New(fault.Invalid, "%.80q is not a valid destination", to)
	}
	c, err := t.Client.Dial(ctx, to)
	if err != nil {
		return nil, withPolicyHint(ctx, t.session, t.device, dialFault(t.device, to, err))
	}
	return c, nil
}

// Close ends the session and its connections.
func (t *Tunnel) Close() error { return t.session.Close() }

// withPolicyHint gives a refusal by the policy the command that tells the reason,
// if the session knows its technician.
func withPolicyHint(ctx context.Context, s client.Session, device string, err error) error {
	named, ok := s.(interface {
		Technician(ctx context.Context) string
	})
	if f := fault.Of(err); ok && f.Said.Code == fault.PortNotGranted {
		if name := named.Technician(ctx); name != "" {
			return f.Try("%s", client.ExplainCommand(name, device, forward.Verb, ""))
		}
	}
	return err
}

func dialFault(machine string, to forward.Address, err error) error {
	return explain(machine, "connect to", to, err)
}

func listenFault(machine string, at forward.Address, err error) error {
	return explain(machine, "listen on", at, err)
}

func explain(machine, action string, a forward.Address, err error) error {
	var failure forward.Failure
	if !errors.As(err, &failure) {
		return sessionFault(machine, err)
	}
	kind := fault.Unavailable
	hint := "check the address, and that the service is running"
	var code fault.Code
	switch failure {
	case forward.Refused:
		if machine != thisMachine {
			code = fault.PortClosed
		}
	case forward.NotGranted:
		code = fault.PortNotGranted
		kind = fault.Denied
		hint = "warren policy show"
	case forward.HostOnly:
		kind = fault.Denied
		hint = "a local forward to localhost, which means the host"
	case forward.Reserved:
		kind = fault.Denied
		hint = "another port"
	case forward.Privileged:
		kind = fault.Denied
		hint = "a port from 1024 up"
	case forward.InUse:
		kind = fault.Conflict
		hint = "another port, or 0 for any free one"
	case forward.NotLocal:
		kind = fault.Invalid
		hint = "localhost, * or one of its addresses"
	case forward.TooMany:
		hint = "close some, or start a second forward"
	default:
	}
	return fault.New(kind, "%s cannot %s %s: %w", machine, action, a, failure).Try("%s", hint).Says(code, machine, a.String())
}

// sessionFault makes a fault of those ends of a session that are none yet.
func sessionFault(device string, err error) error {
	var known *fault.Error
	switch {
	case errors.As(err, &known):
		if known.Said.Code == fault.EndedThere {
			return known.Try("ask whoever looks after %s before you start it again", device)
		}
	case errors.Is(err, forward.ErrProtocol):
		return fault.New(fault.Unavailable, "%s: %w", device, err).Try("the same version of warren on both machines")
	case errors.Is(err, io.EOF), errors.Is(err, session.ErrLost), errors.Is(err, context.DeadlineExceeded):
		return client.Lost(device)
	}
	return err
}
