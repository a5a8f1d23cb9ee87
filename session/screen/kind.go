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

// The verbs, which name the two kinds of remote desktop session in the policy and in a technician's
// request. View only shows a display; Control also accepts keyboard and pointer input.
const (
	View    = "view"
	Control = "control"
)

// Config configures a device's remote desktop sessions.
type Config struct {
	// Backend opens the displays of the device's window system.
	Backend Backend
	// Video starts a video encoder for a region of the picture. nil uses the codec helper that is
	// embedded in the binary.
	Video func(context.Context, codec.Options) (Coder, error)
	// Mesh is the name of the warren network, as shown to the person at a display.
	Mesh string
	// Log is the device's own log; nil discards messages.
	Log *slog.Logger
	// ProgramDir is where the codec helper may be unpacked; see codec.Options.
	ProgramDir string
	// Private reports whether the machine belongs to its user, and so is never locked or blocked.
	// It may be nil.
	Private func() bool
}

// Kinds returns the handlers for "view" and "control" sessions. They share one set of viewers
// (running sessions), so that limits and consent prompts apply to both.
func Kinds(cfg Config) []session.Kind {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Video == nil {
		cfg.Video = startCodec
	}

	s := &viewerSet{
		cfg:          cfg,
		slots:        map[string]int{},
		viewers:      map[*viewer]struct{}{},
		blockedUntil: map[string]time.Time{},
		withdrawn:    map[string][]time.Time{},
	}
	return []session.Kind{&kind{View, s}, &kind{Control, s}}
}

// kind serves one of the verbs.
type kind struct {
	verb    string
	viewers *viewerSet
}

// Verb implements session.Kind.
func (k *kind) Verb() string { return k.verb }

// Admit refuses a session whose request is malformed, or for which the device has no room. It
// implements session.Admitter.
func (k *kind) Admit(r session.Request) error {
	if _, err := decodeRequest(r.Payload); err != nil {
		return err
	}
	return k.viewers.checkCapacity(r.Technician)
}

// Serve runs one session until it ends. If the device's side ends it, the error is a
// *session.EndError, whose reason is sent to the technician. Serve implements session.Kind.
func (k *kind) Serve(ctx context.Context, stream session.Stream, request session.Request) error {
	options, err := decodeRequest(request.Payload)
	if err != nil {
		return err
	}

	releaseSlot, err := k.viewers.reserveSlot(request.Technician)
	if err != nil {
		return err
	}
	defer releaseSlot()

	streamCtx := ctx // outlives cancel, so that the reason for the end can still be sent
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	v := newViewer(k, stream, request, options)
	v.cancel = cancel

	inputDone := make(chan struct{}) // closed when no more input is applied
	err = session.Work{
		// Take receives each message from the technician, and queues keyboard and pointer input.
		Take: v.handleMessage,
		// Last runs after the final message. After an orderly close, queued input gets time to
		// finish.
		Last: func(ctx context.Context, receiveErr error) {
			close(v.inputs) // only this goroutine sends on it
			if errors.Is(receiveErr, io.EOF) {
				select {
				case <-inputDone:
				case <-ctx.Done():
				case <-time.After(inputDrainTimeout):
				}
			}
		},
		// Run sends the picture, while a second goroutine applies the queued input.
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
	}.Serve(ctx, stream)

	// If somebody at the device ended the session, keep the technician from reconnecting at once.
	var end *session.EndError
	endedAtDevice := errors.Is(err, ErrStopped) || (errors.As(err, &end) && end.Reason == session.ReasonEnded)
	if endedAtDevice {
		k.viewers.blockTechnician(request.Technician)
	}

	// Tell the technician why the session has ended.
	explained := explainEnd(err)
	v.sendEndEvents(streamCtx, err, explained)
	switch {
	case explained == nil:
		return err
	case explained.message.Code == words.DisplayEnded:
		k.viewers.cfg.Log.Info("display ended", "session", request.ID.String(), "error", err)
	}
	return errors.Join(&session.EndError{Reason: explained.Error(), Unavailable: explained.unavailable}, explained.cause)
}

// endError ends a session with a message for the technician.
type endError struct {
	message     words.Sentence // translatable; words.X.Say() builds one
	unavailable bool           // the end is not a refusal: the display is missing or busy
	cause       error          // for the device's own log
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
