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

// resumeTimeout is how long an interrupted copy keeps trying without progress. It is long enough
// for a device to reboot.
const resumeTimeout = 10 * time.Minute

// startTimeout is how long a new copy keeps trying a device that seems online but cannot be
// connected to. That happens for some seconds after the network has changed.
const startTimeout = 15 * time.Second

// endpoint is a user on a device, or this machine if device is empty.
type endpoint struct{ device, user string }

// leg is the part of a Transfer that copies from one source endpoint to one target.
type leg struct {
	from, to endpoint
	// fromID and toID stay the same across attempts, so that a device can end the session of an
	// earlier attempt.
	fromID, toID session.ID
	reason       string
	copy         filecopy.Copy

	// openers is keyed by fromID and toID. Each opener is pinned to the device that the end's first
	// session reached.
	openers map[session.ID]client.Opener

	attempts int             // the number of attempts that got as far as copying
	outcome  filecopy.Result // the result of the last such attempt
}

// run copies the leg's files, and resumes after interruptions.
func (l *leg) run(ctx context.Context, opener client.Opener, observer Observer) (filecopy.Result, error) {
	l.fromID, l.toID = session.NewID(), session.NewID()
	l.openers = map[session.ID]client.Opener{l.fromID: opener, l.toID: opener}
	l.copy.OpenTarget = l.openTargetFiles

	err := l.attemptCopy(ctx)
	// If the copy could not even start for lack of a connection, keep trying for startTimeout.
	if l.attempts == 0 && err != nil && fault.Of(err).Said.Code == fault.NoConnection {
		_ = client.Reconnect(ctx, startTimeout, func(ctx context.Context) error { // err holds the result
			err = l.attemptCopy(ctx)
			if l.attempts > 0 {
				return nil
			}
			return err
		})
	}

	// Resume for as long as the copy makes progress.
	var bestProgress int64
	for l.attempts > 0 && client.Interrupted(err) && ctx.Err() == nil {
		observer.Interrupted(cmp.Or(l.to.device, l.from.device), err)
		bestProgress = max(bestProgress, l.progressScore())
		reconnectErr := client.Reconnect(ctx, resumeTimeout, func(ctx context.Context) error {
			err = l.attemptCopy(ctx)
			if l.progressScore() > bestProgress {
				return nil // progress restarts resumeTimeout
			}
			return err
		})
		if client.Interrupted(reconnectErr) {
			return l.outcome, fault.Of(reconnectErr).Try("the same command again later: it resumes")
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

// progressScore returns a number that grows with every byte and every file that is copied.
func (l *leg) progressScore() int64 { return l.outcome.Bytes + l.outcome.Files }

// attemptCopy opens a session for each remote end, and runs the copy once.
func (l *leg) attemptCopy(ctx context.Context) error {
	open := func(e endpoint, id session.ID, direction, path string) (*connection, error) {
		if e.device == "" {
			return nil, nil
		}
		c, err := openConnection(ctx, l.openers[id], client.SessionRequest{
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
	l.outcome, err = l.copy.Run(ctx, from.dataStream(), to.dataStream())
	_, isRefused := errors.AsType[*fault.Error](err) // a fault comes from openTargetFiles
	if err == nil || isRefused || errors.Is(err, filecopy.ErrProtocol) {
		return err
	}
	// Any other error means that a data connection has broken. The session's end reason says why.
	return firstEndReason(client.Lost(cmp.Or(l.from.device, l.to.device)), from, to)
}
