package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pkg/sftp"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/files"
	"warren/session/files/filecopy"
)

// patience is how long an interrupted copy tries without progress: enough for a
// device to reboot.
const patience = 10 * time.Minute

// startPatience is how long a new copy tries a device that seems online but does
// not connect, as happens for some seconds after the network has changed.
const startPatience = 15 * time.Second

// endpoint is a user on a device, or this machine if device is empty.
type endpoint struct{ device, user string }

// leg is a copy from one machine to another.
type leg struct {
	from, to     endpoint
	fromID, toID session.ID
	reason       string
	copy         filecopy.Copy

	// openers lead to the device that each end's first session reached.
	openers map[session.ID]client.Opener

	attempts int             // that got as far as copying
	outcome  filecopy.Result // of the last of them
}

func (l *leg) run(ctx context.Context, opener client.Opener, o Observer) (filecopy.Result, error) {
	l.fromID, l.toID = session.NewID(), session.NewID()
	l.openers = map[session.ID]client.Opener{l.fromID: opener, l.toID: opener}
	l.copy.OpenTarget = l.openTargetFiles
	err := l.attempt(ctx)
	if l.attempts == 0 && err != nil && fault.Of(err).Said.Code == fault.NoConnection {
		_ = client.Reconnect(ctx, startPatience, func(ctx context.Context) error { // its error is err
			err = l.attempt(ctx)
			if l.attempts > 0 {
				return nil
			}
			return err
		})
	}
	var furthest int64
	for l.attempts > 0 && client.Interrupted(err) && ctx.Err() == nil {
		o.Interrupted(cmp.Or(l.to.device, l.from.device), err)
		furthest = max(furthest, l.reached())
		gaveUp := client.Reconnect(ctx, patience, func(ctx context.Context) error {
			err = l.attempt(ctx)
			if l.reached() > furthest {
				return nil // patience starts over
			}
			return err
		})
		if client.Interrupted(gaveUp) {
			return l.outcome, fault.Of(gaveUp).Try("the same command again later: it resumes")
		}
	}
	return l.outcome, err
}

// openTargetFiles opens an SFTP session on the receiving device.
func (l *leg) openTargetFiles(ctx context.Context) (*sftp.Client, error) {
	s, err := l.openers[l.toID].OpenSession(ctx, client.SessionRequest{
		Device: l.to.device, User: l.to.user, Verb: files.Verb, Reason: l.reason,
		Payload: files.SFTPRequest(), Detail: fmt.Sprintf("cp reads the modes at %.60s", l.copy.Target),
	})
	if err != nil {
		return nil, err
	}

	conn := session.Bytes(ctx, s)
	remote, err := sftp.NewClientPipe(conn, conn)
	if err != nil {
		s.Close()
	}
	return remote, err
}

func (l *leg) reached() int64 { return l.outcome.Bytes + l.outcome.Files }

func (l *leg) attempt(ctx context.Context) error {
	open := func(e endpoint, id session.ID, direction, path string) (*connection, error) {
		if e.device == "" {
			return nil, nil
		}
		c, err := connect(ctx, l.openers[id], client.SessionRequest{
			Device: e.device, User: e.user, Verb: files.Verb, Reason: l.reason,
			Payload: files.CopyRequest(id), Detail: fmt.Sprintf("cp %s %.60s", direction, path),
		})
		if err == nil && l.attempts == 0 {
			l.openers[id] = client.SameDevice(l.openers[id], c.session)
		}
		return c, err
	}
	from, err := open(l.from, l.fromID, "from", l.copy.Sources[0])
	if err != nil {
		return err
	}
	defer from.close()
	to, err := open(l.to, l.toID, "to", l.copy.Target)
	if err != nil {
		return err
	}
	defer to.close()
	l.attempts++
	l.outcome, err = l.copy.Run(ctx, from.stream(), to.stream())
	_, isRefused := errors.AsType[*fault.Error](err) // by openTargetFiles
	if err == nil || isRefused || errors.Is(err, filecopy.ErrProtocol) {
		return err
	}
	return whyBroken(client.Lost(cmp.Or(l.from.device, l.to.device)), from, to)
}
