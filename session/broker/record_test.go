package broker_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/broker"
	"warren/session/sessiontest"
)

// recordable echoes, and tells its recorder.
type recordable struct{}

func (recordable) Verb() string { return "recordable" }

func (recordable) Subject(session.Request) session.Subject {
	return session.Subject{Kind: session.TerminalRecording}
}

func (recordable) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	for {
		message, err := s.Receive(ctx)
		if err != nil {
			return err
		}
		if r.Recorder != nil {
			r.Recorder.Add(session.EventOutput, message)
		}
		if err := s.Send(ctx, message); err != nil {
			return err
		}
	}
}

// fakeRecording fails when it is given an error.
type fakeRecording struct {
	sessiontest.Recorder
	failure chan error
}

func (r *fakeRecording) Run(ctx context.Context, _ func(string)) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-r.failure:
		return err
	}
}

func (r *fakeRecording) Mark() string {
	events, _ := r.Events()
	return "mark" + strings.Repeat("+", len(events))
}

// recordedPair has a grant that records, beside the one that does not.
func recordedPair(t *testing.T, record session.Record, refusal error) (*sessiontest.Pair, *fakeRecording) {
	recording := &fakeRecording{failure: make(chan error)}
	p := sessiontest.NewPairWith(t, func(cfg *broker.Config) {
		cfg.Record = func(session.Request, session.Subject) (broker.Recording, error) { return recording, refusal }
	}, recordable{}, failing{})
	setRecord(p, record)
	return p, recording
}

func setRecord(p *sessiontest.Pair, record session.Record) {
	plan := p.Plan()
	stricter := plan.Grants[0]
	stricter.Record = record
	plan.Grants = slices.Insert(plan.Grants, 0, stricter)
	p.Broker.Apply(plan)
}

// answers returns nil if the session echoes, and else why it has ended.
func answers(t *testing.T, c *broker.Conn) error {
	_ = c.Stream().Send(t.Context(), []byte("hello")) // Receive says why not
	_, err := c.Stream().Receive(t.Context())
	return err
}

func endsWith(t *testing.T, c *broker.Conn, reason string) {
	t.Helper()
	_, err := c.Stream().Receive(t.Context())
	if end := new(session.EndError); !errors.As(err, &end) || !strings.HasPrefix(end.Reason, reason) {
		t.Errorf("the session ends with %v, want %q", err, reason)
	}
}

func marks(t *testing.T, p *sessiontest.Pair) (out []string) {
	waitEnd(t, p, 1)
	for _, e := range p.Events() {
		out = append(out, strings.TrimSpace(e.Recording+" "+e.What))
	}
	return out
}

func TestARecordingThatFailsLetsASessionGoOnUnlessItIsRequired(t *testing.T) {
	full := errors.New("the disk is full")
	for name, c := range map[string]struct {
		atStart, later error
		want           []string
	}{
		"works":       {want: []string{"mark", "mark++"}},
		"cannot open": {atStart: full, want: []string{"not recorded: the disk is full", "not recorded: the disk is full"}},
		"breaks off":  {later: full, want: []string{"mark", "mark+ the recording has stopped: the disk is full", "mark++"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, recording := recordedPair(t, session.RecordIfPossible, c.atStart)
			conn := dial(t, p, "recordable")
			first := answers(t, conn)
			if c.later != nil {
				recording.failure <- c.later
				waittest.Until(t, "the failure is noted", func() bool { return len(p.Events()) == 2 })
			}
			if err := errors.Join(first, answers(t, conn)); err != nil || !conn.Recorded() {
				t.Errorf("the session answers %v, and is said to be recorded: %v", err, conn.Recorded())
			}
			conn.Close()
			if got := marks(t, p); !slices.Equal(got, c.want) {
				t.Errorf("the audit log has %q, want %q", got, c.want)
			}
		})
	}

	p, _ := recordedPair(t, session.RecordRequired, full)
	endsWith(t, dial(t, p, "recordable"), session.ReasonNotRecorded+"the disk is full")
	endsWith(t, dial(t, p, "failing"), session.ReasonNotRecorded+"a terminal on an adopted host")

	p, recording := recordedPair(t, session.RecordRequired, nil)
	conn := dial(t, p, "recordable")
	recording.failure <- full
	endsWith(t, conn, session.ReasonNotRecorded+"the disk is full")
}

func TestOnlyARequiredRecordingEndsAnOpenSession(t *testing.T) {
	p, _ := recordedPair(t, session.RecordNothing, nil)
	conn := dial(t, p, "recordable")
	setRecord(p, session.RecordIfPossible)
	if err := answers(t, conn); err != nil || conn.Recorded() {
		t.Errorf("the session answers %v, and is said to be recorded: %v", err, conn.Recorded())
	}
	setRecord(p, session.RecordRequired)
	endsWith(t, conn, session.ReasonRecordNow)
}
