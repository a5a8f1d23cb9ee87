package forward

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/account"
)

// Kind serves forwards on a device.
type Kind struct {
	network Network
	virtual func(netip.Addr) netip.Addr // for hosts only

	mu        sync.Mutex
	listeners map[listenerKey]*Listener
}

// New makes the kind for a device with that network.
func New(network Network) *Kind {
	return &Kind{network: network, listeners: map[listenerKey]*Listener{}}
}

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }

// Admit implements session.Admitter.
func (*Kind) Admit(r session.Request) error {
	if _, err := parseRequest(r.Payload); err != nil {
		return err
	}
	if r.OSUser == "" || r.Host != nil { // only ssh names a user of this machine
		return nil
	}
	return account.CheckOpen(r)
}

// served is one forward on the device.
type served struct {
	Request
	kind    *Kind
	granted session.Request
	audit   *audit

	sending sync.Mutex
	stream  session.Stream
}

// Serve implements session.Kind.
func (k *Kind) Serve(ctx context.Context, stream session.Stream, r session.Request) error {
	request, err := parseRequest(r.Payload)
	if err != nil {
		return err
	}
	if r.Accept == nil {
		return &session.EndError{Reason: "forwards need a session over TCP"}
	}
	s := &served{Request: request, kind: k, granted: r, stream: stream, audit: newAudit(r.Note, request.UDP)}
	if r.Summary != nil {
		defer func() { r.Summary(s.audit.summary()) }()
	}
	work := session.Work{Run: s.dialAll, Take: takeNothing}
	if s.Listen && r.Host != nil {
		return s.refuse(ctx, HostOnly)
	}
	if s.Listen {
		work.Run = s.listen
	}
	return work.Serve(ctx, stream)
}

func takeNothing(context.Context, []byte) error {
	return fmt.Errorf("%w: a forward takes no messages", session.ErrInvalid)
}

func (s *served) send(ctx context.Context, m proto.Message) error {
	s.sending.Lock()
	defer s.sending.Unlock()
	return send(ctx, s.stream, m)
}

func send(ctx context.Context, stream session.Stream, m proto.Message) error {
	// A stream has no empty messages, so a version goes first.
	message, err := proto.MarshalOptions{}.MarshalAppend([]byte{version}, m)
	if err != nil {
		return err
	}
	return stream.Send(ctx, message)
}

// refuse answers a request that cannot be served.
func (s *served) refuse(ctx context.Context, why error) error {
	s.audit.refused(s.Address, why)
	return s.send(ctx, &warrenv1.ForwardReply{Failure: uint32(FailureOf(why))})
}

// accept serves side connections until the session ends.
func (s *served) accept(ctx context.Context, handle func(side session.Conn, label string)) error {
	var handlers errgroup.Group
	handlers.SetLimit(maxSideConnections)
	for {
		side, label, err := s.granted.Accept(ctx)
		if err != nil {
			<-ctx.Done() // the stream tells why the session has ended
			return handlers.Wait()
		}
		if !handlers.TryGo(func() error {
			handle(side, string(label))
			return nil
		}) {
			_, _ = side.Write([]byte{byte(TooMany)})
			_ = side.Close()
		}
	}
}

// permits checks a destination as far as that takes no lookup, and gives what to dial.
func (s *served) permits(to Address) (_ Address, err error) {
	if host := s.granted.Host; host != nil {
		if to, err = s.kind.onHost(host, to); err != nil {
			return to, err
		}
	}
	if !s.granted.Rights.Ports.Contains(s.UDP, to.Port) {
		return to, NotGranted
	}
	return to, s.kind.network.Check(s.UDP, to)
}

// dialAll connects each side connection to its destination.
func (s *served) dialAll(ctx context.Context) error {
	if !s.dynamic() {
		to, err := s.permits(s.Address)
		if err != nil {
			return s.refuse(ctx, err)
		}
		s.audit.destination(to)
	}
	if err := s.send(ctx, &warrenv1.ForwardReply{}); err != nil {
		return err
	}
	return s.accept(ctx, func(side session.Conn, label string) {
		defer side.Close()
		defer context.AfterFunc(ctx, func() { session.Reset(side) })()
		target, err := s.dial(ctx, label)
		s.audit.count(err)
		_, _ = side.Write([]byte{byte(FailureOf(err))}) // Join notices a broken connection
		if err == nil {
			_ = session.Join(target, side)
		}
	})
}

func (s *served) dial(ctx context.Context, label string) (io.ReadWriteCloser, error) {
	to, ok := ParseTarget(label)
	if !ok || !s.dynamic() && to != s.Address {
		return nil, NotGranted
	}
	to, err := s.permits(to)
	if err != nil {
		s.audit.refused(to, err)
		return nil, err
	}
	s.audit.destination(to)
	return s.kind.network.Dial(ctx, s.UDP, to)
}
