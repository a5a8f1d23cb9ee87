package screen

import (
	"image"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/tiles"
)

// A replay begins at a seek point, which holds the whole picture. The next one is due when a
// player would have too much work since the last. The unit of work is a pixel that is moved.
const (
	// seekWork is what a slow browser without a graphics card does in about half a second.
	seekWork = 500_000_000

	frameWork = 500_000 // for each frame
	byteWork  = 250     // for each byte of a frame
	tileWork  = 60      // for each pixel of a tile
	filmWork  = 10      // for each pixel of a film

	// Seek points lie at least leastSeekGap apart, and add at most seekRate bytes a second.
	leastSeekGap = time.Second
	seekRate     = 250_000
)

// Subject implements session.Recordable.
func (*kind) Subject(session.Request) session.Subject {
	return session.Subject{Kind: session.DesktopRecording}
}

// recorder records a viewer's picture and the pointer's place. Input, the clipboard and every other
// event are never given to it. Its methods do nothing where the session is not recorded.
type recorder struct {
	to      session.Recorder
	buffer  []byte
	pointer image.Point
	// work is what a player has to do from the last seek point to here.
	work     int64
	earliest time.Time // of the next seek point
}

func (r *recorder) event(kind session.EventKind, e *warrenv1.ScreenEvent) {
	if message, err := eventMessage(e); err == nil { // the events below are a few bytes long
		r.to.Add(kind, message)
	}
}

func (r *recorder) parts(kind session.EventKind, frame []byte) {
	_ = parts(frame, r.buffer, func(message []byte) error { // this function does not fail
		r.buffer = message
		r.to.Add(kind, message)
		return nil
	})
}

// begin records that a black picture of that size begins, which is a seek point.
func (r *recorder) begin(kind session.EventKind, size image.Point) {
	if r.to == nil {
		return
	}
	r.to.SeekPoint()
	ready := &warrenv1.ScreenReady{Width: uint32(size.X), Height: uint32(size.Y)}
	r.event(kind, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Ready{Ready: ready}})
	r.pointer = image.Pt(-1, -1)
	r.work = 0
}

func (r *recorder) place(at image.Point) {
	if r.to == nil || at == r.pointer {
		return
	}
	r.pointer = at
	place := &warrenv1.ScreenPlace{X: int32(at.X), Y: int32(at.Y)}
	r.event(session.EventScreen, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Pointer{Pointer: place}})
}

// frame records the frame that the encoder has just made.
func (r *recorder) frame(frame []byte, from *tiles.Encoder, film bool) {
	if r.to == nil {
		return
	}
	pixelWork := int64(tileWork)
	if film {
		pixelWork = filmWork
	}
	moved, painted := from.Pixels()
	r.work += frameWork + byteWork*int64(len(frame)) + int64(moved) + pixelWork*int64(painted)
	r.parts(session.EventScreen, frame)
}

// due tells that the next seek point should be made.
func (r *recorder) due(now time.Time) bool {
	return r.to != nil && r.work >= seekWork && !now.Before(r.earliest)
}

// seekPoint records the whole picture as the viewer has it. While a film runs, its key frame has
// to follow at once.
func (v *viewer) seekPoint(now time.Time) {
	r := &v.recorder
	r.begin(session.EventSnapshot, v.region.Size())
	size := 0
	for frame := range v.encoder.Snapshot(v.motion.region) {
		size += len(frame)
		r.parts(session.EventSnapshot, frame)
	}
	r.earliest = now.Add(max(leastSeekGap, time.Duration(size)*time.Second/seekRate))
}
