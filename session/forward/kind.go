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

// Kind serves port forwards on a device. Each forwarded connection is carried by a side connection,
// which is an extra TCP connection of the session.
type Kind struct {
	network Network
	virtual func(netip.Addr) netip.Addr // maps an adopted host's LAN address to its mesh address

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

// deviceForward is the device's state of one forward.
type deviceForward struct {
	Request
	kind    *Kind
	granted session.Request
	audit   *auditor

	sendMu sync.Mutex
	stream session.Stream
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

	s := &deviceForward{Request: request, kind: k, granted: r, stream: stream, audit: newAuditor(r.Note, request.UDP)}
	if r.Summary != nil {
		defer func() { r.Summary(s.audit.summaryText()) }()
	}

	work := session.Work{Run: s.dialAll, Take: rejectMessages}
	if s.Listen && r.Host != nil {
		return s.sendRefusal(ctx, HostOnly)
	}
	if s.Listen {
		work.Run = s.serveListener
	}
	return work.Serve(ctx, stream)
}

func rejectMessages(context.Context, []byte) error {
	return fmt.Errorf("%w: a forward takes no messages", session.ErrInvalid)
}

func (f *deviceForward) sendMessage(ctx context.Context, m proto.Message) error {
	f.sendMu.Lock()
	defer f.sendMu.Unlock()
	return sendVersioned(ctx, f.stream, m)
}

func sendVersioned(ctx context.Context, stream session.Stream, m proto.Message) error {
	// A stream has no empty messages, so a version goes first.
	message, err := proto.MarshalOptions{}.MarshalAppend([]byte{version}, m)
	if err != nil {
		return err
	}
	return stream.Send(ctx, message)
}

// sendRefusal answers a request that cannot be served.
func (f *deviceForward) sendRefusal(ctx context.Context, why error) error {
	f.audit.noteRefusal(f.Address, why)
	return f.sendMessage(ctx, &warrenv1.ForwardReply{Failure: uint32(FailureOf(why))})
}

// acceptSideConns passes side connections to handle until the session ends.
func (f *deviceForward) acceptSideConns(ctx context.Context, handle func(side session.Conn, label string)) error {
	var handlers errgroup.Group
	handlers.SetLimit(maxSideConnections)

	for {
		side, label, err := f.granted.Accept(ctx)
		if err != nil {
			<-ctx.Done() // the stream reports why the session has ended
			return handlers.Wait()
		}

		started := handlers.TryGo(func() error {
			handle(side, string(label))
			return nil
		})
		if !started {
			_, _ = side.Write([]byte{byte(TooMany)})
			_ = side.Close()
		}
	}
}

// checkDestination checks a destination as far as possible without a DNS lookup, and returns the
// address to dial.
func (f *deviceForward) checkDestination(to Address) (_ Address, err error) {
	if host := f.granted.Host; host != nil {
		if to, err = f.kind.resolveOnHost(host, to); err != nil {
			return to, err
		}
	}

	if !f.granted.Rights.Ports.Contains(f.UDP, to.Port) {
		return to, NotGranted
	}
	return to, f.kind.network.Check(f.UDP, to)
}

// dialAll connects each side connection to its destination.
func (f *deviceForward) dialAll(ctx context.Context) error {
	if !f.isDynamic() {
		to, err := f.checkDestination(f.Address)
		if err != nil {
			return f.sendRefusal(ctx, err)
		}
		f.audit.noteDestination(to)
	}

	if err := f.sendMessage(ctx, &warrenv1.ForwardReply{}); err != nil {
		return err
	}

	return f.acceptSideConns(ctx, func(side session.Conn, label string) {
		defer side.Close()
		defer context.AfterFunc(ctx, func() { session.Reset(side) })()

		target, err := f.dialLabel(ctx, label)
		f.audit.countConnection(err)
		_, _ = side.Write([]byte{byte(FailureOf(err))}) // Join notices a broken connection
		if err == nil {
			_ = session.Join(target, side)
		}
	})
}

func (f *deviceForward) dialLabel(ctx context.Context, label string) (io.ReadWriteCloser, error) {
	to, ok := ParseTarget(label)
	isRequested := f.isDynamic() || to == f.Address
	if !ok || !isRequested {
		return nil, NotGranted
	}

	to, err := f.checkDestination(to)
	if err != nil {
		f.audit.noteRefusal(to, err)
		return nil, err
	}

	f.audit.noteDestination(to)
	return f.kind.network.Dial(ctx, f.UDP, to)
}
