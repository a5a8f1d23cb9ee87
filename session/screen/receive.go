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

// This file handles what the viewer (the technician's page) sends to the device in a remote desktop
// session. Acknowledgements and settings are recorded at once, and wake the goroutine that sends
// the picture. Keyboard, pointer and clipboard input is queued, and needs a control session.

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

	switch input := in.GetInput().(type) {
	case nil: // a kind of input that only a newer release knows
		return nil
	case *warrenv1.ScreenInput_Ack:
		v.mu.Lock()
		err := v.frames.recordAck(input.Ack.GetNumber(), time.Now())
		v.mu.Unlock()
		v.wake()
		return err
	case *warrenv1.ScreenInput_View: // a request for another monitor or size
		v.mu.Lock()
		v.pendingView = input.View
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_Quality:
		v.mu.Lock()
		v.frames.bandwidth.setLimit(input.Quality.GetMaxKbitS(), time.Now())
		v.decodesPredicted = input.Quality.GetDecodesPredicted()
		switch input.Quality.GetMode() {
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
	case *warrenv1.ScreenInput_LockOnLeaving:
		v.mu.Lock()
		v.wishes.lock = &input.LockOnLeaving
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_BlockInput:
		v.mu.Lock()
		v.wishes.block = &input.BlockInput
		v.mu.Unlock()
		v.wake()
		return nil
	case *warrenv1.ScreenInput_Password: // the password for a VNC server
		select {
		case v.passwords <- input.Password:
		default: // an earlier password is still unread, so this one is dropped
		}
		return nil
	case *warrenv1.ScreenInput_Release: // "release all keys" is allowed in a view-only session too
		return v.queueInput(ctx, in)
	case *warrenv1.ScreenInput_Pointer: // remembered, so that it is not echoed back; queued below
		v.mu.Lock()
		v.viewerPointer = image.Pt(int(input.Pointer.GetX()), int(input.Pointer.GetY()))
		v.mu.Unlock()
	}

	// All remaining input acts on the device. Sending it in a view-only session ends the session.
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

	if v.seat != nil && v.mayHoldKeys {
		// If this fails, the seat releases them when it closes.
		release := &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Release{Release: &warrenv1.ScreenRelease{}}}
		err := v.seat.Take(ctx, release)
		v.mayHoldKeys = err != nil
	}
	return context.Cause(ctx)
}

// applyInput passes input to the seat. If the display has no seat, it drops the input; the viewer
// was told so when the picture began.
func (v *viewer) applyInput(ctx context.Context, in *warrenv1.ScreenInput) error {
	v.seatMu.Lock()
	defer v.seatMu.Unlock()
	if v.seat == nil || v.held.Load() {
		return nil
	}

	// Only the person at the display may answer a consent prompt. Even a pointer move could answer:
	// on-screen keyboards type by hovering, and the person's own click lands where the pointer is.
	isHeartbeat := in.GetHeld() != nil // says only that the technician still holds a key or button
	if v.kind.viewers.isPrompting() && !isHeartbeat {
		if in.GetClipboard() != nil {
			v.copyRefused = true
			v.queueNote(words.NotCopied.Say("the person there is being asked for consent"))
		}
		return nil
	}

	if in.GetKey().GetPastes() && v.copyRefused {
		return nil
	}

	// Remember whether releaseInput will have anything to release.
	stillPressed := v.mayHoldKeys && in.GetRelease() == nil
	v.mayHoldKeys = stillPressed || in.GetKey().GetDown() || in.GetPointer().GetButtons() != 0

	// Inject the input. If the display does not support it, the technician gets a note. Any other
	// error ends the session.
	err := v.seat.Take(ctx, in)
	if part := in.GetClipboard(); part != nil {
		earlierPartRefused := part.GetOffset() > 0 && v.copyRefused
		v.copyRefused = err != nil || earlierPartRefused
	}
	if errors.Is(err, ErrUnable) {
		v.queueNote(SentenceOf(err))
		return nil
	}
	if err != nil && !errors.Is(err, session.ErrInvalid) && !errors.Is(err, ErrGone) {
		return fmt.Errorf("input: %w", err)
	}
	return err
}
