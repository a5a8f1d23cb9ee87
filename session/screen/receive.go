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

// maxQueuedInputs limits the input that waits for the seat, which is the display's keyboard and
// pointer. Typing a text takes time, and acknowledgements must not wait behind it.
const maxQueuedInputs = 256

// inputDrainTimeout is how long queued input may still be applied after an orderly end.
const inputDrainTimeout = time.Second

// handleMessage handles one message from the viewer. It queues input for serveSeat.
func (v *viewer) handleMessage(ctx context.Context, message []byte) error {
	in, err := decodeInput(message)
	if err != nil {
		return err
	}

	switch i := in.GetInput().(type) {
	case nil: // an input from a later version
		return nil
	case *warrenv1.ScreenInput_Ack:
		v.mu.Lock()
		err := v.pacer.recordAck(i.Ack.GetNumber(), time.Now())
		v.mu.Unlock()
		v.wake()
		return err
	case *warrenv1.ScreenInput_View:
		v.mu.Lock()
		v.pendingView = i.View
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_Quality:
		v.mu.Lock()
		v.pacer.budget.setLimit(i.Quality.GetMaxKbitS(), time.Now())
		switch i.Quality.GetMode() {
		case "lossless":
			v.desiredMode = video.Lossless
		case "video":
			v.desiredMode = video.Video
		default:
			v.desiredMode = video.Auto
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
		return v.queueInput(ctx, in)
	case *warrenv1.ScreenInput_Pointer:
		v.mu.Lock()
		v.viewerPointer = image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY()))
		v.mu.Unlock()
	}

	if v.kind.verb != Control {
		return &endError{message: words.OnlyView.Say()}
	}
	return v.queueInput(ctx, in)
}

// queueInput queues input for serveSeat, and waits if the queue is full.
func (v *viewer) queueInput(ctx context.Context, in *warrenv1.ScreenInput) error {
	select {
	case v.inputs <- in:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// serveSeat applies the queued inputs in order. It returns when the queue is closed, an input fails
// or ctx ends.
func (v *viewer) serveSeat(ctx context.Context) error {
	for {
		select {
		case in, more := <-v.inputs:
			if !more {
				return nil
			}
			if ctx.Err() != nil { // input that was typed ahead is dropped with the session
				return context.Cause(ctx)
			}
			if err := v.applyInput(ctx, in); err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// releaseInput waits for the input in progress, and then releases the seat's keys and buttons.
func (v *viewer) releaseInput(ctx context.Context) error {
	if err := v.seatMu.lockContext(ctx); err != nil {
		return err
	}
	defer v.seatMu.Unlock()

	if v.seat != nil && v.pressed {
		// If this fails, the seat releases them when it closes.
		release := &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Release{Release: &warrenv1.ScreenRelease{}}}
		err := v.seat.Take(ctx, release)
		v.pressed = err != nil
	}
	return context.Cause(ctx)
}

// applyInput passes input to the seat. Without a seat it drops the input; the viewer already knows
// that from the session's limits.
func (v *viewer) applyInput(ctx context.Context, in *warrenv1.ScreenInput) error {
	v.seatMu.Lock()
	defer v.seatMu.Unlock()
	if v.seat == nil {
		return nil
	}

	// Only the person at the display may answer a consent prompt. Even a pointer move could answer:
	// on-screen keyboards type by hovering, and the person's own click lands where the pointer is.
	if v.kind.viewers.isPrompting() && in.GetHeld() == nil {
		return nil
	}

	stillPressed := v.pressed && in.GetRelease() == nil
	v.pressed = stillPressed || in.GetKey().GetDown() || in.GetPointer().GetButtons() != 0

	err := v.seat.Take(ctx, in)
	if errors.Is(err, ErrUnable) {
		v.queueNote(SentenceOf(err))
		return nil
	}
	if err != nil && !errors.Is(err, session.ErrInvalid) && !errors.Is(err, ErrGone) {
		return fmt.Errorf("input: %w", err)
	}
	return err
}
