package shell

import (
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
	c, err := ts.open(ctx, r, asked, a)
	if err != nil {
		if asked.resume == nil {
			ts.log.Warn("terminal cannot be resumed", "session", r.ID.String(), "err", err)
		}
		return err
	}
	defer c.Close()
	if asked.resume != nil && r.Note != nil {
		r.Note(fmt.Sprintf("attached to terminal %.8s", asked.resume.GetTerminal()))
	}
	err = session.Work{
		Take: func(_ context.Context, message []byte) error {
			c.Send(message)
			return nil
		},
		Run: func(ctx context.Context) error { return relay(ctx, c, s) },
	}.Serve(ctx, s)
	// A session that is lost, or whose node stops, only detaches.
	var end *session.EndError
	if errors.As(context.Cause(ctx), &end) && (end.Reason == session.ReasonEnded || end.Reason == session.ReasonRevoked) {
		c.Send(frame{kind: frameHangUp}.encode())
	}
	return err
}

// relay passes the holder's frames on until it has no more.
func relay(ctx context.Context, c *holder.Conn, s session.Stream) error {
	defer context.AfterFunc(ctx, c.Interrupt)()
	for {
		message, err := c.Receive()
		if err != nil {
			return nil // the technician has been told why, or will ask again
		}
		if s.Send(ctx, message) != nil {
			<-ctx.Done() // the technician's last frames, a hang-up perhaps, are still to be read
			return nil
		}
	}
}

func (ts *Terminals) open(ctx context.Context, r session.Request, asked request, a account.Account) (*holder.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTime)
	defer cancel()
	dial := ts.dialer.DialOrStart
	if asked.resume != nil {
		dial = ts.dialer.Dial
	}
	c, err := dial(ctx)
	if err != nil {
		if asked.resume == nil || errors.Is(err, holder.ErrNotRunning) {
			err = fmt.Errorf("%w: %w", errNotHeld, err)
		}
		return nil, err
	}
	_, err = call(ctx, c, &holderv1.Request{Request: &holderv1.Request_Open{Open: &holderv1.Open{
		Payload: r.Payload, Session: r.ID.String(),
		Owner:   &holderv1.Owner{Key: r.TechnicianKey, Node: r.TechnicianNode[:], Name: r.Technician},
		Account: &holderv1.Account{Name: a.Name, Uid: a.UID, Gid: a.GID, Groups: a.Groups, Home: a.Home, Shell: a.Shell, Change: a.Change},
	}}})
	if err != nil {
		if asked.resume == nil {
			c.Send(frame{kind: frameHangUp}.encode()) // in case it starts after all
		}
		_ = c.Close()
		return nil, err
	}
	return c, nil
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
	reply := &holderv1.Reply{}
	if message, err = c.Receive(); err == nil {
		err = proto.Unmarshal(message, reply)
	}
	if err != nil {
		return nil, fmt.Errorf("ask the holder of terminals: %w", err)
	}
	if reply.GetRefused() != "" {
		return nil, fmt.Errorf("%w: %s", errNotHeld, reply.GetRefused())
	}
	return reply, nil
}
