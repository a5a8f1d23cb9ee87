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

// openTimeout limits the time to open a session.
const openTimeout = 10 * time.Second

// outgoing is a session of any kind that this node has opened for a local program.
type outgoing struct {
	*broker.Conn
	*openedSession
	sessions    *Sessions
	technician  string
	device      trust.Device
	initialPath *warrenv1.Path
	closeDetour func()
}

// openOutgoing opens the requested session on a destination, as the technician in ctx. The returned
// context ends with the session, and its cause is the reason for the end. The caller must close the
// session.
func (ss *Sessions) openOutgoing(ctx context.Context, to destination, req client.SessionRequest) (context.Context, *outgoing, error) {
	ctx, end := context.WithCancelCause(ctx)
	cfg := broker.DialConfig{Verb: req.Verb, OSUser: req.User, Reason: req.Reason, Payload: req.Payload, Patient: req.Patient}
	if req.Transport != session.WebRTC {
		cfg.Attach = ss.newAttacher(to.device)
	}

	closeDetour, err := ss.openDetour(ctx, to, req.Via, req.Reason, end)
	if err != nil {
		end(nil)
		return nil, nil, err
	}
	conn, path, err := ss.dialAsCaller(ctx, to, cfg)
	if err != nil {
		err = ss.withRescueHint(ctx, err, to, req)
		end(nil)
		closeDetour()
		return nil, nil, err
	}

	info := ss.describeOutgoing(ctx, conn, to, req, path)
	entry := ss.opened.add(info, conn, end)
	return ctx, &outgoing{Conn: conn, openedSession: entry, sessions: ss, technician: info.GetTechnician(), device: to.device, initialPath: path, closeDetour: closeDetour}, nil
}

// OpenOnHost opens a session on an adopted host through one of its gateways.
func (ss *Sessions) OpenOnHost(ctx context.Context, gateway trust.Device, h *directory.Host, req client.SessionRequest) (_ context.Context, _ session.Stream, end func(), _ error) {
	ctx, sess, err := ss.openOutgoing(ctx, destination{gateway, h}, req)
	if err != nil {
		return nil, nil, nil, err
	}
	return ctx, sess.Stream(), sess.close, nil
}

// ForgetHostKey deletes the accepted SSH key of an adopted host, and returns the key's fingerprint.
func (ss *Sessions) ForgetHostKey(name string) (string, error) { return ss.hostKeys.Forget(name) }

// close ends the session cleanly.
func (o *outgoing) close() {
	o.remove()
	_ = o.Close()
	o.end(nil)
	o.closeDetour()
}

// startTasks runs each task in a goroutine, together with two watchers. One watcher checks that the
// technician still has the right to the session, and the other reports path changes to
// onPathChange. An error from any goroutine ends the session.
//
// Nothing waits for the goroutines. They end with ctx, or when the local program's handler returns,
// which makes their blocking calls fail.
func (o *outgoing) startTasks(ctx context.Context, onPathChange func(*warrenv1.Path) error, tasks ...func() error) {
	for _, task := range append(tasks,
		func() error { return o.sessions.peers.Lapse(ctx, o.device) },
		func() error { return o.sessions.watchPath(ctx, o.device, o.openedSession, onPathChange) },
	) {
		go func() {
			if err := task(); err != nil {
				o.end(err)
			}
		}()
	}
}

// dialAsCaller opens a session with the key of the technician in ctx, and returns the session and
// its network path. It adds hints to the error of a refusal.
func (ss *Sessions) dialAsCaller(ctx context.Context, to destination, cfg broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()

	// A caller who has signed in with a passkey is working from a phone.
	if passkey := caller.PasskeyOf(ctx).Name; passkey != "" {
		if to.device.ID == ss.machine.ID {
			return nil, nil, fault.New(fault.Denied, "a phone opens no session on or through the machine that holds your key").Try("another device")
		}
		cfg.Reason = cmp.Or(cfg.Reason, "signed in with the passkey "+passkey)
	}

	technician, key, err := ss.caller.Person(ctx)
	if err != nil {
		return nil, nil, err
	}
	cfg.Key = key
	if to.host != nil {
		cfg.Host = to.host.Name
	}
	conn, path, err := ss.dialSession(ctx, to.device, cfg)
	if err == nil {
		return conn, path, nil
	}

	if to.host != nil {
		err = explainHostError(to, err)
	}
	// A wrong clock can also cause these refusals, so WithClock adds what is known of the device's
	// clock.
	mayBeTheClock := slices.Contains([]fault.Code{fault.OfferRefused, fault.NoGrant, fault.NoGrantVerb, fault.NoGrantUser}, fault.Of(err).Said.Code)
	err = ss.withUsersHint(ctx, withRefusalHint(err, technician.Name, to.name(), cfg), to, cfg.Verb, cfg.OSUser)
	if mayBeTheClock {
		err = ss.peers.WithClock(ctx, to.device, err)
	}
	return nil, nil, err
}

// dialSession opens a session on d, which may be this machine, and returns the session and its
// network path.
func (ss *Sessions) dialSession(ctx context.Context, d trust.Device, cfg broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	if err := directory.CheckPrivate(d, cfg.Verb); err != nil {
		return nil, nil, err
	}

	cfg.Node = ss.machine.ID
	cfg.Mesh = ss.machine.Trust().Mesh()
	cfg.Device = d.ID
	cfg.DeviceKey = d.Key
	cfg.Hub = ss.hub
	if d.ID != ss.machine.ID {
		return ss.dialPeer(ctx, d, cfg)
	}

	cfg.Signal = localSignaller{ss.broker, ss.machine.ID}
	conn, err := broker.Dial(ctx, cfg)
	if err != nil {
		return nil, nil, dialFault(ctx, d, err)
	}
	return conn, &warrenv1.Path{Kind: "lan", Endpoint: "this machine"}, nil
}

// withRefusalHint adds a hint to a device's refusal. If the policy has refused the session, the
// hint is the command that explains why.
func withRefusalHint(err error, technician, device string, cfg broker.DialConfig) error {
	f := fault.Of(err)
	if cfg.Verb == session.Wake { // policies have no verb for waking; a grant of any verb allows it
		cfg.Verb = string(policy.Ping)
	}

	explainCommand := client.ExplainCommand(technician, device, cfg.Verb, cfg.OSUser)
	switch f.Said.Code {
	case fault.NoGrant, fault.NoGrantVerb, fault.HoldsKeys, fault.NotMet:
		return f.Try("%s", explainCommand)
	case fault.NoGrantUser:
		return f.Try("--user NAME, or %s", explainCommand)
	case fault.NotOffered:
		return f.Try("upgrade warren on %s", device)
	default:
		return err
	}
}

// dialPeer opens a session on another machine. The ping, the hello and the connection for the offer
// share one round trip.
func (ss *Sessions) dialPeer(ctx context.Context, d trust.Device, cfg broker.DialConfig) (*broker.Conn, *warrenv1.Path, error) {
	// Send the hello early only if the tunnel has keys. Otherwise the datagram would start
	// WireGuard's handshake before a path is known.
	if address := ss.machine.Mesh.Address(d.ID); ss.tunnel.HasValidKeys(address) {
		technician, _ := cfg.Key.Public().(ed25519.PublicKey)
		hello, err := ss.hub.SendHello(netip.AddrPortFrom(address, mesh.SessionPort), technician)
		if err != nil {
			return nil, nil, dialFault(ctx, d, err)
		}
		defer hello.Close()
		cfg.Hello = hello
	}

	// Connect while the ping runs. If no connection is made, the ping's error takes precedence.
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

	signal, closeSignal := client.NewPeer(withFirstResult(tcp, tcpErr, dial)) // its first call reports tcpErr
	defer closeSignal()
	cfg.Signal = signal
	conn, err := broker.Dial(ctx, cfg)

	path, pingErr := awaitPath()
	if err == nil {
		return conn, path.Wire(), nil
	}

	// Prefer the ping's error, which explains a silence or a forbidden connection better, unless it
	// would hide the device's refusal.
	err = dialFault(ctx, d, err)
	if fault.KindOf(err) != fault.Denied || fault.KindOf(pingErr) == fault.Denied {
		return nil, nil, cmp.Or(pingErr, err)
	}
	return nil, nil, err
}

// dialFault converts an error of broker.Dial to a fault for the user.
func dialFault(ctx context.Context, d trust.Device, err error) error {
	err = client.SessionFault(err)
	if fault.KindOf(err) == fault.Unavailable && ctx.Err() != nil {
		return fault.New(fault.Unavailable, "device %q does not answer", d.Name).Try("warren ping %s", d.Name).Says(fault.DeviceSilent, d.Name)
	}
	return err
}

// newAttacher returns the function that opens the TCP connections of sessions on d.
func (ss *Sessions) newAttacher(d trust.Device) broker.Attacher {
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

// sessionEndFault returns the fault for a session that has ended prematurely with err. If ctx has
// ended, its cause takes precedence over err. A session that a person or the policy has ended never
// gets the kind Unavailable, so that clients do not reopen it automatically.
func sessionEndFault(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		var asFault *fault.Error
		if errors.As(cause, &asFault) {
			return cause
		}
		return fault.New(fault.Unavailable, "%w", cause)
	}

	// The device has ended the session on purpose, and its reason determines the fault.
	var end *session.EndError
	if errors.As(err, &end) && !end.Unavailable {
		if admin, ok := strings.CutPrefix(end.Reason, session.ReasonAdmin); ok {
			return fault.New(fault.Denied, "%w", err).Try("ask that admin before you open another").Says(fault.EndedByAdmin, admin)
		}
		if owner, ok := strings.CutPrefix(end.Reason, session.ReasonHandedOver); ok {
			return fault.New(fault.Conflict, "%s", end.Reason).Try("warren sessions watch, to look on").Says(fault.TerminalHanded, owner)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNotWatched) {
			return faultWithAdvice(fault.Conflict, end.Reason)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNoPAM) {
			return faultWithAdvice(fault.Denied, end.Reason).Because(client.NoLogin)
		}
		if strings.HasPrefix(end.Reason, session.ReasonNotRecorded) || end.Reason == session.ReasonRecordNow {
			return faultWithAdvice(fault.Denied, end.Reason).Because(client.MustRecord)
		}
		return fault.New(fault.Denied, "%w", err).Says(codeForReason(end.Reason))
	}

	// The device has ended the session for a temporary cause, or the connection was lost.
	if end != nil {
		return fault.New(fault.Unavailable, "%w", err).Says(codeForReason(end.Reason))
	}
	return fault.New(fault.Unavailable, "%w", err).Says(fault.ConnectionLost)
}

// faultWithAdvice converts a device's reason for ending a session to a fault. Any text after a
// semicolon in the reason becomes the hint.
func faultWithAdvice(kind fault.Kind, reason string) *fault.Error {
	message, advice, _ := strings.Cut(reason, "; ")
	return fault.New(kind, "%s", message).Try("%s", cmp.Or(advice, "ask an admin"))
}

// codeForReason returns the fault code for a reason that can end a session of any kind. It returns
// "" for other reasons, which each kind reports in its own way.
func codeForReason(reason string) fault.Code {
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
