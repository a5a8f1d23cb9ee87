package session_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"warren/session"
	"warren/session/sessiontest"
)

// TestWork has each side end a session, in order and not.
func TestWork(t *testing.T) {
	errDone := errors.New("done")
	errTake := errors.New("not taken")
	errStopped := errors.New("stopped")
	for _, test := range []struct {
		name string
		end  func(technician session.Stream, cut, stop func())
		run  error // of work that is done by itself; nil waits for ctx
		want error
	}{
		{name: "the technician leaves", end: func(s session.Stream, _, _ func()) { s.Close() }},
		{name: "the connection is lost", end: func(_ session.Stream, cut, _ func()) { cut() }, want: session.ErrLost},
		{name: "the device stops", end: func(_ session.Stream, _, stop func()) { stop() }, want: errStopped},
		{name: "a message is refused", end: func(s session.Stream, _, _ func()) { _ = s.Send(t.Context(), []byte("bad")) }, want: errTake},
		{name: "the work fails", end: func(session.Stream, func(), func()) {}, run: errDone, want: errDone},
	} {
		t.Run(test.name, func(t *testing.T) {
			sessiontest.NoLeaks(t)
			technician, device, cut := sessiontest.Pipe()
			ctx, stop := context.WithCancelCause(t.Context())
			defer stop(nil)
			var taken []string
			finished := false
			work := session.Work{
				Take: func(_ context.Context, message []byte) error {
					if string(message) == "bad" {
						return errTake
					}
					taken = append(taken, string(message))
					return nil
				},
				Last: func(ctx context.Context, why error) {
					// Who leaves in order has all done that was asked for.
					finished = !errors.Is(why, io.EOF) || ctx.Err() == nil
				},
				Run: func(ctx context.Context) error {
					if test.run != nil {
						return test.run
					}
					<-ctx.Done()
					return context.Cause(ctx)
				},
			}
			for _, word := range []string{"one", "two"} {
				if err := technician.Send(t.Context(), []byte(word)); err != nil {
					t.Fatal(err)
				}
			}
			test.end(technician, cut, func() { stop(errStopped) })
			if err := work.Serve(ctx, device); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
			if !finished {
				t.Error("what was taken was not finished")
			}
			if test.want == nil && len(taken) != 2 {
				t.Errorf("%q were taken before the end", taken)
			}
		})
	}
}
