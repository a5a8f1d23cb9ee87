package screen

import (
	"image"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/tiles"
)

// The policy can require that a remote desktop session (a viewer) is recorded. The recording holds
// the frames that were sent to the technician, as session.EventScreen. Frames carry only changes,
// so the whole picture is added from time to time as session.EventSnapshot, which is never sent.

// A replay of a recording begins at a seek point, which holds the whole picture. The next seek
// point is due when replaying from the last one would cost a player too much work. The unit of work
// is copying one pixel.
const (
	// seekWork is what a slow browser without a graphics card does in about half a second.
	seekWork = 500_000_000

	frameWork = 500_000 // for each frame
	byteWork  = 250     // for each byte of a frame
	tileWork  = 60      // for each pixel of a tile, which is a rectangle sent without loss
	videoWork = 10      // for each pixel of video

	// Seek points lie at least minSeekGap apart, and add at most seekRate bytes a second.
	minSeekGap = time.Second
	seekRate   = 250_000
)

// Subject marks this kind's recordings as desktop recordings. It implements session.Recordable.
func (*kind) Subject(session.Request) session.Subject {
	return session.Subject{Kind: session.DesktopRecording}
}

// recorder records a viewer's picture and the pointer's position. It never receives input, the
// clipboard or any other event. Its methods do nothing if the session is not recorded.
type recorder struct {
	sink    session.Recorder // nil if the session is not recorded
	buffer  []byte
	pointer image.Point // the last recorded position
	// work is what a player has to do from the last seek point to here.
	work          int64
	nextSeekPoint time.Time // the earliest time for the next seek point
}

func (r *recorder) addEvent(kind session.EventKind, e *warrenv1.ScreenEvent) {
	if message, err := eventMessage(e); err == nil { // the events below are a few bytes long
		r.sink.Add(kind, message)
	}
}

// addParts records a frame, split into messages as on the network.
func (r *recorder) addParts(kind session.EventKind, frame []byte) {
	_ = splitFrame(frame, r.buffer, func(message []byte) error { // this function does not fail
		r.buffer = message
		r.sink.Add(kind, message)
		return nil
	})
}

// beginPicture records the start of a black picture of that size, which is a seek point.
func (r *recorder) beginPicture(kind session.EventKind, size image.Point) {
	if r.sink == nil {
		return
	}

	r.sink.SeekPoint()
	ready := &warrenv1.ScreenReady{Width: uint32(size.X), Height: uint32(size.Y)}
	r.addEvent(kind, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Ready{Ready: ready}})
	r.pointer = image.Pt(-1, -1)
	r.work = 0
}

func (r *recorder) addPointer(at image.Point) {
	if r.sink == nil || at == r.pointer {
		return
	}

	r.pointer = at
	place := &warrenv1.ScreenPlace{X: int32(at.X), Y: int32(at.Y)}
	r.addEvent(session.EventScreen, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Pointer{Pointer: place}})
}

// addFrame records the frame that the encoder has just made. A predicted frame is recorded with
// zstd, so that a replay can begin at any seek point.
func (r *recorder) addFrame(encoder *tiles.Encoder, isVideo bool) {
	if r.sink == nil {
		return
	}

	pixelWork := int64(tileWork)
	if isVideo {
		pixelWork = videoWork
	}
	frame := encoder.StandaloneFrame()
	moved, painted := encoder.Pixels() // pixels copied within the picture, and pixels sent
	r.work += frameWork + byteWork*int64(len(frame)) + int64(moved) + pixelWork*int64(painted)
	r.addParts(session.EventScreen, frame)
}

// seekPointDue reports whether the next seek point should be recorded.
func (r *recorder) seekPointDue(now time.Time) bool {
	return r.sink != nil && r.work >= seekWork && !now.Before(r.nextSeekPoint)
}

// recordSeekPoint records the whole picture as the technician sees it, except for a region that is
// being sent as video. The caller must record a key frame for that region next.
func (v *viewer) recordSeekPoint(now time.Time) {
	r := &v.recorder
	r.beginPicture(session.EventSnapshot, v.region.Size())

	size := 0
	for frame := range v.encoder.Snapshot(v.motion.region) {
		size += len(frame)
		r.addParts(session.EventSnapshot, frame)
	}
	r.nextSeekPoint = now.Add(max(minSeekGap, time.Duration(size)*time.Second/seekRate))
}
