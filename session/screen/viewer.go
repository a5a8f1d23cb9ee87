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

// viewer is the device's state of one remote desktop session, which shows one display on one
// technician's browser page. Its loop, run, collects the repainted areas (the damage), and sends
// them as frames of lossless tiles or of video. Everything else that the page is told is an event.
//
// Fields that no mutex guards belong to the goroutine of run.
type viewer struct {
	kind      *kind // view or control, with the state that all sessions share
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
	noVideoReason     *words.Sentence  // a message that says why video has failed; otherwise nil
	remainingDisplays []Named          // the displays that remain after this one has ended
	buffer            []byte           // reused for outgoing messages
	cursors           map[uint32]bool  // the IDs of the cursor shapes that the page has cached
	pointer           image.Point      // the last position that the page knows
	limits            []words.Sentence // what this session cannot do, and why

	// The earliest times at which each kind of update may be sent again.
	nextFrame   time.Time
	nextPointer time.Time
	nextQuality time.Time
	nextCursor  time.Time

	isBacklog      bool          // the damage is what a full frame has left over
	cursorDelayed  bool          // the cursor's shape must be checked at nextCursor
	layoutChanges  int           // since the last frame
	restartLimiter *rate.Limiter // limits restarts of the picture
	meter          trafficMeter

	viewersChanged atomic.Bool   // a technician has joined or left this display
	woken          chan struct{} // wakes the loop in run
	passwords      chan string   // a VNC password that the technician has typed

	lockOnLeaving Locker      // nil unless the screen is to be locked when the session ends
	block         *inputBlock // the last block of the local keyboard and mouse, or nil
	inputBlocked  atomic.Bool // it is in force
	toldBlocked   bool        // what the page knows of that

	held    atomic.Bool // the session needs a notice that is not on the screen
	wasHeld bool        // since the last update

	sendMu sync.Mutex // one message at a time

	inputs      chan *warrenv1.ScreenInput // queued for the seat
	seatMu      contextMutex               // serialises the calls of seat
	mayHoldKeys bool                       // guarded by seatMu; a key or button may be down
	copyRefused bool                       // guarded by seatMu; the clipboard lacks the viewer's last copy
	seat        Seat                       // keyboard and pointer; nil if input is not accepted

	mu            sync.Mutex
	frames        *frameWindow         // limits the unacknowledged frames
	pendingView   *warrenv1.ScreenView // a requested change of size or monitor
	wishes        safeguardWishes
	desiredMode   video.Wish       // automatic, lossless or video
	notes         []words.Sentence // messages that wait to be shown to the technician
	viewerPointer image.Point      // where the technician has put the pointer

	decodesPredicted bool // guarded by mu; the page has said that it knows tiles.CodecPredicted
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
		kind: k, stream: s, request: r, options: options, startedAt: time.Now(),
		frames:         newFrameWindow(),
		passwords:      make(chan string, 1),
		cursors:        map[uint32]bool{},
		woken:          make(chan struct{}, 1),
		seatMu:         make(contextMutex, 1),
		inputs:         make(chan *warrenv1.ScreenInput, maxQueuedInputs),
		monitor:        options.GetMonitor(),
		recorder:       recorder{sink: r.Recorder},
		pointer:        image.Pt(-1, -1),
		viewerPointer:  image.Pt(-1, -1),
		restartLimiter: rate.NewLimiter(rate.Every(restartInterval), restartBurst),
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
	wasJustRefused := v.kind.viewers.checkNotBlocked(v.request.Technician) != nil
	v.display, err = v.kind.viewers.cfg.Backend.Open(ctx, Want{
		Display: v.options.GetDisplay(), Virtual: v.options.GetVirtual(), Size: size, Host: v.request.Host, Password: v.askPassword,
		From: v.request.From, Consent: v.request.Rights.Consent, NoticeOptional: v.request.Rights.NoticeOptional,
		Wake: v.kind.verb == Control && !wasJustRefused,
	})
	if err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, ErrGone) {
			v.remainingDisplays, _ = v.display.Displays()
		}
		v.closeSeat()
		v.lockIfWanted(ctx)
		v.endBlock()
		v.motion.close()
		err = errors.Join(err, v.display.Close())
		if v.encoder != nil {
			v.encoder.Close()
		}
	}()

	// Get the local user's consent if it is required, and show them a notice of the session.
	// activeCtx cancels calls that block on the page before the seat and the display close.
	activeCtx, cancelActive := context.WithCancel(ctx)
	noticeGone, err := v.askAndNotify(activeCtx)
	defer func() {
		cancelActive()
		if noticeGone != nil {
			<-noticeGone
		}
	}()
	if err != nil {
		return err
	}

	// Announce the session to the display's other viewers, and name the display in its details.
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

	// Begin the first picture: the page learns its size, and all pixels count as damaged.
	v.auditNote(displayLabel(v.display) + " is shown")
	if err := v.restartPicture(ctx); err != nil {
		return err
	}
	return v.runSendLoop(ctx)
}

// runSendLoop sends updates whenever the display has changed, wake is called, or an update is due.
func (v *viewer) runSendLoop(ctx context.Context) error {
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
	if errors.Is(err, ErrUnable) { // the display takes no input; go on without, and tell the technician why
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
	if v.held.Load() {
		return v.followHeldDisplay()
	}
	if v.wasHeld { // its damage was dropped
		v.wasHeld = false
		return 0, v.restartPicture(ctx)
	}

	if err := v.sendPendingEvents(ctx, now); err != nil {
		return 0, err
	}

	// Each of the three steps may find that the display's size or monitors have changed
	// (ErrChanged), which restarts the picture.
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
	return v.timeUntilNextUpdate(now), nil
}

// timeUntilNextUpdate returns how long the loop may sleep until the pointer, the cursor's shape,
// tiles or video are due. A frame that congestion holds back does not count, because the next
// acknowledgement wakes the loop.
func (v *viewer) timeUntilNextUpdate(now time.Time) time.Duration {
	next := v.nextPointer
	if v.cursorDelayed && v.nextCursor.Before(next) {
		next = v.nextCursor
	}
	if v.damage.dirty && v.nextFrame.Before(next) && v.frameBudget(now) > 0 {
		next = v.nextFrame
	}
	if m := v.motion; m.videoWaiting() && m.clock.next.Before(next) && v.canEncodeVideo(now) {
		next = m.clock.next
	} else if m.pending != nil && v.videoSendTime(now).Before(next) {
		next = v.videoSendTime(now)
	}
	return max(time.Until(next), 0)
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
	if err := v.updateSafeguards(ctx); err != nil {
		return err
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
