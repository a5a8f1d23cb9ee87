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

// Config says what a device shows.
type Config struct {
	Backend Backend
	// Video starts what makes video of a part of the picture; nil is the codec
	// helper that the binary carries.
	Video func(context.Context, codec.Options) (Coder, error)
	// Mesh is the name that a person at a display is told.
	Mesh string
	// Log is for the device's own log; nil is silence.
	Log *slog.Logger
	// ProgramDir is that of codec.Options.
	ProgramDir string
}

// Kinds gives the kinds "view" and "control" of a device. They know of each
// other's viewers.
func Kinds(cfg Config) []session.Kind {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Video == nil {
		cfg.Video = startCodec
	}
	s := &viewerSet{cfg: cfg, places: map[string]int{}, viewers: map[*viewer]struct{}{}, away: map[string]time.Time{}, withdrawn: map[string][]time.Time{}}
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
	return k.viewers.has(r.Technician)
}

// Serve implements session.Kind. What ends it on the device's side is an
// *session.EndError: the technician is told.
func (k *kind) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	asked, err := decodeRequest(r.Payload)
	if err != nil {
		return err
	}
	back, err := k.viewers.reserve(r.Technician)
	if err != nil {
		return err
	}
	defer back()
	whole := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	v := newViewer(k, s, r, asked)
	v.halt = cancel
	seated := make(chan struct{}) // closed when no input is done any more
	err = session.Work{
		Take: v.take,
		Last: func(ctx context.Context, why error) {
			close(v.inputs) // nobody else sends there
			if errors.Is(why, io.EOF) {
				select {
				case <-seated:
				case <-ctx.Done():
				case <-time.After(lastInputs):
				}
			}
		},
		Run: func(ctx context.Context) error {
			go func() { // ends with ctx, waited for below
				defer close(seated)
				if err := v.serveSeat(ctx); err != nil {
					cancel(err)
				}
			}()
			err := v.run(ctx)
			cancel(err)
			<-seated
			return err
		},
	}.Serve(ctx, s)
	var end *session.EndError
	if errors.Is(err, ErrStopped) || errors.As(err, &end) && end.Reason == session.ReasonEnded { // by who is at the device
		k.viewers.sendAway(r.Technician)
	}
	told := ended(err)
	v.part(whole, err, told)
	switch {
	case told == nil:
		return err
	case told.said.Code == words.DisplayEnded:
		k.viewers.cfg.Log.Info("display ended", "session", r.ID.String(), "error", err)
	}
	return errors.Join(&session.EndError{Reason: told.Error(), Unavailable: told.unavailable}, told.cause)
}

// over is an end that the technician is told of.
type over struct {
	said        words.Sentence
	unavailable bool  // as in session.EndError
	cause       error // for the device's own log
}

func (o *over) Error() string { return o.said.String() }
func (o *over) Unwrap() error { return o.cause }

// ended is what the technician is told of an end, if anything.
func ended(err error) (told *over) {
	var no *Unavailable
	switch {
	case errors.As(err, &told):
		return told
	case errors.As(err, &no):
		return &over{said: no.Said, unavailable: true}
	case errors.Is(err, ErrStopped):
		return &over{said: words.Stopped.Say()}
	case errors.Is(err, ErrGone):
		return &over{said: words.DisplayEnded.Say(), unavailable: true}
	}
	return nil
}
