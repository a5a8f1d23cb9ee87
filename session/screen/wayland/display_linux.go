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
	"warren/session/screen/raster"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
)

const (
	// othersEvery is how often the machine's displays are listed while one is shown.
	othersEvery = 2 * time.Second
	// mostDamage bounds the rectangles that wait for a viewer.
	mostDamage = 1024
)

// display is one viewer's helper, and what it has reported.
type display struct {
	backend *Backend
	place   place
	desktop string // such as "GNOME"
	helper  *process
	woken   chan struct{}
	work    sync.WaitGroup

	// Only the viewer's goroutine, which calls the methods of screen.Source, uses these.
	options compositor.Options
	picture raster.Picture
	grabbed []byte

	mu         sync.Mutex
	all        []screen.Named // the machine's displays
	allChanged bool           // since Displays last returned them
	changed    bool           // the capture has ended since the last Layout
	stopped    bool           // the person at the desktop has ended the capture
	damage     []image.Rectangle
	pointer    image.Point
	cursor     *screen.Cursor // nil once Cursor has returned it
	seat       *seat
}

// open starts a helper for a place, and has it find out whether the desktop can be shown.
func (b *Backend) open(ctx context.Context, at place, want screen.Want) (screen.Display, error) {
	if at.rank == greeter {
		return nil, b.refusal(ctx, at, &screen.Unavailable{Said: words.LoginScreen.Say()})
	}
	d := &display{backend: b, place: at, woken: make(chan struct{}, 1), pointer: image.Pt(-1, -1)}
	d.options = compositor.Options{Window: b.machine.window, Socket: at.socket, Size: want.Size}
	var err error
	d.helper, err = startProcess(b.cfg, at, d.hear)
	if err != nil {
		return nil, b.refusal(ctx, at, err)
	}
	d.all = b.x11.Displays(ctx)
	d.work.Go(func() { d.watch(ctx) })
	answer, err := d.helper.ask(request{Op: opGreet, Options: d.options})
	if err != nil {
		d.Close()
		return nil, b.refusal(ctx, at, err)
	}
	d.desktop = answer.Desktop
	return d, nil
}

// refusal turns the reason why a desktop cannot be shown into an *screen.Unavailable.
func (b *Backend) refusal(ctx context.Context, at place, err error) error {
	var no *screen.Unavailable
	if !errors.As(err, &no) {
		no = &screen.Unavailable{Said: words.NoCapture.Say(err.Error())}
	}
	others := slices.DeleteFunc(b.x11.Displays(ctx), func(other screen.Named) bool { return other.Name == at.Name })
	return &screen.Unavailable{Said: no.Said, Displays: others, Exists: true}
}

// watch ends the display with ctx, and keeps the list of displays until the helper is gone.
func (d *display) watch(ctx context.Context) {
	defer d.wake()
	hangUp := func() { d.helper.fail(context.Cause(ctx)) }
	// The seat gets a moment to release its keys.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(partingTime, hangUp) })()
	tick := time.NewTicker(othersEvery)
	defer tick.Stop()
	for {
		select {
		case <-d.helper.gone:
			return
		case <-tick.C:
			d.list(ctx)
		}
	}
}

func (d *display) list(ctx context.Context) {
	all := d.backend.x11.Displays(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(all, d.all) {
		d.all = all
		d.allChanged = true
		d.wake()
	}
}

func (d *display) wake() {
	select {
	case d.woken <- struct{}{}:
	default:
	}
}

// hear takes the helper's news.
func (d *display) hear(r report) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed = d.changed || r.Changed
	d.stopped = d.stopped || r.Stopped
	d.damage = append(d.damage, r.Damage...)
	if len(d.damage) > mostDamage {
		var around image.Rectangle
		for _, area := range d.damage {
			around = around.Union(area)
		}
		d.damage = []image.Rectangle{around}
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
	d.wake()
}

func (d *display) Name() string           { return d.place.Name }
func (d *display) Owner() string          { return d.place.Owner }
func (d *display) Woken() <-chan struct{} { return d.woken }

func (d *display) Displays() ([]screen.Named, bool) {
	if d.helper.failure() != nil {
		d.list(context.Background()) // bounded by its own short timeouts
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	changed := d.allChanged
	d.allChanged = false
	return d.all, changed
}

func (d *display) Layout() (screen.Layout, error) {
	d.mu.Lock()
	d.changed = false
	d.damage = nil
	d.mu.Unlock()
	answer, err := d.helper.ask(request{Op: opLayout, Options: d.options})
	if err == nil && answer.Layout == nil {
		err = fmt.Errorf("%w: its helper described no picture", screen.ErrGone)
	}
	switch {
	case errors.Is(err, screen.ErrGone):
		d.helper.fail(err)
		return screen.Layout{}, err
	case errors.Is(err, screen.ErrStopped):
		return screen.Layout{}, err
	case err != nil:
		return screen.Layout{}, d.backend.refusal(context.Background(), d.place, err)
	}
	l := *answer.Layout
	d.picture = raster.Picture{Pix: d.helper.pixels, Stride: 4 * l.Size.X, Size: l.Size}
	l.Displays, _ = d.Displays()
	return l, nil
}

// stale is why the last Layout no longer holds, d.mu held.
func (d *display) stale() error {
	switch err := d.helper.failure(); {
	case d.stopped:
		return screen.ErrStopped
	case err == nil && d.changed:
		return screen.ErrChanged
	default:
		return err
	}
}

func (d *display) Damage() (damage []image.Rectangle, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, area := range d.damage {
		if area = area.Intersect(image.Rectangle{Max: d.picture.Size}); !area.Empty() {
			damage = append(damage, area)
		}
	}
	d.damage = nil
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

// Resize refuses: a person's monitor must not change because somebody looks.
func (*display) Resize(image.Point) error { return screen.Unable(words.FixedSize.Say()) }

// Ask implements screen.Person.
func (d *display) Ask(ctx context.Context, w screen.Watching) error {
	// A question suspends the input of all technicians, so a helper must not be able to prolong it.
	ctx, cancel := context.WithTimeoutCause(ctx, screen.AskTime+answerTime, screen.ErrNoAnswer)
	defer cancel()
	_, err := d.helper.await(ctx, request{Op: opAsk, Watching: w})
	return err
}

// Tell implements screen.Person.
func (d *display) Tell(ctx context.Context, w screen.Watching) error {
	row, release := d.backend.rows.Take(d.Name())
	defer release()
	_, err := d.helper.await(ctx, request{Op: opTell, Watching: w, Row: row})
	if d.helper.failure() != nil { // the picture is gone too, so nobody has taken the notice away
		<-ctx.Done()
	}
	return err
}

func (d *display) Close() error {
	d.helper.close()
	d.work.Wait()
	return nil
}
