package screen

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"warren/session"
	"warren/session/screen/codec"
	"warren/session/screen/words"
)

// The verbs, as grants and offers call them.
const (
	View    = "view"
	Control = "control"
)

// Config configures a device's remote desktop sessions.
type Config struct {
	Backend Backend
	// Video starts a video encoder for a region of the picture. nil uses the codec helper that is
	// embedded in the binary.
	Video func(context.Context, codec.Options) (Coder, error)
	// Mesh is the mesh's name, as shown to the person at a display.
	Mesh string
	// Log is the device's own log; nil discards messages.
	Log *slog.Logger
	// ProgramDir is where the codec helper may be unpacked; see codec.Options.
	ProgramDir string
}

// Kinds returns the session kinds "view" and "control", which share one set of viewers.
func Kinds(cfg Config) []session.Kind {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Video == nil {
		cfg.Video = startCodec
	}

	s := &viewerSet{cfg: cfg, slots: map[string]int{}, viewers: map[*viewer]struct{}{}, blockedUntil: map[string]time.Time{}, withdrawn: map[string][]time.Time{}}
	return []session.Kind{&kind{View, s}, &kind{Control, s}}
}

// kind serves one of the verbs.
type kind struct {
	verb    string
	viewers *viewerSet
}

// Verb implements session.Kind.
func (k *kind) Verb() string { return k.verb }

// Admit implements session.Admitter.
func (k *kind) Admit(r session.Request) error {
	if _, err := decodeRequest(r.Payload); err != nil {
		return err
	}
	return k.viewers.checkCapacity(r.Technician)
}

// Serve implements session.Kind. If the device's side ends the session, the error is a
// *session.EndError, whose reason is sent to the technician.
func (k *kind) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	options, err := decodeRequest(r.Payload)
	if err != nil {
		return err
	}

	releaseSlot, err := k.viewers.reserveSlot(r.Technician)
	if err != nil {
		return err
	}
	defer releaseSlot()

	streamCtx := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	v := newViewer(k, s, r, options)
	v.cancel = cancel

	inputDone := make(chan struct{}) // closed when no more input is applied
	err = session.Work{
		Take: v.handleMessage,
		Last: func(ctx context.Context, why error) {
			close(v.inputs) // only this goroutine sends on it
			if errors.Is(why, io.EOF) {
				select {
				case <-inputDone:
				case <-ctx.Done():
				case <-time.After(inputDrainTimeout):
				}
			}
		},
		Run: func(ctx context.Context) error {
			go func() { // ends with ctx, waited for below
				defer close(inputDone)
				if err := v.serveSeat(ctx); err != nil {
					cancel(err)
				}
			}()

			err := v.run(ctx)
			cancel(err)
			<-inputDone
			return err
		},
	}.Serve(ctx, s)

	var end *session.EndError
	endedAtDevice := errors.Is(err, ErrStopped) || (errors.As(err, &end) && end.Reason == session.ReasonEnded)
	if endedAtDevice {
		k.viewers.blockTechnician(r.Technician)
	}

	explained := explainEnd(err)
	v.sendEndEvents(streamCtx, err, explained)
	switch {
	case explained == nil:
		return err
	case explained.message.Code == words.DisplayEnded:
		k.viewers.cfg.Log.Info("display ended", "session", r.ID.String(), "error", err)
	}
	return errors.Join(&session.EndError{Reason: explained.Error(), Unavailable: explained.unavailable}, explained.cause)
}

// endError ends a session with a message for the technician.
type endError struct {
	message     words.Sentence
	unavailable bool  // as in session.EndError
	cause       error // for the device's own log
}

func (e *endError) Error() string { return e.message.String() }
func (e *endError) Unwrap() error { return e.cause }

// explainEnd returns the message for the technician about an error that ended the session, or nil
// if there is none.
func explainEnd(err error) (explained *endError) {
	var unavailable *Unavailable
	switch {
	case errors.As(err, &explained):
		return explained
	case errors.As(err, &unavailable):
		return &endError{message: unavailable.Said, unavailable: true}
	case errors.Is(err, ErrStopped):
		return &endError{message: words.Stopped.Say()}
	case errors.Is(err, ErrGone):
		return &endError{message: words.DisplayEnded.Say(), unavailable: true}
	}
	return nil
}
