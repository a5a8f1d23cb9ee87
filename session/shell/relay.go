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

// errNotHeld means that the holder has neither started a terminal nor attached to one.
var errNotHeld = errors.New("not held")

// serveSession relays a session to a terminal in the holder, the process that keeps terminals alive
// while the node restarts. req starts a new terminal if req.resume is nil, and otherwise resumes or
// watches an existing one. After errNotHeld the caller may run a new terminal itself. link is
// nil over TCP.
func (ts *Terminals) serveSession(ctx context.Context, s session.Stream, link session.Paced, r session.Request, req request, a account.Account) error {
	if ts == nil {
		return errNotHeld
	}

	// Have all terminals checked against the policy afterwards: access may have changed before the
	// holder listed this one.
	defer trySignal(ts.recheck)
	c, reply, err := ts.openInHolder(ctx, r, req, a)
	switch {
	case req.watch && tooNew(err): // the holder's version does not know watching
		return &session.EndError{Reason: reasonOlderHolder}
	case err != nil && req.resume == nil: // a new terminal, which will not be resumable
		ts.log.Warn("terminal cannot be resumed", "session", r.ID.String(), "err", err)
		return err
	case err != nil:
		return err
	}
	defer c.Close()

	if link != nil && reply.GetTakesCredit() {
		s = &throttle{Stream: s, link: link, grant: func(granted credit) {
			c.Send(frame{kind: frameCredit, credit: granted}.encode())
		}}
	}

	// Once the holder has accepted, update the audit log and the list of sessions.
	onAttached := func() {
		if req.resume != nil && r.Note != nil {
			r.Note(attachmentNote(r, req, onlyTerminal(reply)))
		}
		if req.watch && r.Detail != nil {
			r.Detail(Watching)
		}
	}

	// Relay in both directions: Take gets the technician's messages, and Run sends the holder's.
	err = session.Work{
		Take: func(_ context.Context, message []byte) error {
			if f, _ := decodeFrame(message); f.kind == frameCredit {
				return fmt.Errorf("type %d from the technician: %w", f.kind, errFrame)
			}
			c.Send(message)
			return nil
		},
		Run: func(ctx context.Context) error { return relayFrames(ctx, c, s, onAttached) },
	}.Serve(ctx, s)

	// Hang up if the session was ended or revoked. A lost session or a stopping node only detaches.
	var end *session.EndError
	if errors.As(context.Cause(ctx), &end) && (end.Reason == session.ReasonEnded || end.Reason == session.ReasonRevoked) {
		c.Send(frame{kind: frameHangUp}.encode())
	}
	return err
}

// attachmentNote returns the audit log's text for a session that has attached to an existing
// terminal. before is the terminal's earlier state, or nil if the holder runs an older version.
func attachmentNote(r session.Request, req request, before *holderv1.Terminal) string {
	id := req.resume.GetTerminal()
	owner := before.GetOwner()
	switch {
	case req.watch:
		return fmt.Sprintf("watches terminal %.8s of %s", id, owner.GetName())
	case before != nil && !bytes.Equal(owner.GetKey(), r.TechnicianKey):
		return fmt.Sprintf("took terminal %.8s over from %s", id, owner.GetName())
	}
	return fmt.Sprintf("attached to terminal %.8s", id)
}

// relayFrames forwards the holder's frames to the technician until they end. It calls onAttached
// unless the holder refuses the session.
func relayFrames(ctx context.Context, c *holder.Conn, s session.Stream, onAttached func()) error {
	defer context.AfterFunc(ctx, c.Interrupt)()
	for {
		message, err := c.Receive()
		if err != nil {
			return nil // the technician has been told why, or will ask again
		}

		f, _ := decodeFrame(message)  // a newer holder's frames are passed on too
		if f.kind == frameDismissed { // the holder ends the session, and gives the reason
			return &session.EndError{Reason: string(f.data)}
		}
		if f.kind == frameAttached {
			onAttached()
		}
		if s.Send(ctx, message) != nil {
			<-ctx.Done() // the technician's last frames, a hang-up perhaps, are still to be read
			return nil
		}
	}
}

// openInHolder asks the holder to start or resume a terminal. The reply has the terminal's
// earlier state, if the holder reports it.
func (ts *Terminals) openInHolder(ctx context.Context, r session.Request, req request, a account.Account) (*holder.Conn, *holderv1.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTimeout+2*pamTimeout)
	defer cancel()
	dialing, stopDialing := context.WithTimeout(ctx, holderTimeout)
	defer stopDialing()

	// Only a new terminal starts the holder. If a running holder cannot be reached, its terminals
	// may still exist, so a resume must not fail with errNotHeld.
	dial := ts.dialer.DialOrStart
	if req.resume != nil {
		dial = ts.dialer.Dial
	}
	c, err := dial(dialing)
	if err != nil {
		if req.resume == nil || errors.Is(err, holder.ErrNotRunning) {
			err = fmt.Errorf("%w: %w", errNotHeld, err)
		}
		return nil, nil, err
	}

	response, err := roundTrip(ctx, c, &holderv1.Request{Request: &holderv1.Request_Open{Open: &holderv1.Open{
		Payload: r.Payload, Session: r.ID.String(), From: r.From.AsSlice(),
		Owner:   &holderv1.Owner{Key: r.TechnicianKey, Node: r.TechnicianNode[:], Name: r.Technician},
		Account: &holderv1.Account{Name: a.Name, Uid: a.UID, Gid: a.GID, Groups: a.Groups, Home: a.Home, Shell: a.Shell, Change: a.Change},
	}}})
	if err != nil {
		if req.resume == nil {
			c.Send(frame{kind: frameHangUp}.encode()) // in case it starts after all
		}
		_ = c.Close()
		return nil, nil, err
	}
	return c, response, nil
}

// onlyTerminal returns the single terminal in a reply, or nil.
func onlyTerminal(r *holderv1.Reply) *holderv1.Terminal {
	if len(r.GetTerminals()) != 1 {
		return nil
	}
	return r.GetTerminals()[0]
}

// callHolder sends one request on a new connection. If no holder runs, the reply is empty.
func (ts *Terminals) callHolder(ctx context.Context, r *holderv1.Request) (*holderv1.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	c, err := ts.dialer.Dial(ctx)
	if errors.Is(err, holder.ErrNotRunning) {
		return &holderv1.Reply{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reach the holder of terminals: %w", err)
	}
	defer c.Close()

	return roundTrip(ctx, c, r)
}

func roundTrip(ctx context.Context, c *holder.Conn, r *holderv1.Request) (*holderv1.Reply, error) {
	defer context.AfterFunc(ctx, c.Interrupt)()
	message, err := proto.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotHeld, err)
	}
	c.Send(message)

	response := &holderv1.Reply{}
	if message, err = c.Receive(); err == nil {
		err = proto.Unmarshal(message, response)
	}
	if err != nil {
		return nil, fmt.Errorf("ask the holder of terminals: %w", err)
	}

	if response.GetRefused() != "" {
		return nil, fmt.Errorf("%w: %s", errNotHeld, response.GetRefused())
	}
	return response, nil
}
