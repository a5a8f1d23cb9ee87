package sessions

import (
	"context"
	"errors"
	"testing"

	"warren/node/fault"
	"warren/session"
)

// TestEndsHaveCodes: what any session may end for, and what only its kind knows.
func TestEndsHaveCodes(t *testing.T) {
	t.Parallel()
	over, cancel := context.WithCancelCause(t.Context())
	cancel(errEndedHere)
	for _, test := range []struct {
		ctx  context.Context
		err  error
		kind fault.Kind
		want fault.Code
	}{
		{t.Context(), &session.EndError{Reason: session.ReasonRevoked}, fault.Denied, fault.SessionRevoked},
		{t.Context(), &session.EndError{Reason: session.ReasonEnded}, fault.Denied, fault.EndedThere},
		{t.Context(), &session.EndError{Reason: session.ReasonFailed}, fault.Denied, fault.SessionFailed},
		{t.Context(), &session.EndError{Reason: session.ReasonStopped, Unavailable: true}, fault.Unavailable, fault.SessionStopped},
		{t.Context(), &session.EndError{Reason: session.ReasonLost, Unavailable: true}, fault.Unavailable, fault.ConnectionLost},
		{t.Context(), &session.EndError{Reason: "out of paper"}, fault.Denied, ""},
		{t.Context(), session.ErrLost, fault.Unavailable, fault.ConnectionLost},
		{over, errors.New("closed"), fault.Denied, fault.EndedHere},
	} {
		if got := fault.Of(sessionEndFault(test.ctx, test.err)); got.Kind != test.kind || got.Said.Code != test.want {
			t.Errorf("%v is %v, said as %q; want %v, %q", test.err, got.Kind, got.Said.Code, test.kind, test.want)
		}
	}
}

// TestWhatEndedASession: a refusal is one, a display that has ended is none.
func TestWhatEndedASession(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		err  error
		want fault.Kind
	}{
		{&session.EndError{Reason: session.ReasonRevoked}, fault.Denied},
		{&session.EndError{Reason: "the display has ended", Unavailable: true}, fault.Unavailable},
		{session.ErrLost, fault.Unavailable},
	} {
		if got := fault.KindOf(sessionEndFault(t.Context(), test.err)); got != test.want {
			t.Errorf("%v is %v, want %v", test.err, got, test.want)
		}
	}
	// What a person or the policy ended here is not opened again by itself.
	for cause, want := range map[error]fault.Kind{
		errEndedHere: fault.Denied, fault.New(fault.Denied, "device %q was revoked", "kiosk"): fault.Denied,
		errViewerGone: fault.Unavailable, context.Canceled: fault.Unavailable,
	} {
		ctx, end := context.WithCancelCause(t.Context())
		end(cause)
		if got := fault.KindOf(sessionEndFault(ctx, session.ErrLost)); got != want {
			t.Errorf("%v is %v, want %v", cause, got, want)
		}
	}
}
