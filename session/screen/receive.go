package screen

import (
	"context"
	"errors"
	"fmt"
	"image"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/video"
	"warren/session/screen/words"
)

// mostInputs bounds what waits for the seat: a text that is being typed takes
// its time, and acknowledgements must not wait behind it.
const mostInputs = 256

// lastInputs is how long what was typed before an orderly end may still take.
const lastInputs = time.Second

// take does what the viewer says, but for input, which goes to serveSeat.
func (v *viewer) take(ctx context.Context, message []byte) error {
	in, err := decodeInput(message)
	if err != nil {
		return err
	}
	switch i := in.GetInput().(type) {
	case nil: // of a later version
		return nil
	case *warrenv1.ScreenInput_Ack:
		v.mu.Lock()
		err := v.pacer.acked(i.Ack.GetNumber(), time.Now())
		v.mu.Unlock()
		v.wake()
		return err
	case *warrenv1.ScreenInput_View:
		v.mu.Lock()
		v.wish = i.View
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_Quality:
		v.mu.Lock()
		v.pacer.budget.allow(i.Quality.GetMaxKbitS(), time.Now())
		switch i.Quality.GetMode() {
		case "lossless":
			v.wished = video.Lossless
		case "video":
			v.wished = video.Video
		default:
			v.wished = video.Auto
		}
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_Password:
		select {
		case v.passwords <- i.Password:
		default:
		}
		return nil
	case *warrenv1.ScreenInput_Release:
		return v.pass(ctx, in)
	case *warrenv1.ScreenInput_Pointer:
		v.mu.Lock()
		v.placed = image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY()))
		v.mu.Unlock()
	}
	if v.kind.verb != Control {
		return &over{said: words.OnlyView.Say()}
	}
	return v.pass(ctx, in)
}

// pass hands input on, and waits where too much does already.
func (v *viewer) pass(ctx context.Context, in *warrenv1.ScreenInput) error {
	select {
	case v.inputs <- in:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// serveSeat gives the seat one input after the other until the last, one that
// ends the session, or the end of ctx, and gives the reason.
func (v *viewer) serveSeat(ctx context.Context) error {
	for {
		select {
		case in, more := <-v.inputs:
			if !more {
				return nil
			}
			if ctx.Err() != nil { // what was typed ahead goes with the right to it
				return context.Cause(ctx)
			}
			if err := v.give(ctx, in); err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// letGo waits for the input that is under way, and has the seat release what it holds.
func (v *viewer) letGo(ctx context.Context) error {
	if err := v.seating.await(ctx); err != nil {
		return err
	}
	defer v.seating.Unlock()
	if v.seat != nil && v.pressed {
		// A seat that fails lets go when it closes.
		v.pressed = v.seat.Take(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Release{Release: &warrenv1.ScreenRelease{}}}) != nil
	}
	return context.Cause(ctx)
}

// give hands input to the seat. Where there is none, the viewer knows that
// from the limits.
func (v *viewer) give(ctx context.Context, in *warrenv1.ScreenInput) error {
	v.seating.Lock()
	defer v.seating.Unlock()
	// It is the person's answer that counts. Even a mere move could answer: on-screen
	// keyboards type by hovering, and the person's own click lands where the pointer is.
	if v.seat == nil || v.kind.viewers.asked() && in.GetHeld() == nil {
		return nil
	}
	v.pressed = v.pressed && in.GetRelease() == nil || in.GetKey().GetDown() || in.GetPointer().GetButtons() != 0
	err := v.seat.Take(ctx, in)
	if errors.Is(err, ErrUnable) {
		v.say(SentenceOf(err))
		return nil
	}
	if err != nil && !errors.Is(err, session.ErrInvalid) && !errors.Is(err, ErrGone) {
		return fmt.Errorf("input: %w", err)
	}
	return err
}
