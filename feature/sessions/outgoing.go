package sessions

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/rawconn"
	"warren/session"
	"warren/session/broker"
)

// openTime bounds the opening of a session.
const openTime = 10 * time.Second

// outgoing is a session that this node has opened for a local program, whatever
// its kind.
type outgoing struct {
	*broker.Conn
	*opened
	sessions    *Sessions
	technician  string
	device      trust.Device
	path        *warrenv1.Path // by which it travels at first
	closeDetour func()
}

// begin opens on a destination what ask says, as the technician of ctx. The context it gives
// ends with the session, and its cause says why. Close the session.
func (ss *Sessions) begin(ctx context.Context, to destination, ask client.SessionRequest) (context.Context, *outgoing, error) {
	ctx, end := context.WithCancelCause(ctx)
	dial := broker.DialConfig{Verb: ask.Verb, OSUser: ask.User, Reason: ask.Reason, Payload: ask.Payload, Patient: ask.Patient}
	if ask.Transport != session.WebRTC {
		dial.Attach = ss.attacher(to.device)
	}

	closeDetour, err := ss.openDetour(ctx, to, ask.Via, ask.Reason, end)
	if err != nil {
		end(nil)
		return nil, nil, err
	}
	conn, path, err := ss.openSession(ctx, to, dial)
	if err != nil {
		err = ss.withRescueHint(ctx, err, to, ask)
		end(nil)
		closeDetour()
		return nil, nil, err
	}

	info := ss.describe(ctx, conn, to, ask, path)
	own := ss.opened.add(info, conn, end)
	return ctx, &outgoing{Conn: conn, opened: own, sessions: ss, technician: info.GetTechnician(), device: to.device, path: path, closeDetour: closeDetour}, nil
}

// OpenOnHost opens a session on an adopted host through one of its gateways.
func (ss *Sessions) OpenOnHost(ctx context.Context, gateway trust.Device, h *directory.Host, ask client.SessionRequest) (_ context.Context, _ session.Stream, end func(), _ error) {
	ctx, own, err := ss.begin(ctx, destination{gateway, h}, ask)
	if err != nil {
		return nil, nil, nil, err
	}
	return ctx, own.Stream(), own.close, nil
}

// ForgetHostKey drops the SSH key that is known of a host, and gives its fingerprint.
func (ss *Sessions) ForgetHostKey(name string) (string, error) { return ss.hostKeys.Forget(name) }

// close ends the session in order.
func (o *outgoing) close() {
	o.remove()
	_ = o.Close()
	o.end(nil)
	o.closeDetour()
}

// beside runs parts while the session goes on, and with them what watches over
// each: that the technician still has the right to it, and how it travels, which
// moved is told. An error of any ends the session. They end with ctx, or when
// the program's handler returns: what they wait in fails then.
func (o *outgoing) beside(ctx context.Context, moved func(*warrenv1.Path) error, parts ...func() error) {
	for _, part := range append(parts,
		func() error { return o.sessions.peers.Lapse(ctx, o.device) },
		func() error { return o.sessions.followPath(ctx, o.device, o.opened, moved) },
	) {
		go func() {
			if err := part(); err != nil {
				o.end(err)
			}
		}()
	}
}

// openSession asks the device for what ask says, as the technician of ctx, and
// gives the session and the way it travels.
func (ss *Sessions) openSession(ctx context.Context, to destination, ask broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	if passkey := caller.PasskeyOf(ctx).Name; passkey != "" {
		if to.device.ID == ss.machine.ID {
			return nil, nil, fault.New(fault.Denied, "a phone opens no session on or through the machine that holds your key").Try("another device")
		}
		ask.Reason = cmp.Or(ask.Reason, "signed in with the passkey "+passkey)
	}
	t, key, err := ss.caller.Person(ctx)
	if err != nil {
		return nil, nil, err
	}
	ask.Key = key
	if to.host != nil {
		ask.Host = to.host.Name
	}
	conn, path, err := ss.dialSession(ctx, to.device, ask)
	if err == nil {
		return conn, path, nil
	}
	if to.host != nil {
		err = hostFault(to, err)
	}
	mayBeTheClock := slices.Contains([]fault.Code{fault.OfferRefused, fault.NoGrant, fault.NoGrantVerb, fault.NoGrantUser}, fault.Of(err).Said.Code)
	err = ss.withUsers(ctx, explained(err, t.Name, to.name(), ask), to, ask.Verb, ask.OSUser)
	if mayBeTheClock {
		err = ss.peers.WithClock(ctx, to.device, err)
	}
	return nil, nil, err
}

// dialSession finds the way to d, and opens the session there.
func (ss *Sessions) dialSession(ctx context.Context, d trust.Device, ask broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	if err := directory.CheckPrivate(d, ask.Verb); err != nil {
		return nil, nil, err
	}

	ask.Node = ss.machine.ID
	ask.Mesh = ss.machine.Trust().Mesh()
	ask.Device = d.ID
	ask.DeviceKey = d.Key
	ask.Hub = ss.hub
	if d.ID != ss.machine.ID {
		return ss.dialPeer(ctx, d, ask)
	}

	ask.Signal = self{ss.broker, ss.machine.ID}
	conn, err := broker.Dial(ctx, ask)
	if err != nil {
		return nil, nil, dialFault(ctx, d, err)
	}
	return conn, &warrenv1.Path{Kind: "lan", Endpoint: "this machine"}, nil
}

// explained gives a refusal by the policy the command that tells the reason.
func explained(err error, technician, device string, ask broker.DialConfig) error {
	f := fault.Of(err)
	if ask.Verb == session.Wake { // policies have no such verb, and any other allows it
		ask.Verb = string(policy.Ping)
	}
	why := client.ExplainCommand(technician, device, ask.Verb, ask.OSUser)
	switch f.Said.Code {
	case fault.NoGrant, fault.NoGrantVerb, fault.HoldsKeys, fault.NotMet:
		return f.Try("%s", why)
	case fault.NoGrantUser:
		return f.Try("--user NAME, or %s", why)
	case fault.NotOffered:
		return f.Try("upgrade warren on %s", device)
	default:
		return err
	}
}

// dialPeer opens a session on another machine. The ping, the hello and the connection for the offer
// share one round trip.
func (ss *Sessions) dialPeer(ctx context.Context, d trust.Device, ask broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	// Without keys the datagram would start WireGuard's handshake before a path is known.
	if address := ss.machine.Mesh.Address(d.ID); ss.tunnel.HasValidKeys(address) {
		technician, _ := ask.Key.Public().(ed25519.PublicKey)
		hello, err := ss.hub.SendHello(netip.AddrPortFrom(address, mesh.SessionPort), technician)
		if err != nil {
			return nil, nil, dialFault(ctx, d, err)
		}
		defer hello.Close()
		ask.Hello = hello
	}

	awaitPath := sync.OnceValues(func() (presence.Path, error) { return ss.peers.ReachOnline(ctx, d) })
	dial := func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) }
	tcp, tcpErr := dialEarly(ctx, dial, func() error {
		_, err := awaitPath()
		return err
	})
	if tcpErr == nil {
		defer tcp.Close()
	} else if _, err := awaitPath(); err != nil {
		return nil, nil, err
	}

	signal, closeSignal := client.NewPeer(startWith(tcp, tcpErr, dial)) // its first call reports tcpErr
	defer closeSignal()
	ask.Signal = signal
	conn, err := broker.Dial(ctx, ask)

	path, pingErr := awaitPath()
	if err == nil {
		return conn, path.Wire(), nil
	}

	// The ping explains a silence or a forbidden connection better, but must not hide a refusal.
	err = dialFault(ctx, d, err)
	if fault.KindOf(err) != fault.Denied || fault.KindOf(pingErr) == fault.Denied {
		return nil, nil, cmp.Or(pingErr, err)
	}
	return nil, nil, err
}

// dialFault explains an error of broker.Dial.
func dialFault(ctx context.Context, d trust.Device, err error) error {
	err = client.SessionFault(err)
	if fault.KindOf(err) == fault.Unavailable && ctx.Err() != nil {
		return fault.New(fault.Unavailable, "device %q does not answer", d.Name).Try("warren ping %s", d.Name).Says(fault.DeviceSilent, d.Name)
	}
	return err
}

// attacher opens the TCP connections of sessions on d.
func (ss *Sessions) attacher(d trust.Device) broker.Attacher {
	if d.ID == ss.machine.ID {
		return ss.broker.Loopback(ss.machine.ID)
	}
	return func(ctx context.Context, r *warrenv1.AttachRequest) (session.Conn, error) {
		conn, err := ss.peers.Dial(ctx, d)
		if err != nil {
			return nil, err
		}
		return rawconn.Dial(ctx, conn, "peer", client.AttachPath, r)
	}
}

// endedBy is the fault of a session that ended before its time: what ended ctx,
// else what the device says. What somebody ended, or the policy, is not to be
// opened again by itself.
func endedBy(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		var known *fault.Error
		if errors.As(cause, &known) {
			return cause
		}
		return fault.New(fault.Unavailable, "%w", cause)
	}
	var end *session.EndError
	if errors.As(err, &end) && !end.Unavailable {
		if who, ok := strings.CutPrefix(end.Reason, session.ReasonAdmin); ok {
			return fault.New(fault.Denied, "%w", err).Try("ask that admin before you open another").Says(fault.EndedByAdmin, who)
		}
		if owner, ok := strings.CutPrefix(end.Reason, session.ReasonHandedOver); ok {
			return fault.New(fault.Conflict, "%s", end.Reason).Try("warren sessions watch, to look on").Says(fault.TerminalHanded, owner)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNotWatched) {
			return advised(fault.Conflict, end.Reason)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNoPAM) {
			return advised(fault.Denied, end.Reason).Because(client.NoLogin)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNotRecorded) || end.Reason == session.ReasonRecordNow {
			return advised(fault.Denied, end.Reason).Because(client.MustRecord)
		}
		return fault.New(fault.Denied, "%w", err).Says(endOf(end.Reason))
	}
	if end != nil {
		return fault.New(fault.Unavailable, "%w", err).Says(endOf(end.Reason))
	}
	return fault.New(fault.Unavailable, "%w", err).Says(fault.ConnectionLost)
}

// advised is the fault of a device's reason, which may say after a semicolon what to do.
func advised(kind fault.Kind, reason string) *fault.Error {
	what, advice, _ := strings.Cut(reason, "; ")
	return fault.New(kind, "%s", what).Try("%s", cmp.Or(advice, "ask an admin"))
}

// endOf is the code of a reason that any session may end for; a kind's own it
// tells in its own way.
func endOf(reason string) fault.Code {
	switch reason {
	case session.ReasonRevoked:
		return fault.SessionRevoked
	case session.ReasonStopped:
		return fault.SessionStopped
	case session.ReasonEnded:
		return fault.EndedThere
	case session.ReasonFailed:
		return fault.SessionFailed
	case session.ReasonLost:
		return fault.ConnectionLost
	}
	return ""
}
