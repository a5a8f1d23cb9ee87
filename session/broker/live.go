package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"warren/mesh/identity"
	"warren/session"
)

// live is one session from the answer to its end.
//
//	accepted --> connecting --> connected --> ended
//	                |               |
//	                +--- end, Apply, Run's ctx, peer gone
type live struct {
	offer   offer
	kind    session.Kind
	request session.Request
	carrier carrier
	from    identity.NodeID

	info    session.Info // Connected and Detail are guarded by Broker.mu
	summary string       // by the kind
	// recorder is nil without a recording, and mark is what the audit log says of that.
	recorder session.Recorder
	mark     string

	once   sync.Once
	reason string        // written before quit closes
	quit   chan struct{} // closed when the device ends the session
}

// end calls for the session's end; the first reason counts.
func (l *live) end(reason string) {
	l.once.Do(func() {
		l.reason = reason
		close(l.quit)
	})
}

// serve runs a session from connecting to its end.
func (b *Broker) serve(ctx context.Context, l *live) {
	defer b.leave(l)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watched := make(chan struct{})
	go func() { // ends with ctx, waited for below
		defer close(watched)
		select {
		case <-l.quit:
			cancel(&session.EndError{Reason: l.reason})
		case <-ctx.Done():
		}
	}()
	err := b.work(ctx, l)
	l.carrier.close()
	cancel(nil)
	<-watched
	b.audit(Event{Kind: SessionEnded, From: l.from, Recording: l.mark, What: l.summary, Err: err}.about(l.offer).on(l.request.Host))
}

// work connects, serves and closes. It gives nil for an end in order.
func (b *Broker) work(ctx context.Context, l *live) error {
	connecting, done := context.WithTimeout(ctx, connectTimeout)
	s, err := l.carrier.connect(connecting)
	done()
	if err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	}
	if cause := context.Cause(ctx); cause != nil {
		endWithin(haste, s, reasonOf(cause))
		return cause
	}
	stopRecording, err := b.record(ctx, l)
	if err != nil {
		endWithin(haste, s, reasonOf(err))
		return err
	}
	defer stopRecording()
	b.mu.Lock()
	l.info.Connected = true
	b.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel(nil)
	watch.Go(func() {
		select {
		case <-s.Lost():
			cancel(session.ErrLost)
		case <-ctx.Done():
		}
	})
	b.audit(Event{Kind: SessionOpened, From: l.from, Recording: l.mark}.about(l.offer).on(l.request.Host))

	// A session that the device ends is cut at once, while its kind cleans up.
	cut := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(cut)
		endWithin(haste, s, reasonOf(context.Cause(ctx)))
	})
	err = b.served(ctx, l, s)
	if ctx.Err() != nil || !stop() {
		<-cut
		return context.Cause(ctx)
	}
	var end *session.EndError
	var refusal *session.Refusal
	reason := ""
	switch {
	case errors.Is(err, io.EOF):
		err = nil
	case errors.As(err, &end):
		reason = words(end)
	case errors.As(err, &refusal):
		reason = words(&session.EndError{Reason: refusal.Error(), Unavailable: refusal.Cause == session.CauseDirectory})
	case err != nil && !errors.Is(err, session.ErrLost):
		reason = session.ReasonFailed
	}
	endWith(ctx, s, reason)
	return err
}

// served calls the kind; a kind that panics ends its own session only.
func (b *Broker) served(ctx context.Context, l *live, s session.Stream) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%q panicked: %v", l.request.Verb, p)
		}
	}()
	r := l.request
	r.Recorder = l.recorder
	r.Summary = func(what string) { l.summary = what }
	r.Note = func(what string) {
		b.audit(Event{Kind: SessionNoted, From: l.from, What: what}.about(l.offer).on(l.request.Host))
	}
	r.Detail = func(detail string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		l.info.Detail = detail
	}
	return l.kind.Serve(ctx, s, r)
}

// reasonOf is what the technician is told of the end that cause brought.
func reasonOf(cause error) string {
	var end *session.EndError
	switch {
	case errors.As(cause, &end):
		return words(end)
	case errors.Is(cause, session.ErrLost):
		return absentMark + session.ReasonLost
	default:
		return absentMark + session.ReasonStopped
	}
}

// EventKind is what an Event tells of.
type EventKind string

// The closed list of events.
const (
	OfferRefused  EventKind = "offer refused"
	SessionOpened EventKind = "session opened"
	SessionEnded  EventKind = "session ended"
	SessionNoted  EventKind = "session noted"
)

// Event is for the audit log.
type Event struct {
	Kind EventKind
	Time time.Time
	// From is the node the offer came from, as the overlay verified it. What
	// follows is from the offer, and proved unless the offer was refused.
	From       identity.NodeID
	Session    session.ID
	Technician []byte
	Verb       string
	OSUser     string
	Reason     string
	// What happened, of SessionNoted and SessionEnded. In every event of a session
	// on an adopted host it begins with that host.
	What string
	// Recording names the session's recording and its hash, or says why there is none.
	Recording string
	// Err is the exact reason of a refusal or of an end out of order.
	Err error
}

func (e Event) about(o offer) Event {
	e.Session = o.session
	e.Technician = o.technician
	e.Verb = o.verb
	e.OSUser = o.user
	e.Reason = printable([]byte(o.reason))
	return e
}

// on names the host in the event's text: controllers refuse a note with a field
// that they do not know.
func (e Event) on(h *session.Host) Event {
	if h == nil {
		return e
	}
	if e.What != "" {
		e.What = ": " + e.What
	}
	e.What = fmt.Sprintf("host %s (%s)%s", h, h.Endpoint(e.Verb), e.What)
	return e
}

func (b *Broker) audit(e Event) {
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
