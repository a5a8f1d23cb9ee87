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
	// sessionEvery is how often is looked who is logged in to the display's session,
	// othersEvery the same for all, of which a server may have hundreds.
	sessionEvery = 250 * time.Millisecond
	othersEvery  = 2 * time.Second
	// mostDamage bounds the rectangles that wait for a viewer.
	mostDamage = 1024
)

// display is one viewer's helper, and what it has told.
type display struct {
	backend *Backend
	session winSession
	helper  *process
	woken   chan struct{}
	life    context.Context //nolint:containedctx // Source's calls have none; its cause wraps ErrGone
	end     context.CancelCauseFunc
	work    sync.WaitGroup

	// Of the goroutine that has the Source.
	shared  section
	grabbed []byte
	unread  bool // the helper has yet to hear that its last picture was read
	seated  bool

	mu      sync.Mutex
	all     []screen.Named
	others  bool // than were told
	changed bool // since Layout
	damage  []image.Rectangle
	pointer image.Point
	cursor  *screen.Cursor // nil once it is told
	seat    *seat
}

func (d *display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// watch ends the display with ctx, the helper or the session.
func (d *display) watch(ctx context.Context) {
	defer d.wake()
	own := time.NewTicker(sessionEvery)
	others := time.NewTicker(othersEvery)
	defer own.Stop()
	defer others.Stop()
	for {
		select {
		case <-d.life.Done():
			return
		case <-ctx.Done():
			d.end(screen.ErrGone)
		case <-d.helper.gone:
			d.list()
			d.end(errHelperEnded)
		case <-own.C:
			_, _ = d.current()
		case <-others.C:
			d.list()
		}
	}
}

// list looks what displays there are.
func (d *display) list() {
	all, _ := d.backend.sessions(allSessions) // none, where they cannot be listed
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := named(all); !slices.Equal(now, d.all) {
		d.all = now
		d.others = true
		d.wake()
	}
}

// current is the session as it is now. Where it has left the screen or is another person's,
// the display ends.
func (d *display) current() (winSession, error) {
	found, err := d.backend.sessions(d.session.id)
	if i := slices.IndexFunc(found, d.session.is); i >= 0 {
		return found[i], context.Cause(d.life)
	}
	d.list()
	d.end(errors.Join(fmt.Errorf("the session has left the screen or has another user: %w", screen.ErrGone), err))
	return winSession{}, context.Cause(d.life)
}

// hear takes the helper's reports.
func (d *display) hear(r report) {
	if r.Log != "" {
		d.backend.cfg.Log.Info("screen is captured", "display", d.Name(), "by", r.Log)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.Picture != nil {
		d.changed = false
		d.damage = nil
	}
	d.changed = d.changed || r.Changed
	if d.damage = append(d.damage, r.Damage...); len(d.damage) > mostDamage {
		d.damage = []image.Rectangle{bounds(d.damage)}
	}
	if r.Pointer != nil {
		d.pointer = *r.Pointer
	}
	if r.Cursor != nil {
		d.cursor = r.Cursor
	}
	if d.seat != nil {
		d.seat.hear(r)
	}
	if r.Changed || len(r.Damage) > 0 || r.Cursor != nil {
		d.wake()
	}
}

func bounds(all []image.Rectangle) (out image.Rectangle) {
	for _, r := range all {
		out = out.Union(r)
	}
	return out
}

func (d *display) Name() string           { return d.session.name() }
func (d *display) Owner() string          { return d.session.user }
func (d *display) Woken() <-chan struct{} { return d.woken }

func (d *display) Displays() ([]screen.Named, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	others := d.others
	d.others = false
	return d.all, others
}

func (d *display) Layout() (screen.Layout, error) {
	answer, err := d.helper.ask(d.life, request{Op: opLayout})
	if err == nil {
		d.shared.close()
		d.shared, err = adopt(d.helper.handle, answer.Picture.Section, answer.Picture.Size)
	}
	if errors.Is(err, screen.ErrGone) {
		return screen.Layout{}, err
	}
	if err != nil {
		return screen.Layout{}, unreachable(err)
	}
	l := screen.Layout{Size: d.shared.Size, Monitors: answer.Picture.Monitors, Limits: []words.Sentence{words.NoVideoOnWindows.Say()}}
	if !isSystem() {
		l.Limits = append(l.Limits, words.NotAService.Say())
	}
	l.Displays, _ = d.Displays()
	return l, nil
}

// stale is why the last Layout no longer holds, d.mu held.
func (d *display) stale() error {
	if d.life.Err() == nil && d.changed {
		return screen.ErrChanged
	}
	return context.Cause(d.life)
}

func (d *display) Damage() ([]image.Rectangle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	damage := d.damage
	d.damage = nil
	d.unread = d.unread || len(damage) > 0
	return damage, d.stale()
}

// Grab may copy pixels that the helper is writing. It reports them as damage afterwards.
func (d *display) Grab(r image.Rectangle) ([]byte, error) {
	d.mu.Lock()
	err := d.stale()
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}
	d.grabbed = d.grabbed[:0]
	for y := r.Min.Y; y < r.Max.Y; y++ {
		d.grabbed = append(d.grabbed, d.shared.Row(r, y)...)
	}
	if d.unread {
		d.unread = false
		d.helper.post(request{Op: opTaken})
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
	return c, changed, context.Cause(d.life)
}

func (d *display) Pointer() (image.Point, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pointer, context.Cause(d.life)
}

// Resize refuses: a person's monitor must not change because somebody looks.
func (*display) Resize(image.Point) error { return screen.Unable(words.FixedSize.Say()) }

// Ask implements screen.Person. Only the session's own user is asked: at a log-in or lock
// screen, whoever passes by would answer for them.
func (d *display) Ask(ctx context.Context, w screen.Watching) error {
	if err := d.attended(); err != nil {
		return err
	}
	if err := d.show(ctx, request{Op: opAsk, Watching: w}); err != nil {
		return err
	}
	return d.attended()
}

func (d *display) attended() error {
	s, err := d.current()
	if err == nil && (s.user == "" || s.locked) {
		return screen.ErrNobody
	}
	return err
}

// Tell implements screen.Person.
func (d *display) Tell(ctx context.Context, w screen.Watching) error {
	row, back := d.backend.rows.Take(d.Name())
	defer back()
	err := d.show(ctx, request{Op: opTell, Watching: w, Row: row})
	if errors.Is(err, screen.ErrGone) { // so is the picture: nobody has taken the banner away
		<-ctx.Done()
	}
	return err
}

// show has a window shown until it is answered, or ctx or the display ends.
func (d *display) show(ctx context.Context, r request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(d.life, func() { cancel(context.Cause(d.life)) })()
	_, err := d.helper.await(ctx, r)
	return err
}

// Close has another helper let go of keys and buttons where this one could not.
func (d *display) Close() error {
	d.end(screen.ErrGone)
	d.work.Wait()
	d.shared.close()
	if d.helper.close() || !d.seated {
		return nil
	}
	if found, _ := d.backend.sessions(d.session.id); !slices.ContainsFunc(found, d.session.is) {
		return nil // nothing is held where no screen is
	}
	sweeper, err := d.backend.start(d.session, func(report) {})
	if err == nil {
		defer sweeper.close()
		_, err = sweeper.ask(context.Background(), request{Op: opSweep, Buttons: true})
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

// newSection makes the helper's.
func newSection(size image.Point) (section, error) {
	h, err := windows.CreateFileMapping(windows.InvalidHandle, nil, windows.PAGE_READWRITE, 0, uint32(4*size.X*size.Y), nil)
	if err != nil {
		return section{}, fmt.Errorf("make shared memory: %w", err)
	}
	return mapSection(h, windows.FILE_MAP_WRITE, size)
}

// adopt opens a helper's for reading.
func adopt(helper, theirs windows.Handle, size image.Point) (section, error) {
	var h windows.Handle
	if err := windows.DuplicateHandle(helper, theirs, windows.CurrentProcess(), &h, windows.FILE_MAP_READ, false, 0); err != nil {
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
	return section{raster.Picture{Pix: memory(address, n), Stride: 4 * size.X, Size: size}, h, address}, nil
}

func (s *section) close() {
	if s.handle != 0 {
		_ = windows.UnmapViewOfFile(s.address)
		_ = windows.CloseHandle(s.handle)
	}
	*s = section{}
}
