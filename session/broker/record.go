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
	// Run stores the added events until ctx ends, and then flushes the rest. From time to time it
	// calls note with a text for the audit log. After an error nothing more is stored.
	Run(ctx context.Context, note func(string)) error
	// Mark returns the audit log's description of the recording so far. It is called before and
	// after Run.
	Mark() string
}

// errNotRecordable is the reason for a kind of session whose output this device cannot see.
var errNotRecordable = errors.New("a terminal on an adopted host passes its gateway encrypted")

// subjectOf returns what to record of a session. The result's Kind is empty if there is nothing to
// record.
func (b *Broker) subjectOf(live *liveSession) (session.Subject, error) {
	if live.request.Rights.Record == session.RecordNothing {
		return session.Subject{}, nil
	}

	kind, ok := live.kind.(session.Recordable)
	switch {
	case !ok:
		return session.Subject{}, errNotRecordable
	case b.cfg.Record == nil:
		return session.Subject{}, errors.New("this device has no recorder")
	}
	return kind.Subject(live.request), nil
}

// startRecording starts the recording that the policy asks for, and sets live.recordingNote for the
// audit event that opens the session. stop flushes the recording, and updates that note for
// the event that ends the session. An error means that the session is refused.
func (b *Broker) startRecording(ctx context.Context, live *liveSession) (stop func(), _ error) {
	required := live.request.Rights.Record == session.RecordRequired
	subject, err := b.subjectOf(live)
	var recording Recording
	if subject.Kind != "" {
		recording, err = b.cfg.Record(live.request, subject)
	}

	switch {
	case err != nil && required:
		return nil, &session.EndError{Reason: session.ReasonNotRecorded + err.Error()}
	case err != nil:
		live.recordingNote = "not recorded: " + err.Error()
		return func() {}, nil
	case subject.Kind == "": // nothing to record
		return func() {}, nil
	}

	live.recorder = recording
	live.recordingNote = recording.Mark()

	// The recording outlives ctx, to include what the kind sends while the session ends.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stored := make(chan struct{})
	note := func(description, what string) {
		b.auditEvent(Event{Kind: SessionNoted, From: live.from, Recording: description, What: what}.withOffer(live.offer).withHost(live.request.Host))
	}

	go func() { // stop waits for it
		defer close(stored)
		err := recording.Run(ctx, func(description string) { note(description, "") })
		if err == nil {
			return
		}
		note(recording.Mark(), fmt.Sprintf("the recording has stopped: %v", err))
		if required {
			live.end(session.ReasonNotRecorded + err.Error())
		}
	}()

	return func() {
		cancel()
		<-stored
		live.recordingNote = recording.Mark()
	}, nil
}

// mustRecord reports whether the current rights require a recording and the original rights did
// not, in which case the session cannot continue.
func mustRecord(original, current session.Rights) bool {
	return current.Record == session.RecordRequired && original.Record != session.RecordRequired
}
