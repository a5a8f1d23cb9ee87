package screen

import (
	"context"
	"errors"
	"image"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/tiles"
	"warren/session/screen/video"
	"warren/session/screen/words"
)

const (
	// frameInterval is the shortest time between two grabs. It matches a browser's refresh rate.
	frameInterval = time.Second / 60
	// pointerInterval is how often the pointer's position is polled.
	pointerInterval = 50 * time.Millisecond
	// qualityInterval is how often the viewer gets a quality report.
	qualityInterval = time.Second
	// ownFrameArea is the size, in pixels, from which a rectangle gets a frame to itself. Scrolling
	// is detected only in a frame's first rectangle.
	ownFrameArea = 1 << 19
	// maxLayoutChanges limits how often a display may change in a row without a frame in between.
	maxLayoutChanges = 100
	// restartInterval and restartBurst limit how often the picture restarts. Each restart allocates
	// a whole picture here and in the browser, and a virtual display is resized continuously while
	// the technician drags their window.
	restartInterval = 200 * time.Millisecond
	restartBurst    = 20
)

// viewer is the device's state of one session, which shows one display to one technician. Fields
// that no mutex guards belong to the goroutine of run.
type viewer struct {
	kind      *kind
	stream    session.Stream
	request   session.Request
	options   *warrenv1.ScreenRequest
	cancel    context.CancelCauseFunc // ends the session
	startedAt time.Time

	display           Display
	layout            Layout
	monitor           uint32          // counted from 1; 0 is the whole display
	region            image.Rectangle // the part of the display that is shown, called the picture
	encoder           *tiles.Encoder
	damage            *damageMap // areas still to be sent as lossless tiles
	motion            *motion    // the region that is sent as video
	recorder          recorder
	noVideo           *words.Sentence // why this session has no video
	remainingDisplays []Named         // the displays that remain after this one has ended
	buffer            []byte
	cursors           map[uint32]bool // the IDs of the shapes that the viewer has cached
	pointer           image.Point
	limits            []words.Sentence // what this session cannot do, and why

	nextFrame, nextPointer, nextQuality time.Time
	nextCursor                          time.Time
	cursorDelayed                       bool
	layoutChanges                       int           // since the last frame
	restartLimiter                      *rate.Limiter // limits restarts of the picture
	meter                               trafficMeter

	viewersChanged atomic.Bool
	woken          chan struct{}
	passwords      chan string

	sendMu sync.Mutex // one message at a time

	inputs  chan *warrenv1.ScreenInput // queued for the seat
	seatMu  contextMutex               // serialises the calls of seat
	pressed bool                       // guarded by seatMu; a key or button may be down
	seat    Seat                       // keyboard and pointer; nil if input is not accepted

	mu            sync.Mutex
	pacer         *pacer
	pendingView   *warrenv1.ScreenView // a requested change of size or monitor
	desiredMode   video.Wish           // automatic, lossless or video
	notes         []words.Sentence     // queued for the viewer
	viewerPointer image.Point          // where the viewer has put the pointer
}

// contextMutex is a mutex whose wait can be cancelled.
type contextMutex chan struct{}

func (m contextMutex) Lock()   { m <- struct{}{} }
func (m contextMutex) Unlock() { <-m }

// lockContext is like Lock, but gives up when ctx ends.
func (m contextMutex) lockContext(ctx context.Context) error {
	select {
	case m <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func newViewer(k *kind, s session.Stream, r session.Request, options *warrenv1.ScreenRequest) *viewer {
	return &viewer{
		kind: k, stream: s, request: r, options: options, startedAt: time.Now(), pacer: newPacer(), passwords: make(chan string, 1),
		cursors: map[uint32]bool{}, woken: make(chan struct{}, 1), seatMu: make(contextMutex, 1), inputs: make(chan *warrenv1.ScreenInput, maxQueuedInputs), monitor: options.GetMonitor(),
		recorder: recorder{sink: r.Recorder},
		pointer:  image.Pt(-1, -1), viewerPointer: image.Pt(-1, -1), restartLimiter: rate.NewLimiter(rate.Every(restartInterval), restartBurst),
	}
}

func (v *viewer) wake() {
	select {
	case v.woken <- struct{}{}:
	default:
	}
}

// run shows the display until ctx ends, or the display does.
func (v *viewer) run(ctx context.Context) (err error) {
	size := image.Pt(int(v.options.GetMaxWidth()), int(v.options.GetMaxHeight()))
	v.display, err = v.kind.viewers.cfg.Backend.Open(ctx, Want{
		Display: v.options.GetDisplay(), Virtual: v.options.GetVirtual(), Size: size, Host: v.request.Host, Password: v.askPassword,
		Consent: v.request.Rights.Consent,
	})
	if err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, ErrGone) {
			v.remainingDisplays, _ = v.display.Displays()
		}
		v.closeSeat()
		v.motion.close()
		err = errors.Join(err, v.display.Close())
		if v.encoder != nil {
			v.encoder.Close()
		}
	}()

	// Calls that block on the viewer are cancelled before the seat and the display close.
	activeCtx, cancelActive := context.WithCancel(ctx)
	noticeGone, err := v.askAndNotify(activeCtx)
	if err != nil {
		cancelActive()
		return err
	}
	defer func() {
		cancelActive()
		<-noticeGone
	}()

	leave := v.kind.viewers.addViewer(v)
	defer leave()
	if v.request.Detail != nil {
		v.request.Detail(v.display.Name())
	}

	if v.options.GetResize() {
		if err := v.resizeDisplay(size); err != nil {
			return err
		}
	}
	if err := v.openSeat(activeCtx); err != nil {
		return err
	}

	v.auditNote(displayLabel(v.display) + " is shown")
	if err := v.restartPicture(ctx); err != nil {
		return err
	}

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-v.display.Woken():
		case <-v.woken:
		case <-timer.C:
		}

		wait, err := v.sendUpdates(ctx, time.Now())
		if err != nil {
			return err
		}
		timer.Reset(wait)
	}
}

// openSeat opens the display's keyboard and pointer, if this is a control session.
func (v *viewer) openSeat(ctx context.Context) error {
	if v.kind.verb != Control {
		return nil
	}

	seat, err := v.display.Seat(ctx, SeatOptions{
		Request: v.request, Say: v.queueNote, Emit: func(e *warrenv1.ScreenEvent) error { return v.sendEvent(ctx, e) },
	})
	if errors.Is(err, ErrUnable) {
		v.limits = append(v.limits, SentenceOf(err))
		return nil
	}
	if err != nil {
		return err
	}

	v.seatMu.Lock()
	defer v.seatMu.Unlock()
	v.seat = seat
	return nil
}

// closeSeat closes the seat, if there is one.
func (v *viewer) closeSeat() {
	v.seatMu.Lock()
	defer v.seatMu.Unlock()
	if v.seat != nil {
		if err := v.seat.Close(); err != nil {
			v.kind.viewers.cfg.Log.Warn("seat did not close in order", "session", v.request.ID.String(), "error", err)
		}
		v.seat = nil
	}
}

// sendUpdates sends the events and frames that are due, and returns the time until more are due.
func (v *viewer) sendUpdates(ctx context.Context, now time.Time) (time.Duration, error) {
	if err := v.sendPendingEvents(ctx, now); err != nil {
		return 0, err
	}

	damage, err := v.display.Damage()
	if errors.Is(err, ErrChanged) {
		return v.handleDisplayChange(ctx, now)
	}
	if err != nil {
		return 0, err
	}
	for _, r := range damage {
		v.addDamage(now, r.Intersect(v.region).Sub(v.region.Min))
	}

	if err := v.updateVideo(ctx, now); err != nil {
		if errors.Is(err, ErrChanged) {
			return v.handleDisplayChange(ctx, now)
		}
		return 0, err
	}

	if v.damage.dirty && !now.Before(v.nextFrame) {
		err := v.sendTiles(ctx, now)
		if errors.Is(err, ErrChanged) {
			return v.handleDisplayChange(ctx, now)
		}
		if err != nil {
			return 0, err
		}
	}

	next := v.nextPointer
	if v.cursorDelayed && v.nextCursor.Before(next) {
		next = v.nextCursor
	}
	if v.damage.dirty && v.nextFrame.Before(next) && v.frameBudget(now) > 0 { // without a budget, an acknowledgement wakes the loop
		next = v.nextFrame
	}
	if m := v.motion; m.videoWaiting() && m.clock.next.Before(next) && v.canEncodeVideo(now) {
		next = m.clock.next
	} else if m.pending != nil && v.videoSendTime(now).Before(next) {
		next = v.videoSendTime(now)
	}
	return max(time.Until(next), 0), nil
}

// sendPendingEvents handles everything except frames: notes, a change of view, the lists of viewers
// and displays, the pointer and the quality report.
func (v *viewer) sendPendingEvents(ctx context.Context, now time.Time) error {
	v.mu.Lock()
	view := v.pendingView
	notes := v.notes
	v.pendingView = nil
	v.notes = nil
	v.mu.Unlock()

	for _, n := range notes {
		if err := v.sendEvent(ctx, NoteOf(n)); err != nil {
			return err
		}
	}
	if view != nil {
		if err := v.changeView(ctx, view); err != nil {
			return err
		}
	}

	if v.viewersChanged.Swap(false) {
		names := v.kind.viewers.technicianNames(v.display.Name())
		if err := v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Viewers{Viewers: &warrenv1.ScreenViewers{Technicians: names}}}); err != nil {
			return err
		}
	}
	if all, changed := v.display.Displays(); changed {
		if err := v.sendDisplays(ctx, all); err != nil {
			return err
		}
	}

	if err := v.sendCursor(ctx, now); err != nil {
		return err
	}
	if !now.Before(v.nextPointer) {
		v.nextPointer = now.Add(pointerInterval)
		if err := v.sendPointer(ctx); err != nil {
			return err
		}
	}
	return v.sendQuality(ctx, now)
}
