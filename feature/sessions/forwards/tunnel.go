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

// thisMachine takes the place of a device's name in messages about the local end.
const thisMachine = "this machine"

// Tunnel is one session of the verb "forward". It does not reconnect.
type Tunnel struct {
	*forward.Client
	session client.Session
	device  string
}

// OpenDialer opens a tunnel that can Dial any TCP destination that the policy allows. detail
// describes the session in lists. The tunnel ends with ctx.
func OpenDialer(ctx context.Context, o client.Opener, device, detail string) (*Tunnel, error) {
	return openTunnel(ctx, o, device, client.SessionRequest{Device: device, Detail: detail}, forward.Request{})
}

// OpenListener makes the device listen on a TCP port. Call Serve to receive the connections. The
// tunnel ends with ctx.
func OpenListener(ctx context.Context, o client.Opener, device, detail string, at forward.Address) (*Tunnel, error) {
	return openTunnel(ctx, o, device, client.SessionRequest{Device: device, Detail: detail}, forward.Request{Listen: true, Address: at})
}

// openTunnel opens a tunnel to sessionReq.Device. deviceName is used in error messages.
func openTunnel(ctx context.Context, o client.Opener, deviceName string, sessionReq client.SessionRequest, r forward.Request) (*Tunnel, error) {
	payload, err := r.Payload()
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err)
	}

	sessionReq.Verb = forward.Verb
	sessionReq.Payload = payload
	s, err := o.OpenSession(ctx, sessionReq)
	if err != nil {
		return nil, err
	}

	c, err := forward.Start(ctx, s, r)
	if err != nil {
		defer s.Close()
		if r.Listen {
			return nil, withPolicyHint(ctx, s, deviceName, listenFault(deviceName, r.Address, err))
		}
		return nil, withPolicyHint(ctx, s, deviceName, dialFault(deviceName, r.Address, err))
	}
	return &Tunnel{Client: c, session: s, device: deviceName}, nil
}

// Dial connects to a destination through the device. ctx limits only the dialling, not the
// connection. Use forward.FailureOf to classify the error.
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

// withPolicyHint adds a hint to a refusal by the policy: the command that explains the refusal. It
// returns err unchanged if the session does not know its technician.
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
	return explainFailure(machine, "connect to", to, err)
}

func listenFault(machine string, at forward.Address, err error) error {
	return explainFailure(machine, "listen on", at, err)
}

// explainFailure converts an error from dialling or listening on a machine to a fault with a hint.
func explainFailure(machine, action string, a forward.Address, err error) error {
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
	// Other failures keep the default kind and hint.
	default:
	}

	return fault.New(kind, "%s cannot %s %s: %w", machine, action, a, failure).Try("%s", hint).Says(code, machine, a.String())
}

// sessionFault converts the error that ended a session to a fault with a hint. It returns unknown
// errors unchanged.
func sessionFault(device string, err error) error {
	var asFault *fault.Error
	switch {
	case errors.As(err, &asFault):
		if asFault.Said.Code == fault.EndedThere {
			return asFault.Try("ask whoever looks after %s before you start it again", device)
		}
	case errors.Is(err, forward.ErrProtocol):
		return fault.New(fault.Unavailable, "%s: %w", device, err).Try("the same version of warren on both machines")
	case errors.Is(err, io.EOF), errors.Is(err, session.ErrLost), errors.Is(err, context.DeadlineExceeded):
		return client.Lost(device)
	}
	return err
}
