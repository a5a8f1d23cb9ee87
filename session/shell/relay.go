package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	holderv1 "warren/api/warren/holder/v1"
	"warren/session"
	"warren/session/account"
	"warren/session/holder"
)

// errNotHeld means that the holder has neither started nor attached anything.
var errNotHeld = errors.New("not held")

// serve carries a session to a terminal in the holder.
func (ts *Terminals) serve(ctx context.Context, s session.Stream, r session.Request, asked request, a account.Account) error {
	if ts == nil {
		return errNotHeld
	}
	defer wake(ts.check) // the plan may have changed before the terminal was listed
	c, before, err := ts.open(ctx, r, asked, a)
	switch {
	case asked.watch && TooNew(err):
		return &session.EndError{Reason: reasonOlderHolder}
	case err != nil && asked.resume == nil:
		ts.log.Warn("terminal cannot be resumed", "session", r.ID.String(), "err", err)
		return err
	case err != nil:
		return err
	}
	defer c.Close()
	attached := func() {
		if asked.resume != nil && r.Note != nil {
			r.Note(attachmentNote(r, asked, before))
		}
		if asked.watch && r.Detail != nil {
			r.Detail(Watching)
		}
	}
	err = session.Work{
		Take: func(_ context.Context, message []byte) error {
			c.Send(message)
			return nil
		},
		Run: func(ctx context.Context) error { return relay(ctx, c, s, attached) },
	}.Serve(ctx, s)
	// A session that is lost, or whose node stops, only detaches.
	var end *session.EndError
	if errors.As(context.Cause(ctx), &end) && (end.Reason == session.ReasonEnded || end.Reason == session.ReasonRevoked) {
		c.Send(frame{kind: frameHangUp}.encode())
	}
	return err
}

// attachmentNote is what the audit log says of a session that has attached to an existing terminal.
// before is nil if the holder is an older one.
func attachmentNote(r session.Request, asked request, before *holderv1.Terminal) string {
	id := asked.resume.GetTerminal()
	owner := before.GetOwner()
	switch {
	case asked.watch:
		return fmt.Sprintf("watches terminal %.8s of %s", id, owner.GetName())
	case before != nil && !bytes.Equal(owner.GetKey(), r.TechnicianKey):
		return fmt.Sprintf("took terminal %.8s over from %s", id, owner.GetName())
	}
	return fmt.Sprintf("attached to terminal %.8s", id)
}

// relay passes the holder's frames on until it has no more. It calls attached unless the holder
// turns the session away.
func relay(ctx context.Context, c *holder.Conn, s session.Stream, attached func()) error {
	defer context.AfterFunc(ctx, c.Interrupt)()
	for {
		message, err := c.Receive()
		if err != nil {
			return nil // the technician has been told why, or will ask again
		}
		f, _ := decode(message) // a newer holder's frames are passed on too
		if f.kind == frameDismissed {
			return &session.EndError{Reason: string(f.data)}
		}
		if f.kind == frameAttached {
			attached()
		}
		if s.Send(ctx, message) != nil {
			<-ctx.Done() // the technician's last frames, a hang-up perhaps, are still to be read
			return nil
		}
	}
}

// open asks the holder for a terminal, and gives it as it was before, if the holder says that.
func (ts *Terminals) open(ctx context.Context, r session.Request, asked request, a account.Account) (*holder.Conn, *holderv1.Terminal, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTime+2*pamTime)
	defer cancel()
	dialing, stopDialing := context.WithTimeout(ctx, holderTime)
	defer stopDialing()
	dial := ts.dialer.DialOrStart
	if asked.resume != nil {
		dial = ts.dialer.Dial
	}
	c, err := dial(dialing)
	if err != nil {
		if asked.resume == nil || errors.Is(err, holder.ErrNotRunning) {
			err = fmt.Errorf("%w: %w", errNotHeld, err)
		}
		return nil, nil, err
	}
	answer, err := call(ctx, c, &holderv1.Request{Request: &holderv1.Request_Open{Open: &holderv1.Open{
		Payload: r.Payload, Session: r.ID.String(),
		Owner:   &holderv1.Owner{Key: r.TechnicianKey, Node: r.TechnicianNode[:], Name: r.Technician},
		Account: &holderv1.Account{Name: a.Name, Uid: a.UID, Gid: a.GID, Groups: a.Groups, Home: a.Home, Shell: a.Shell, Change: a.Change},
	}}})
	if err != nil {
		if asked.resume == nil {
			c.Send(frame{kind: frameHangUp}.encode()) // in case it starts after all
		}
		_ = c.Close()
		return nil, nil, err
	}
	return c, onlyTerminal(answer), nil
}

// onlyTerminal is the terminal that a reply is about, or nil.
func onlyTerminal(r *holderv1.Reply) *holderv1.Terminal {
	if len(r.GetTerminals()) != 1 {
		return nil
	}
	return r.GetTerminals()[0]
}

// ask makes one request. Without a holder the reply is empty.
func (ts *Terminals) ask(ctx context.Context, r *holderv1.Request) (*holderv1.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTime)
	defer cancel()
	c, err := ts.dialer.Dial(ctx)
	if errors.Is(err, holder.ErrNotRunning) {
		return &holderv1.Reply{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reach the holder of terminals: %w", err)
	}
	defer c.Close()
	return call(ctx, c, r)
}

func call(ctx context.Context, c *holder.Conn, r *holderv1.Request) (*holderv1.Reply, error) {
	defer context.AfterFunc(ctx, c.Interrupt)()
	message, err := proto.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotHeld, err)
	}
	c.Send(message)
	answer := &holderv1.Reply{}
	if message, err = c.Receive(); err == nil {
		err = proto.Unmarshal(message, answer)
	}
	if err != nil {
		return nil, fmt.Errorf("ask the holder of terminals: %w", err)
	}
	if answer.GetRefused() != "" {
		return nil, fmt.Errorf("%w: %s", errNotHeld, answer.GetRefused())
	}
	return answer, nil
}
