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

// OpenSession implements client.Opener for the local caller of ctx.
func (ss *Sessions) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	s, err := ss.openStream(ctx, r)
	if err != nil {
		return nil, err
	}
	s.watch(r.Moved)
	return s, nil
}

func (ss *Sessions) openStream(ctx context.Context, r client.SessionRequest) (*stream, error) {
	to, err := ss.destination(ctx, r.Device, r.Verb)
	if err != nil {
		return nil, err
	}
	ctx, own, err := ss.begin(ctx, to, r)
	if err != nil {
		return nil, err
	}
	if r.Verb == shell.Verb && shell.Holds(r.Payload) {
		ss.terminalHosts.add(to.device.ID)
		own.opened.heldOn.Store(&to.device.Name)
	}
	s := &stream{own: own, life: ctx, close: sync.OnceFunc(func() {
		if errors.Is(context.Cause(ctx), session.ErrLost) {
			own.Drop()
		}
		own.close()
	})}
	if to.host == nil {
		s.deviceID = to.device.ID.String()
	}
	if to.host != nil && r.Verb == forward.Verb {
		s.watchers = append(s.watchers, func() error { return ss.gateways.FollowHost(ctx, to.device, to.host.ID()) })
	}
	context.AfterFunc(ctx, s.close)
	return s, nil
}

// stream is an outgoing session as a client.Session.
type stream struct {
	own   *outgoing
	life  context.Context //nolint:containedctx // its cause is why the session has ended
	close func()
	// deviceID is empty for an adopted host.
	deviceID string
	// watchers run beside it, and end it with an error.
	watchers []func() error
}

func (s *stream) watch(moved func(*warrenv1.Path)) {
	s.own.beside(s.life, func(path *warrenv1.Path) error {
		if moved != nil {
			moved(path)
		}
		return nil
	}, s.watchers...)
}

func (s *stream) ID() session.ID       { return s.own.ID() }
func (s *stream) Path() *warrenv1.Path { return s.own.path }

func (s *stream) Recorded() bool { return s.own.Recorded() }

func (s *stream) Technician(context.Context) string { return s.own.technician }

func (s *stream) Send(ctx context.Context, message []byte) error {
	err := s.own.Stream().Send(ctx, message)
	if err == nil || ctx.Err() != nil || errors.Is(err, session.ErrInvalid) {
		return err
	}
	return session.ErrLost
}

func (s *stream) Receive(ctx context.Context) ([]byte, error) {
	message, err := s.own.Stream().Receive(ctx)
	if err == nil || ctx.Err() != nil {
		return message, err
	}
	return nil, s.why(err)
}

// why is io.EOF for an end in order, else a fault.
func (s *stream) why(err error) error {
	cause := context.Cause(s.life)
	if errors.Is(cause, io.EOF) || cause == nil && errors.Is(err, io.EOF) {
		return io.EOF
	}
	return endedBy(s.life, err)
}

func (s *stream) Connect(ctx context.Context, label []byte) (session.Conn, error) {
	return sideConnection(ctx, s.own.Conn, label)
}

func (s *stream) Close() error {
	s.own.end(io.EOF)
	s.close()
	return nil
}

func sideConnection(ctx context.Context, of *broker.Conn, label []byte) (session.Conn, error) {
	conn, err := of.Connect(ctx, label)
	return conn, client.SessionFault(err)
}

// rawRoute serves a plain connection to a local program, once the machine is a member.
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

// passStream opens a session for a verb and copies between the two. Each ends as
// the other has: in order, or lost.
func (ss *Sessions) passStream(ctx context.Context, r *warrenv1.StreamRequest, take rawconn.Take) error {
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
	verb := framed.New(conn, framed.Config{})
	_ = verb.Send(ctx, opened) // a verb that has gone is noticed below
	s.watch(func(path *warrenv1.Path) {
		if note, err := proto.Marshal(path); err == nil {
			_ = verb.Note(s.life, note)
		}
	})
	var copies sync.WaitGroup
	copies.Go(func() {
		if err := framed.Relay(s.life, s.own.Stream(), verb); err != nil {
			s.own.end(err)
		}
	})
	copies.Go(func() {
		if err := framed.Relay(s.life, verb, s.own.Stream()); err != nil {
			s.own.end(s.why(err))
		}
	})
	select {
	case <-s.life.Done():
	case <-verb.Lost():
		s.own.end(session.ErrLost)
	}
	copies.Wait()
	var words []byte
	if err := s.why(nil); !errors.Is(err, io.EOF) {
		words = fault.Marshal(err)
	}
	verb.End(ctx, words)
	return nil
}

// passConnection gives a verb a side connection of a session that is open.
func (ss *Sessions) passConnection(ctx context.Context, r *warrenv1.AttachRequest, take rawconn.Take) error {
	if _, err := ss.caller.Who(ctx); err != nil {
		return err
	}
	var id session.ID
	copy(id[:], r.GetSession())
	own := ss.opened.find(id)
	if own == nil {
		return client.SessionFault(session.ErrLost)
	}
	far, err := sideConnection(ctx, own.conn, r.GetLabel())
	if err != nil {
		return err
	}
	near, err := take()
	if err != nil {
		return errors.Join(err, far.Close())
	}
	_ = session.Join(near, far) // both ends see for themselves how it went
	return nil
}
