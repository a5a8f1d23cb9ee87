package broker

import (
	"context"
	"errors"
	"fmt"

	"warren/session"
)

// Recording is the recording of one session.
type Recording interface {
	session.Recorder
	// Run stores what is added until ctx ends, and then the rest. Now and then it gives note a
	// text for the audit log. After an error nothing more is stored.
	Run(ctx context.Context, note func(string)) error
	// Mark is the audit log's text for what is stored. It is called before and after Run.
	Mark() string
}

var errNotRecordable = errors.New("a terminal on an adopted host passes its gateway encrypted")

// subjectOf says what is to be recorded of a session. The kind is empty where that is nothing.
func (b *Broker) subjectOf(l *live) (session.Subject, error) {
	if l.request.Rights.Record == session.RecordNothing {
		return session.Subject{}, nil
	}
	kind, ok := l.kind.(session.Recordable)
	switch {
	case !ok:
		return session.Subject{}, errNotRecordable
	case b.cfg.Record == nil:
		return session.Subject{}, errors.New("this device has no recorder")
	}
	return kind.Subject(l.request), nil
}

// record starts the recording that the policy asks for, and sets l.mark for the note that opens the
// session. stop stores the rest, and sets l.mark for the note that ends it. An error refuses the
// session.
func (b *Broker) record(ctx context.Context, l *live) (stop func(), _ error) {
	required := l.request.Rights.Record == session.RecordRequired
	subject, err := b.subjectOf(l)
	var recording Recording
	if subject.Kind != "" {
		recording, err = b.cfg.Record(l.request, subject)
	}
	switch {
	case err != nil && required:
		return nil, &session.EndError{Reason: session.ReasonNotRecorded + err.Error()}
	case err != nil:
		l.mark = "not recorded: " + err.Error()
		return func() {}, nil
	case subject.Kind == "":
		return func() {}, nil
	}
	l.recorder = recording
	l.mark = recording.Mark()

	// What a kind sends while its session ends is recorded too.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stored := make(chan struct{})
	note := func(mark, what string) {
		b.audit(Event{Kind: SessionNoted, From: l.from, Recording: mark, What: what}.about(l.offer).on(l.request.Host))
	}
	go func() { // stop waits for it
		defer close(stored)
		err := recording.Run(ctx, func(mark string) { note(mark, "") })
		if err == nil {
			return
		}
		note(recording.Mark(), fmt.Sprintf("the recording has stopped: %v", err))
		if required {
			l.end(session.ReasonNotRecorded + err.Error())
		}
	}()
	return func() {
		cancel()
		<-stored
		l.mark = recording.Mark()
	}, nil
}

// mustRecord tells that a session with the rights had cannot go on under the rights now.
func mustRecord(had, now session.Rights) bool {
	return now.Record == session.RecordRequired && had.Record != session.RecordRequired
}
