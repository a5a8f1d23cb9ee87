package win32

import (
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/raster"
	"warren/session/screen/words"
)

const (
	// sessionPollInterval is how often the user of the display's Windows session is checked.
	// displayPollInterval is the same for all sessions, of which a server may have hundreds.
	sessionPollInterval = 250 * time.Millisecond
	displayPollInterval = 2 * time.Second
	// maxDamageRects limits the changed rectangles that wait for a viewer. More are merged into
	// one.
	maxDamageRects = 1024
)

// display connects one remote desktop viewer to a Windows logon session. It runs in the node
// (warren's service). A helper process in that session captures the pixels into shared memory and
// sends reports, such as the changed areas (the damage). display collects the reports and signals
// Woken, and the viewer then fetches them with Damage, Grab and Cursor. It implements
// screen.Display.
type display struct {
	backend    *Backend
	session    winSession
	helper     *helperProcess
	woken      chan struct{}
	ctx        context.Context //nolint:containedctx // Source's calls have none; its cause wraps ErrGone
	cancel     context.CancelCauseFunc
	goroutines sync.WaitGroup

	// Only the goroutine that calls the screen.Source methods uses these fields.
	shared  section
	grabbed []byte // Grab's reusable buffer
	unread  bool   // the helper has not yet been told that its last frame was read
	hadSeat bool   // input was allowed, so keys may be down

	mu              sync.Mutex
	displays        []screen.Named
	displaysChanged bool // since the last call of Displays
	layoutChanged   bool // since Layout
	damage          []image.Rectangle
	pointer         image.Point
	cursor          *screen.Cursor   // a new shape that Cursor has not returned yet
	seat            *seat            // keyboard, pointer and clipboard; nil if the viewer may only look
	onBlocked       func()           // set while Block runs
	onBanner        func(shown bool) // set by Tell
}

func (d *display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// watchSession ends the display when ctx, the helper or the Windows session ends.
func (d *display) watchSession(ctx context.Context) {
	defer d.wake()
	sessionTicker := time.NewTicker(sessionPollInterval)
	displayTicker := time.NewTicker(displayPollInterval)
	defer sessionTicker.Stop()
	defer displayTicker.Stop()

	for {
		select {
		case <-d.ctx.Done():
			return
		case <-ctx.Done():
			d.cancel(screen.ErrGone)
		case <-d.helper.exited:
			d.refreshDisplays()
			d.cancel(errHelperEnded)
		case <-sessionTicker.C:
			_, _ = d.checkSession() // it ends the display itself on failure
		case <-displayTicker.C:
			d.refreshDisplays()
		}
	}
}

// refreshDisplays updates the list of the machine's displays.
func (d *display) refreshDisplays() {
	all, _ := d.backend.listSessions(allSessions) // an error counts as an empty list
	d.mu.Lock()
	defer d.mu.Unlock()
	if current := toDisplays(all); !slices.Equal(current, d.displays) {
		d.displays = current
		d.displaysChanged = true
		d.wake()
	}
}

// checkSession returns the current state of the Windows session. If it has left the screen or has
// another user, the display ends.
func (d *display) checkSession() (winSession, error) {
	found, err := d.backend.listSessions(d.session.id)
	if i := slices.IndexFunc(found, d.session.sameAs); i >= 0 {
		return found[i], context.Cause(d.ctx)
	}

	d.refreshDisplays()
	d.cancel(errors.Join(fmt.Errorf("the session has left the screen or has another user: %w", screen.ErrGone), err))
	return winSession{}, context.Cause(d.ctx)
}

// handleReport applies a report from the helper.
func (d *display) handleReport(r report) {
	if r.Log != "" {
		d.backend.cfg.Log.Info("screen is captured", "display", d.Name(), "by", r.Log)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if r.Picture != nil { // the response to Layout makes earlier changes obsolete
		d.layoutChanged = false
		d.damage = nil
	}
	d.layoutChanged = d.layoutChanged || r.Changed
	d.damage = append(d.damage, r.Damage...)
	if len(d.damage) > maxDamageRects {
		d.damage = []image.Rectangle{boundingBox(d.damage)}
	}

	if r.Pointer != nil {
		d.pointer = *r.Pointer
	}
	if r.Cursor != nil {
		d.cursor = r.Cursor
	}

	if r.Blocked && d.onBlocked != nil {
		d.onBlocked()
	}
	if r.BannerShown != nil && d.onBanner != nil {
		d.onBanner(*r.BannerShown)
	}
	if d.seat != nil {
		d.seat.handleReport(r)
	}
	if r.Changed || len(r.Damage) > 0 || r.Cursor != nil {
		d.wake()
	}
}

func boundingBox(all []image.Rectangle) (out image.Rectangle) {
	for _, r := range all {
		out = out.Union(r)
	}
	return out
}

func (d *display) Name() string           { return d.session.displayName() }
func (d *display) Owner() string          { return d.session.user }
func (d *display) Woken() <-chan struct{} { return d.woken }

func (d *display) Displays() ([]screen.Named, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := d.displaysChanged
	d.displaysChanged = false
	return d.displays, changed
}

// Layout has the helper start a new capture, maps its shared memory, and returns the picture's size
// and monitors. Limits holds messages that tell the technician what is not possible here.
func (d *display) Layout() (screen.Layout, error) {
	response, err := d.helper.sendWithTimeout(d.ctx, request{Op: opLayout})
	if err == nil {
		d.shared.close()
		d.shared, err = openHelperSection(d.helper.handle, response.Picture.Section, response.Picture.Size)
	}
	if errors.Is(err, screen.ErrGone) {
		return screen.Layout{}, err
	}
	if err != nil {
		return screen.Layout{}, unavailableError(err)
	}

	l := screen.Layout{Size: d.shared.Size, Monitors: response.Picture.Monitors, Limits: []words.Sentence{words.NoVideoOnWindows.Say()}}
	if !isSystem() {
		l.Limits = append(l.Limits, words.NotAService.Say())
	}
	l.Displays, _ = d.Displays()
	return l, nil
}

// checkState returns an error if the display has ended, or changed since the last Layout. The
// caller holds d.mu.
func (d *display) checkState() error {
	if d.ctx.Err() == nil && d.layoutChanged {
		return screen.ErrChanged
	}
	return context.Cause(d.ctx)
}

// Damage returns the areas that have changed since the last call.
func (d *display) Damage() ([]image.Rectangle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	damage := d.damage
	d.damage = nil
	d.unread = d.unread || len(damage) > 0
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
		d.grabbed = append(d.grabbed, d.shared.Row(r, y)...)
	}

	// The helper delays its next frame until this one is read, so a slow viewer slows the capture.
	if d.unread {
		d.unread = false
		d.helper.sendOneWay(request{Op: opFrameRead})
	}
	return d.grabbed, nil
}

func (d *display) Cursor() (c screen.Cursor, changed bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cursor != nil {
		c = *d.cursor
		changed = true
		d.cursor = nil
	}
	return c, changed, context.Cause(d.ctx)
}

func (d *display) Pointer() (image.Point, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pointer, context.Cause(d.ctx)
}

// Resize always refuses, because a session must not change the local user's monitor.
func (*display) Resize(image.Point) error { return screen.Unable(words.FixedSize.Say()) }

// Ask implements screen.Person. Only the session's own user is asked for consent: at a log-in or
// lock screen, any passer-by could answer for them.
func (d *display) Ask(ctx context.Context, w screen.Watching) error {
	if err := d.checkUserPresent(); err != nil {
		return err
	}
	if err := d.showWindow(ctx, request{Op: opAskConsent, Watching: w}); err != nil {
		return err
	}
	return d.checkUserPresent()
}

func (d *display) checkUserPresent() error {
	s, err := d.checkSession()
	if err == nil && (s.user == "" || s.locked) {
		return screen.ErrNobody
	}
	return err
}

// Tell implements screen.Person. It shows the banner that names the technician.
func (d *display) Tell(ctx context.Context, w screen.Watching, shown func(bool)) error {
	row, freeRow := d.backend.bannerRows.Take(d.Name())
	defer freeRow()

	d.mu.Lock()
	d.onBanner = shown
	d.mu.Unlock()

	err := d.showWindow(ctx, request{Op: opShowBanner, Watching: w, Row: row})
	if errors.Is(err, screen.ErrGone) {
		// The viewer is about to end with its display. Wait for that, or the caller would report
		// that somebody has removed the banner.
		<-ctx.Done()
	}
	return err
}

// AtLoginScreen implements screen.LoginScreen. A login ends the display.
func (d *display) AtLoginScreen() bool { return d.session.user == "" }

// showWindow has the helper show a window until it is answered, or ctx or the display ends.
func (d *display) showWindow(ctx context.Context, r request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(d.ctx, func() { cancel(context.Cause(d.ctx)) })()
	_, err := d.helper.sendAndWait(ctx, r)
	return err
}

// Close stops the helper. If it did not exit cleanly, a new helper releases the keys and buttons.
func (d *display) Close() error {
	d.cancel(screen.ErrGone)
	d.goroutines.Wait()
	d.shared.close()

	exitedCleanly := d.helper.close()
	if exitedCleanly || !d.hadSeat {
		return nil
	}
	if found, _ := d.backend.listSessions(d.session.id); !slices.ContainsFunc(found, d.session.sameAs) {
		return nil // without a screen, nothing is left to release
	}

	cleaner, err := d.backend.startHelper(d.session, func(report) {})
	if err == nil {
		defer cleaner.close()
		_, err = cleaner.sendWithTimeout(context.Background(), request{Op: opReleaseStuck, Buttons: true})
	}
	if err != nil {
		d.backend.cfg.Log.Warn("keys may have stayed down", "display", d.Name(), "error", err)
	}
	return nil
}

// section is a picture in memory that node and helper share.
type section struct {
	raster.Picture
	handle  windows.Handle
	address uintptr
}

// newSection creates the shared picture, in the helper.
func newSection(size image.Point) (section, error) {
	h, err := windows.CreateFileMapping(windows.InvalidHandle, nil, windows.PAGE_READWRITE, 0, uint32(4*size.X*size.Y), nil)
	if err != nil {
		return section{}, fmt.Errorf("make shared memory: %w", err)
	}
	return mapSection(h, windows.FILE_MAP_WRITE, size)
}

// openHelperSection maps the helper's shared picture into the node, read-only.
func openHelperSection(helper, helperSection windows.Handle, size image.Point) (section, error) {
	var h windows.Handle
	if err := windows.DuplicateHandle(helper, helperSection, windows.CurrentProcess(), &h, windows.FILE_MAP_READ, false, 0); err != nil {
		return section{}, fmt.Errorf("open shared memory: %w", err)
	}
	return mapSection(h, windows.FILE_MAP_READ, size)
}

func mapSection(h windows.Handle, access uint32, size image.Point) (section, error) {
	n := 4 * size.X * size.Y
	address, err := windows.MapViewOfFile(h, access, 0, 0, uintptr(n))
	if err != nil {
		_ = windows.CloseHandle(h)
		return section{}, fmt.Errorf("map shared memory: %w", err)
	}
	return section{raster.Picture{Pix: bytesAt(address, n), Stride: 4 * size.X, Size: size}, h, address}, nil
}

func (s *section) close() {
	if s.handle != 0 {
		_ = windows.UnmapViewOfFile(s.address)
		_ = windows.CloseHandle(s.handle)
	}
	*s = section{}
}
