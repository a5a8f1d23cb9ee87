package screen

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/words"
)

// Besides frames of pixels, a remote desktop session sends events to its viewer, the technician's
// page: notes (short messages to display), the pointer's position and quality reports.

// trafficMeter counts the frames and bytes sent to a viewer since the last quality report.
type trafficMeter struct {
	bytes, frames int
	since         time.Time
	idleReported  bool // the viewer already knows that no frames are being sent
}

// sentenceToProto converts a translatable message, a code with arguments, to its wire form.
func sentenceToProto(s words.Sentence) *warrenv1.Said {
	return &warrenv1.Said{Code: string(s.Code), Args: s.Args}
}

// NoteOf returns the event that shows a viewer the note s.
func NoteOf(s words.Sentence) *warrenv1.ScreenEvent {
	return &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Note{Note: &warrenv1.ScreenNote{Text: s.String(), Said: sentenceToProto(s)}}}
}

// queueNote queues a note for the viewer, or drops it if too many are waiting.
func (v *viewer) queueNote(note words.Sentence) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.notes) < 8 {
		v.notes = append(v.notes, note)
	}
	v.wake()
}

// sendEvent encodes an event and sends it to the viewer.
func (v *viewer) sendEvent(ctx context.Context, e *warrenv1.ScreenEvent) error {
	m, err := eventMessage(e)
	if err != nil {
		return err
	}
	return v.sendMessage(ctx, m)
}

// sendMessage writes to the stream. All messages for the viewer pass through it, one at a time.
func (v *viewer) sendMessage(ctx context.Context, message []byte) error {
	v.sendMu.Lock()
	defer v.sendMu.Unlock()
	return v.stream.Send(ctx, message)
}

// sendPointer sends the pointer's position if somebody other than the viewer has moved it.
func (v *viewer) sendPointer(ctx context.Context) error {
	at, err := v.display.Pointer()
	if err != nil {
		return err
	}
	at = at.Sub(v.region.Min)
	v.recorder.addPointer(at)

	v.mu.Lock()
	movedByViewer := at == v.viewerPointer
	v.mu.Unlock()
	if at == v.pointer || movedByViewer {
		v.pointer = at
		return nil
	}

	v.pointer = at
	return v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Pointer{Pointer: &warrenv1.ScreenPlace{X: int32(at.X), Y: int32(at.Y)}}})
}

// sendQuality reports the bit rate, frame rate, round trip and encoding every qualityInterval. An
// idle picture is reported only once.
func (v *viewer) sendQuality(ctx context.Context, now time.Time) error {
	if now.Before(v.nextQuality) {
		return nil
	}

	traffic := v.meter
	v.meter = trafficMeter{since: now, idleReported: traffic.frames == 0}
	v.nextQuality = now.Add(qualityInterval)
	stillIdle := traffic.frames == 0 && traffic.idleReported
	if stillIdle || traffic.since.IsZero() {
		return nil
	}

	v.mu.Lock()
	rtt := v.frames.rtt
	v.mu.Unlock()

	q := &warrenv1.ScreenQuality{
		KbitS:   uint32(float64(traffic.bytes) * 8 / 1000 / now.Sub(traffic.since).Seconds()),
		FramesS: uint32(float64(traffic.frames)/now.Sub(traffic.since).Seconds() + 0.5), RttMs: uint32(rtt.Milliseconds()),
	}
	v.describeEncoding(q)
	return v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Quality{Quality: q}})
}
