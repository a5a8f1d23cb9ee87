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
	"warren/session/pam"
)

// Kind serves port forwards on a device, one for each session. The device connects to a fixed
// destination (like ssh -L), to the destination that each connection names (dynamic, like ssh -D),
// or listens (like ssh -R). A session can also be for an adopted host, a machine in this gateway's
// LAN, and may then only connect to that host.
//
// Each forwarded connection is carried by a side connection: an extra TCP connection of the
// session, which the technician's side opens with a label that says what it is for.
type Kind struct {
	network       Network
	meshAddressOf func(netip.Addr) netip.Addr // maps an adopted host's LAN address to its mesh address

	mu        sync.Mutex
	listeners map[listenerKey]*Listener
}

// New makes the kind for a device with that network.
func New(network Network) *Kind {
	return &Kind{network: network, listeners: map[listenerKey]*Listener{}}
}

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }

// Admit implements session.Admitter. If the request names an OS user, that account must not have
// expired, and no nologin file may keep it out.
func (*Kind) Admit(r session.Request) error {
	if _, err := parseRequest(r.Payload); err != nil {
		return err
	}
	if r.OSUser == "" || r.Host != nil { // only ssh names a user of this machine
		return nil
	}
	return account.CheckOpen(r)
}

// checkAccount applies PAM's account rules to the user that ssh has named. A forward runs as no
// user, so it also takes a name that has no login here.
func (k *Kind) checkAccount(ctx context.Context, r session.Request) error {
	if r.OSUser != "" && r.Host == nil {
		if _, err := account.Identify(r); err == nil {
			return pam.Check(ctx, r, k.network.HostFiles)
		}
	}
	return nil
}

// deviceForward is the device's state of one forward.
type deviceForward struct {
	Request
	kind           *Kind
	sessionRequest session.Request // with the rights that the policy grants
	audit          *auditor

	sendMu sync.Mutex
	stream session.Stream
}

// Serve implements session.Kind.
func (k *Kind) Serve(ctx context.Context, stream session.Stream, r session.Request) error {
	request, err := parseRequest(r.Payload)
	if err != nil {
		return err
	}
	if overTCP := r.Accept != nil; !overTCP {
		return &session.EndError{Reason: "forwards need a session over TCP"}
	}
	if err := k.checkAccount(ctx, r); err != nil {
		return err
	}

	f := &deviceForward{Request: request, kind: k, sessionRequest: r, stream: stream, audit: newAuditor(r.Note, request.UDP)}
	if r.Summary != nil {
		defer func() { r.Summary(f.audit.summaryText()) }()
	}

	work := session.Work{Run: f.serveOutgoing, Take: rejectMessages}
	if f.Listen && r.Host != nil {
		return f.sendRefusal(ctx, HostOnly)
	}
	if f.Listen {
		work.Run = f.serveListener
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
func (f *deviceForward) sendRefusal(ctx context.Context, reason error) error {
	f.audit.noteRefusal(f.Address, reason)
	return f.sendMessage(ctx, &warrenv1.ForwardReply{Failure: uint32(FailureOf(reason))})
}

// acceptSideConns passes side connections to handle until the session ends.
func (f *deviceForward) acceptSideConns(ctx context.Context, handle func(side session.Conn, label string)) error {
	var handlers errgroup.Group
	handlers.SetLimit(maxSideConnections)

	for {
		side, label, err := f.sessionRequest.Accept(ctx)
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
	if host := f.sessionRequest.Host; host != nil {
		if to, err = f.kind.resolveOnHost(host, to); err != nil {
			return to, err
		}
	}

	if !f.sessionRequest.Rights.Ports.Contains(f.UDP, to.Port) {
		return to, NotGranted
	}
	return to, f.kind.network.Check(f.UDP, to)
}

// serveOutgoing connects each side connection to its destination. It first sends one byte on the
// connection: 0, or the Failure.
func (f *deviceForward) serveOutgoing(ctx context.Context) error {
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

// dialLabel connects to the "HOST:PORT" in a side connection's label, if this forward allows it.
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
