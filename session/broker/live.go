package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"warren/internal/safetext"
	"warren/mesh/identity"
	"warren/session"
)

// liveSession is the device's state of one session, from accepting the technician's request to
// the session's end.
//
//	accepted --> connecting --> connected --> ended
//	                |               |
//	                +--- ended early: by end, a policy change, shutdown or a lost peer
type liveSession struct {
	offer   offer        // the technician's signed request
	kind    session.Kind // does the session's work, such as running a shell
	request session.Request
	carrier carrier         // the transport: WebRTC or TCP
	from    identity.NodeID // the technician's node

	info    session.Info // Connected and Detail are guarded by Broker.mu
	summary string       // set by the kind, for the audit event that ends the session
	// recorder is nil if the session is not recorded. recordingNote is the audit log's text about
	// the recording.
	recorder      session.Recorder
	recordingNote string

	endOnce sync.Once
	reason  string        // written before quit closes
	quit    chan struct{} // closed when the device ends the session
}

// end asks the session to end. Only the first reason is kept.
func (l *liveSession) end(reason string) {
	l.endOnce.Do(func() {
		l.reason = reason
		close(l.quit)
	})
}

// serveSession runs a session from connecting to its end.
func (b *Broker) serveSession(ctx context.Context, live *liveSession) {
	defer b.removeSession(live)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// Turn a call of end into the cancellation of ctx.
	watcherDone := make(chan struct{})
	go func() { // ends with ctx, waited for below
		defer close(watcherDone)
		select {
		case <-live.quit:
			cancel(&session.EndError{Reason: live.reason})
		case <-ctx.Done():
		}
	}()

	err := b.connectAndServe(ctx, live)
	live.carrier.close()
	cancel(nil)
	<-watcherDone

	b.auditEvent(Event{Kind: SessionEnded, From: live.from, Recording: live.recordingNote, What: live.summary, Err: err}.withOffer(live.offer).withHost(live.request.Host))
}

// connectAndServe waits for the connection, runs the session's kind on it, and closes it. It
// returns nil after an orderly end.
func (b *Broker) connectAndServe(ctx context.Context, live *liveSession) error {
	connectCtx, cancelConnect := context.WithTimeout(ctx, connectTimeout)
	conn, err := live.carrier.connect(connectCtx)
	cancelConnect()
	if err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		endWithin(quickCloseTimeout, conn, reasonOf(cause))
		return cause
	}

	stopRecording, err := b.startRecording(ctx, live)
	if err != nil {
		endWithin(quickCloseTimeout, conn, reasonOf(err))
		return err
	}
	defer stopRecording()

	b.mu.Lock()
	live.info.Connected = true
	b.mu.Unlock()

	// Stop the kind if the technician's side vanishes.
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel(nil)
	watch.Go(func() {
		select {
		case <-conn.Lost():
			cancel(session.ErrLost)
		case <-ctx.Done():
		}
	})
	b.auditEvent(Event{Kind: SessionOpened, From: live.from, Recording: live.recordingNote}.withOffer(live.offer).withHost(live.request.Host))

	// If the device ends the session, the stream is closed at once, while the kind cleans up.
	streamClosed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(streamClosed)
		endWithin(quickCloseTimeout, conn, reasonOf(context.Cause(ctx)))
	})
	err = b.runKind(ctx, live, conn)
	if ctx.Err() != nil || !stop() {
		<-streamClosed
		return context.Cause(ctx)
	}

	// The kind has finished by itself. Tell the technician why, but keep the details of an
	// unexpected error for the device's log.
	var end *session.EndError
	var refusal *session.Refusal
	reason := ""
	switch {
	case errors.Is(err, io.EOF):
		err = nil
	case errors.As(err, &end):
		reason = encodeEndReason(end)
	case errors.As(err, &refusal):
		isOutage := refusal.Cause == session.CauseDirectory // the user directory did not answer
		reason = encodeEndReason(&session.EndError{Reason: refusal.Error(), Unavailable: isOutage})
	case err != nil && !errors.Is(err, session.ErrLost):
		reason = session.ReasonFailed
	}
	endWith(ctx, conn, reason)
	return err
}

// runKind calls the kind's Serve. A kind that panics ends only its own session.
func (b *Broker) runKind(ctx context.Context, live *liveSession, s session.Stream) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%q panicked: %v", live.request.Verb, p)
		}
	}()

	r := live.request
	r.Recorder = live.recorder
	r.Summary = func(what string) { live.summary = what }
	r.Note = func(what string) {
		b.auditEvent(Event{Kind: SessionNoted, From: live.from, What: what}.withOffer(live.offer).withHost(live.request.Host))
	}
	r.Detail = func(detail string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		live.info.Detail = detail
	}
	return live.kind.Serve(ctx, s, r)
}

// reasonOf returns the reason that the technician is sent when cause ends the session. The prefix
// unavailableMark tells their side that the end is an outage, and not a refusal.
func reasonOf(cause error) string {
	var end *session.EndError
	switch {
	case errors.As(cause, &end):
		return encodeEndReason(end)
	case errors.Is(cause, session.ErrLost):
		return unavailableMark + session.ReasonLost
	default:
		return unavailableMark + session.ReasonStopped
	}
}

// EventKind is the type of an Event.
type EventKind string

// The closed list of events.
const (
	OfferRefused  EventKind = "offer refused"
	SessionOpened EventKind = "session opened"
	SessionEnded  EventKind = "session ended"
	SessionNoted  EventKind = "session noted"
)

// Event is an entry for the audit log.
type Event struct {
	Kind EventKind
	Time time.Time
	// From is the node that sent the offer, as verified by the overlay. The next fields come from
	// the offer, and are verified unless the offer was refused.
	From       identity.NodeID
	Session    session.ID
	Technician []byte
	Verb       string
	OSUser     string
	Reason     string
	// What describes what happened, in SessionNoted and SessionEnded. In every event of a session
	// to a host in this gateway's LAN, it begins with that host.
	What string
	// Recording names the session's recording and its hash, or says why there is none.
	Recording string
	// Err is the exact reason of a refusal or of an abnormal end.
	Err error
}

func (e Event) withOffer(o offer) Event {
	e.Session = o.session
	e.Technician = o.technician
	e.Verb = o.verb
	e.OSUser = o.user
	e.Reason = safetext.Printable(o.reason, ' ')
	return e
}

// withHost adds the host to the event's text. The host has no field of its own, because controllers
// refuse an audit note with a field that they do not know.
func (e Event) withHost(h *session.Host) Event {
	if h == nil {
		return e
	}

	if e.What != "" {
		e.What = ": " + e.What
	}
	e.What = fmt.Sprintf("host %s (%s)%s", h, h.Endpoint(e.Verb), e.What)
	return e
}

func (b *Broker) auditEvent(e Event) {
	e.Time = b.cfg.Now()
	log := b.cfg.Log.With("event", string(e.Kind), "from", e.From.Short(), "session", e.Session.String(), "verb", e.Verb, "user", e.OSUser)
	if e.What != "" {
		log = log.With("what", e.What)
	}
	if e.Recording != "" {
		log = log.With("recording", e.Recording)
	}
	if e.Err != nil {
		log = log.With("error", e.Err)
	}

	log.Info("session event")
	b.cfg.Audit(e)
}
