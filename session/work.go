package session

import (
	"context"
	"errors"
	"io"
)

// Work holds the callbacks with which a Kind serves one session. Its Serve method does what all
// kinds have in common: it receives the technician's messages while the work runs, stops both when
// either ends, and distinguishes an orderly end from a failure.
type Work struct {
	// Take handles the technician's messages, one at a time. An error ends the session.
	Take func(ctx context.Context, message []byte) error
	// Run does the work until it is done or ctx ends; context.Cause says why.
	// Everything that Run starts must have ended when it returns.
	Run func(ctx context.Context) error
	// Last is called, with the reason, when no more messages will follow. It may finish the work on
	// earlier messages: ctx is cancelled when it returns. Last may be nil.
	Last func(ctx context.Context, reason error)
}

// Serve runs the work until it is done, ctx ends or the technician's side ends the session. It
// returns nil if the technician's side closed the stream gracefully.
func (w Work) Serve(ctx context.Context, s Stream) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	receiverDone := make(chan struct{})
	go func() { // ends with ctx, waited for below
		defer close(receiverDone)
		err := w.receiveMessages(ctx, s)
		if w.Last != nil {
			w.Last(ctx, err)
		}
		cancel(err)
	}()

	err := w.Run(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(err)
	<-receiverDone

	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (w Work) receiveMessages(ctx context.Context, s Stream) error {
	for {
		message, err := s.Receive(ctx)
		if err != nil {
			return err
		}
		if err := w.Take(ctx, message); err != nil {
			return err
		}
	}
}
