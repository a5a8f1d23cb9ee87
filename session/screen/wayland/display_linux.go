package wayland

import (
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"sync"
	"time"

	"warren/session/screen"
	"warren/session/screen/internal/logind"
	"warren/session/screen/raster"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
)

const (
	// displayPollInterval is how often the machine's displays are listed while one is shown.
	displayPollInterval = 2 * time.Second
	// maxDamageRects limits the changed rectangles that wait for a viewer. More are merged into
	// one.
	maxDamageRects = 1024
)

// display connects one remote desktop session (a viewer) to a Wayland desktop. A helper process,
// which runs as the desktop's user, captures the pixels into shared memory and sends reports, such
// as the changed areas (the damage). display collects the reports and signals Woken, and the viewer
// then fetches them with Damage, Grab and Cursor. It implements screen.Display.
type display struct {
	logind.Desktop // locks the screen

	backend    *Backend
	endpoint   endpoint // the compositor's socket and owner
	desktop    string   // such as "GNOME"
	helper     *helperProcess
	woken      chan struct{}
	goroutines sync.WaitGroup

	// Only the viewer's goroutine, which calls the methods of screen.Source, uses these.
	options compositor.Options
	picture raster.Picture // the shared memory
	grabbed []byte         // Grab's reusable buffer

	mu              sync.Mutex
	displays        []screen.Named // the machine's displays
	displaysChanged bool           // since Displays last returned them
	captureEnded    bool           // the capture has ended since the last Layout
	stoppedByUser   bool           // the person at the desktop has ended the capture
	damage          []image.Rectangle
	pointer         image.Point
	cursor          *screen.Cursor   // nil once Cursor has returned it
	seat            *seat            // keyboard, pointer and clipboard; nil in a view-only session
	onBanner        func(shown bool) // set by Tell
}

// openDesktop starts a helper for a compositor, and has it check that the desktop can be shown.
func (b *Backend) openDesktop(ctx context.Context, target endpoint, want screen.Want) (screen.Display, error) {
	if target.rank == rankGreeter { // a login screen
		return nil, b.unavailableError(ctx, target, &screen.Unavailable{Said: words.LoginScreen.Say()})
	}

	d := &display{backend: b, endpoint: target, woken: make(chan struct{}, 1), pointer: image.Pt(-1, -1)}
	d.options = compositor.Options{Window: b.machine.window, Socket: target.socket, Size: want.Size, Wake: want.Wake}
	d.Desktop = logind.Desktop{PID: target.pid, Owns: func(s logind.Session) bool { return s.UID == target.uid && s.Type == "wayland" }}
	var err error
	d.helper, err = startProcess(b.cfg, target, d.handleReport)
	if err != nil {
		return nil, b.unavailableError(ctx, target, err)
	}

	d.displays = b.x11.Displays(ctx) // the list includes Wayland desktops
	d.goroutines.Go(func() { d.watchHelper(ctx) })

	response, err := d.helper.sendWithTimeout(request{Op: opGreet, Options: d.options})
	if err != nil {
		d.Close()
		return nil, b.unavailableError(ctx, target, err)
	}
	d.desktop = response.Desktop
	return d, nil
}

// unavailableError turns the reason why a desktop cannot be shown into a *screen.Unavailable, with
// a message for the technician (Said) and the displays that they could open instead.
func (b *Backend) unavailableError(ctx context.Context, target endpoint, err error) error {
	var unavailable *screen.Unavailable
	if !errors.As(err, &unavailable) {
		unavailable = &screen.Unavailable{Said: words.NoCapture.Say(err.Error())}
	}
	others := slices.DeleteFunc(b.x11.Displays(ctx), func(other screen.Named) bool { return other.Name == target.Name })
	return &screen.Unavailable{Said: unavailable.Said, Displays: others, Exists: true}
}

// watchHelper ends the display when ctx ends, and refreshes the list of displays until the helper
// is gone.
func (d *display) watchHelper(ctx context.Context) {
	defer d.wake()
	hangUp := func() { d.helper.failWith(context.Cause(ctx)) }
	// Hang up a moment after ctx ends, so that the seat can first release its keys.
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(exitTimeout, hangUp) })
	defer stopWatching()

	tick := time.NewTicker(displayPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-d.helper.gone:
			return
		case <-tick.C:
			d.refreshDisplays(ctx)
		}
	}
}

func (d *display) refreshDisplays(ctx context.Context) {
	all := d.backend.x11.Displays(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(all, d.displays) {
		d.displays = all
		d.displaysChanged = true
		d.wake()
	}
}

func (d *display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// handleReport applies an update from the helper.
func (d *display) handleReport(r report) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.captureEnded = d.captureEnded || r.Changed
	d.stoppedByUser = d.stoppedByUser || r.Stopped

	d.damage = append(d.damage, r.Damage...)
	if len(d.damage) > maxDamageRects {
		var bounds image.Rectangle
		for _, area := range d.damage {
			bounds = bounds.Union(area)
		}
		d.damage = []image.Rectangle{bounds}
	}

	if r.Pointer != nil {
		d.pointer = *r.Pointer
	}
	if r.Cursor != nil {
		d.cursor = r.Cursor
	}
	if r.BannerShown != nil && d.onBanner != nil {
		d.onBanner(*r.BannerShown)
	}
	if d.seat != nil {
		d.seat.handleReport(r)
	}
	d.wake()
}

func (d *display) Name() string           { return d.endpoint.Name }
func (d *display) Owner() string          { return d.endpoint.Owner }
func (d *display) Woken() <-chan struct{} { return d.woken }

// Displays returns the machine's displays, and whether they have changed since the last call.
func (d *display) Displays() ([]screen.Named, bool) {
	if d.helper.connectionError() != nil { // watchHelper no longer refreshes the list
		d.refreshDisplays(context.Background()) // bounded by its own short timeouts
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	changed := d.displaysChanged
	d.displaysChanged = false
	return d.displays, changed
}

// Layout has the helper start capturing, unless it already does, and returns the picture's size and
// monitors. It discards the damage, as the caller then grabs everything.
func (d *display) Layout() (screen.Layout, error) {
	d.mu.Lock()
	d.captureEnded = false
	d.damage = nil
	d.mu.Unlock()

	response, err := d.helper.sendWithTimeout(request{Op: opLayout, Options: d.options})
	if err == nil && response.Layout == nil {
		err = fmt.Errorf("%w: its helper described no picture", screen.ErrGone)
	}
	switch {
	case errors.Is(err, screen.ErrGone):
		d.helper.failWith(err)
		return screen.Layout{}, err
	case errors.Is(err, screen.ErrStopped):
		return screen.Layout{}, err
	case err != nil:
		return screen.Layout{}, d.backend.unavailableError(context.Background(), d.endpoint, err)
	}

	// Waking again after each change would keep the desktop from ever locking itself.
	d.options.Wake = false

	l := *response.Layout
	d.picture = raster.Picture{Pix: d.helper.pixels, Stride: 4 * l.Size.X, Size: l.Size}
	l.Displays, _ = d.Displays()
	return l, nil
}

// checkState returns an error if the capture has ended since the last Layout. The caller holds
// d.mu.
func (d *display) checkState() error {
	switch err := d.helper.connectionError(); {
	case d.stoppedByUser:
		return screen.ErrStopped
	case err == nil && d.captureEnded:
		return screen.ErrChanged // makes the viewer call Layout again
	default:
		return err
	}
}

// Damage returns the areas that have changed since the last call.
func (d *display) Damage() (damage []image.Rectangle, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, area := range d.damage {
		if area = area.Intersect(image.Rectangle{Max: d.picture.Size}); !area.Empty() {
			damage = append(damage, area)
		}
	}
	d.damage = nil
	return damage, d.checkState()
}

// Grab returns the pixels of r. It may copy them while the helper writes them, which is harmless
// because the helper then reports them as changed.
func (d *display) Grab(r image.Rectangle) ([]byte, error) {
	d.mu.Lock()
	err := d.checkState()
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}

	d.grabbed = d.grabbed[:0]
	for y := r.Min.Y; y < r.Max.Y; y++ {
		d.grabbed = append(d.grabbed, d.picture.Row(r, y)...)
	}
	return d.grabbed, nil
}

func (d *display) Cursor() (c screen.Cursor, changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cursor == nil {
		return c, false, nil
	}

	c = *d.cursor
	d.cursor = nil
	return c, true, nil
}

// Pointer returns (-1, -1) if the compositor paints the pointer into the picture.
func (d *display) Pointer() (image.Point, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.pointer.In(image.Rectangle{Max: d.picture.Size}) {
		return image.Pt(-1, -1), nil
	}
	return d.pointer, nil
}

// Resize always refuses, because a session must not change the local user's monitor.
func (*display) Resize(image.Point) error { return screen.Unable(words.FixedSize.Say()) }

// Ask implements screen.Person. It shows the consent dialog.
func (d *display) Ask(ctx context.Context, w screen.Watching) error {
	// The dialog suspends all technicians' input, so a helper must not be able to prolong it.
	ctx, cancel := context.WithTimeoutCause(ctx, screen.AskTime+requestTimeout, screen.ErrNoAnswer)
	defer cancel()
	_, err := d.helper.sendAndWait(ctx, request{Op: opAskConsent, Watching: w})
	return err
}

// Tell implements screen.Person. It shows the banner that names the technician.
func (d *display) Tell(ctx context.Context, w screen.Watching, shown func(bool)) error {
	row, release := d.backend.bannerRows.Take(d.Name())
	defer release()

	d.mu.Lock()
	d.onBanner = shown
	d.mu.Unlock()

	_, err := d.helper.sendAndWait(ctx, request{Op: opShowBanner, Watching: w, Row: row})
	if d.helper.connectionError() != nil {
		// The session is about to end with its helper. Wait for that, or the caller would report
		// that somebody has removed the banner.
		<-ctx.Done()
	}
	return err
}

func (d *display) Close() error {
	d.helper.close()
	d.goroutines.Wait()
	return nil
}
