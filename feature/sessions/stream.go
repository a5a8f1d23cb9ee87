package sessions

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/rawconn"
	"warren/session"
	"warren/session/broker"
	"warren/session/forward"
	"warren/session/framed"
	"warren/session/shell"
)

// OpenSession implements client.Opener for the local caller in ctx.
func (ss *Sessions) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	s, err := ss.openStream(ctx, r)
	if err != nil {
		return nil, err
	}
	s.startWatchers(r.Moved)
	return s, nil
}

// openStream opens a session. The caller must then call startWatchers.
func (ss *Sessions) openStream(ctx context.Context, r client.SessionRequest) (*stream, error) {
	to, err := ss.resolveDestination(ctx, r.Device, r.Verb)
	if err != nil {
		return nil, err
	}
	ctx, sess, err := ss.openOutgoing(ctx, to, r)
	if err != nil {
		return nil, err
	}
	// Remember the device if it will hold the terminal beyond this session, so that the terminal
	// can be listed and ended later.
	if r.Verb == shell.Verb && shell.Holds(r.Payload) {
		ss.terminalHosts.add(to.device.ID)
		sess.openedSession.heldOn.Store(&to.device.Name)
	}

	s := &stream{outgoing: sess, ctx: ctx, close: sync.OnceFunc(func() {
		// Drop makes the device treat the session as lost too, so that it keeps any state that can
		// be resumed.
		if errors.Is(context.Cause(ctx), session.ErrLost) {
			sess.Drop()
		}
		sess.close()
	})}
	if to.host == nil {
		s.deviceID = to.device.ID.String()
	}
	// A forward to an adopted host ends when another gateway should serve that host.
	if to.host != nil && r.Verb == forward.Verb {
		s.watchers = append(s.watchers, func() error { return ss.gateways.FollowHost(ctx, to.device, to.host.ID()) })
	}
	context.AfterFunc(ctx, s.close)
	return s, nil
}

// stream adapts an outgoing session to the interface client.Session.
type stream struct {
	outgoing *outgoing
	ctx      context.Context //nolint:containedctx // its cause is why the session has ended
	close    func()
	// deviceID is empty for an adopted host.
	deviceID string
	// watchers are extra tasks that run during the session. An error from one of them ends the
	// session.
	watchers []func() error
}

// startWatchers starts the session's background tasks. onPathChange may be nil.
func (s *stream) startWatchers(onPathChange func(*warrenv1.Path)) {
	s.outgoing.startTasks(s.ctx, func(path *warrenv1.Path) error {
		if onPathChange != nil {
			onPathChange(path)
		}
		return nil
	}, s.watchers...)
}

func (s *stream) ID() session.ID       { return s.outgoing.ID() }
func (s *stream) Path() *warrenv1.Path { return s.outgoing.initialPath }

func (s *stream) Recorded() bool { return s.outgoing.Recorded() }

func (s *stream) Technician(context.Context) string { return s.outgoing.technician }

func (s *stream) Send(ctx context.Context, message []byte) error {
	err := s.outgoing.Stream().Send(ctx, message)
	if err == nil || ctx.Err() != nil || errors.Is(err, session.ErrInvalid) {
		return err
	}
	return session.ErrLost
}

func (s *stream) Receive(ctx context.Context) ([]byte, error) {
	message, err := s.outgoing.Stream().Receive(ctx)
	if err == nil || ctx.Err() != nil {
		return message, err
	}
	return nil, s.endError(err)
}

// endError returns io.EOF if the session has ended cleanly, and otherwise a fault. err is the error
// of Receive, or nil.
func (s *stream) endError(err error) error {
	cause := context.Cause(s.ctx)
	if errors.Is(cause, io.EOF) || cause == nil && errors.Is(err, io.EOF) {
		return io.EOF
	}
	return sessionEndFault(s.ctx, err)
}

func (s *stream) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	return openSideConnection(ctx, s.outgoing.Conn, label)
}

func (s *stream) Close() error {
	s.outgoing.end(io.EOF)
	s.close()
	return nil
}

func openSideConnection(ctx context.Context, sessionConn *broker.Conn, label []byte) (session.Conn, error) {
	conn, err := sessionConn.Connect(ctx, label)
	return conn, client.SessionFault(err)
}

// rawRoute returns a route on which serve takes over a local program's connection from HTTP. The
// route refuses requests until the machine is a member.
func rawRoute[R any, P interface {
	*R
	proto.Message
}](l host.Local, path string, serve func(context.Context, P, rawconn.Take) error) host.Route {
	return host.Route{Path: "POST " + path, Raw: true, Handler: rawconn.Handler(func(ctx context.Context, request P, take rawconn.Take) error {
		return l.Guard(ctx, path, func() error {
			if err := l.Joined(); err != nil {
				return err
			}
			return serve(ctx, request, take)
		})
	})}
}

// relayStream opens a session for a CLI command, and copies between the command's connection and
// the session. When one side ends, the other ends in the same way: cleanly, or as lost.
func (ss *Sessions) relayStream(ctx context.Context, r *warrenv1.StreamRequest, take rawconn.Take) error {
	s, err := ss.openStream(ctx, client.SessionRequest{
		Device: r.GetDevice(), Verb: r.GetVerb(), User: r.GetUser(), Reason: r.GetReason(), Payload: r.GetPayload(), Detail: r.GetDetail(),
		Patient: r.GetPatient(), Transport: session.Transport(r.GetTransport()), Via: r.GetVia(),
	})
	if err != nil {
		return err
	}
	defer s.Close()

	id := s.ID()
	opened, err := proto.Marshal(&warrenv1.StreamOpened{Session: id[:], Path: s.Path(), DeviceId: s.deviceID, Recorded: s.Recorded()})
	if err != nil {
		return err
	}
	conn, err := take()
	if err != nil {
		return err
	}

	// The first message tells the command that the session is open. Changes of path follow as
	// notes.
	command := framed.New(conn, framed.Config{})
	_ = command.Send(ctx, opened) // if the command is gone, the select below notices
	s.startWatchers(func(path *warrenv1.Path) {
		if note, err := proto.Marshal(path); err == nil {
			_ = command.Note(s.ctx, note)
		}
	})

	// Copy in both directions until the session ends or the command is lost.
	var copies sync.WaitGroup
	copies.Go(func() {
		if err := framed.Relay(s.ctx, s.outgoing.Stream(), command); err != nil {
			s.outgoing.end(err)
		}
	})
	copies.Go(func() {
		if err := framed.Relay(s.ctx, command, s.outgoing.Stream()); err != nil {
			s.outgoing.end(s.endError(err))
		}
	})
	select {
	case <-s.ctx.Done():
	case <-command.Lost():
		s.outgoing.end(session.ErrLost)
	}
	copies.Wait()

	// Tell the command how the session has ended. No fault means a clean end.
	var encodedFault []byte
	if err := s.endError(nil); !errors.Is(err, io.EOF) {
		encodedFault = fault.Marshal(err)
	}
	command.End(ctx, encodedFault)
	return nil
}

// relaySideConnection opens a side connection of an open session, and joins it to a CLI command's
// connection.
func (ss *Sessions) relaySideConnection(ctx context.Context, r *warrenv1.AttachRequest, take rawconn.Take) error {
	if _, err := ss.caller.Who(ctx); err != nil {
		return err
	}

	var id session.ID
	copy(id[:], r.GetSession())
	entry := ss.opened.findByID(id)
	if entry == nil {
		return client.SessionFault(session.ErrLost)
	}

	toDevice, err := openSideConnection(ctx, entry.conn, r.GetLabel())
	if err != nil {
		return err
	}
	toCommand, err := take()
	if err != nil {
		return errors.Join(err, toDevice.Close())
	}
	_ = session.Join(toCommand, toDevice) // both ends notice a failure by themselves
	return nil
}
