package screen

import (
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"strconv"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
)

// A viewer is one remote desktop session. Its picture is the part of the display that it shows:
// one monitor, or all of them. Whenever the display's size or monitors (its layout) or the chosen
// monitor change, the picture restarts: the technician's page gets a Ready event, clears its canvas
// and receives all pixels again. A note is a short message that the page shows to the technician.

// changeView applies the viewer's request for another size or monitor. A change of monitor is
// postponed if the picture has restarted too often.
func (v *viewer) changeView(ctx context.Context, view *warrenv1.ScreenView) error {
	if view.GetResize() && view.GetWidth() > 0 && view.GetHeight() > 0 {
		if err := v.resizeDisplay(image.Pt(int(view.GetWidth()), int(view.GetHeight()))); err != nil {
			return err
		}
	}

	if view.GetMonitor() == v.monitor {
		return nil
	}
	if !v.restartLimiter.Allow() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.pendingView == nil { // otherwise a newer request wins
			v.pendingView = &warrenv1.ScreenView{Monitor: view.GetMonitor()}
		}
		return nil
	}

	v.monitor = view.GetMonitor()
	return v.restartPicture(ctx)
}

// resizeDisplay fits the display to the viewer's size. If that is impossible or not allowed, the
// viewer gets a note, and the session continues.
func (v *viewer) resizeDisplay(size image.Point) error {
	if size.X == 0 || size.Y == 0 {
		return nil
	}
	if v.kind.verb != Control { // resizing moves the local user's windows
		v.queueNote(words.ViewKeepsSize.Say())
		return nil
	}

	err := v.display.Resize(size)
	if errors.Is(err, ErrUnable) {
		v.queueNote(SentenceOf(err))
		return nil
	}
	return err
}

// handleDisplayChange restarts the picture after the display's layout has changed, unless it has
// restarted too often. It returns the time to wait before the next update.
func (v *viewer) handleDisplayChange(ctx context.Context, now time.Time) (time.Duration, error) {
	if !v.restartLimiter.AllowN(now, 1) {
		return restartInterval, nil
	}
	return frameInterval, v.restartPicture(ctx)
}

// restartPicture reads the display's layout and begins a new picture with a new encoder. It runs at
// the start, and whenever the display or the chosen monitor changes.
func (v *viewer) restartPicture(ctx context.Context) error {
	v.layoutChanges++
	if v.layoutChanges > maxLayoutChanges {
		return fmt.Errorf("the display changes without end: %w", ErrGone)
	}

	layout, err := v.display.Layout()
	if err != nil {
		return err
	}
	v.layout = layout

	// Choose the region to show. Monitors count from 1, and 0 is the whole display.
	if int(v.monitor) > len(layout.Monitors) {
		v.queueNote(words.NoMonitor.Say(strconv.FormatUint(uint64(v.monitor), 10)))
		v.monitor = 0
	}
	v.region = image.Rectangle{Max: layout.Size}
	if v.monitor > 0 {
		v.region = layout.Monitors[v.monitor-1].Bounds
	}

	// Replace the encoder. In a recording, the first picture begins as a snapshot event, which a
	// player shows whatever its time, so that the replay is black until the first frame. Later
	// restarts are ordinary events.
	recordAs := session.EventSnapshot
	if v.encoder != nil {
		recordAs = session.EventScreen
		v.encoder.Close()
	}
	if v.encoder, err = tiles.NewEncoder(v.region.Size(), v.lastFrameNumber()); err != nil {
		return err
	}

	// End any video, and mark all pixels and the pointer's position as not yet sent.
	v.recorder.beginPicture(recordAs, v.region.Size())
	v.motion.close()
	v.motion = newMotion(v.region.Size(), time.Now())
	v.damage = newDamageMap(v.region.Size())
	v.damage.add(image.Rectangle{Max: v.region.Size()})
	v.pointer = image.Pt(-1, -1)

	// Tell the seat (keyboard and pointer) which region pointer positions now refer to.
	v.seatMu.Lock()
	if v.seat != nil {
		v.seat.Look(v.region)
	}
	v.seatMu.Unlock()

	if err := v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Ready{Ready: v.readyEvent()}}); err != nil {
		return err
	}
	v.wake()
	return nil
}

// lastFrameNumber returns the number of the last frame, or 0 before the first.
func (v *viewer) lastFrameNumber() uint32 {
	if v.encoder == nil {
		return 0
	}
	return v.encoder.Number()
}

// readyEvent describes the new picture to the viewer: its size, the monitors and displays, and what
// the session can do.
func (v *viewer) readyEvent() *warrenv1.ScreenReady {
	out := &warrenv1.ScreenReady{
		Display: v.display.Name(), Width: uint32(v.region.Dx()), Height: uint32(v.region.Dy()),
		Monitor: v.monitor, Owner: v.display.Owner(), Recorded: v.request.Recorder != nil, Virtual: v.layout.Virtual,
	}

	// Each limitation is listed twice: in English (Limits), and in translatable form (Said).
	for _, limitation := range slices.Concat(v.layout.Limits, v.limits) {
		out.Limits = append(out.Limits, limitation.String())
		out.Said = append(out.Said, sentenceToProto(limitation))
	}
	for i, m := range v.layout.Monitors[:min(len(v.layout.Monitors), MaxMonitors)] {
		out.Monitors = append(out.Monitors, &warrenv1.ScreenMonitor{
			Id: uint32(i + 1), Name: m.Name, Primary: m.Primary,
			X: int32(m.Bounds.Min.X), Y: int32(m.Bounds.Min.Y), Width: uint32(m.Bounds.Dx()), Height: uint32(m.Bounds.Dy()),
		})
	}
	out.Displays = displaysToProto(v.layout.Displays)
	_, out.CanLock = v.locker()
	_, out.CanBlock = v.blocker()

	v.seatMu.Lock()
	defer v.seatMu.Unlock()
	if v.seat != nil {
		out.Control = true
		out.ClipboardIn, out.ClipboardOut = v.seat.Clipboard()
	}
	return out
}
