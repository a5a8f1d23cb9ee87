package wayland

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"warren/session/screen"
	"warren/session/screen/notice"
	"warren/session/screen/words"
	"warren/session/screen/x11"
)

// Backend opens this machine's Wayland desktops and X displays.
type Backend struct {
	cfg     Config
	machine machine
	x11     *x11.Backend
	rows    notice.Rows
}

// New makes the backend.
func New(cfg Config) *Backend {
	b := &Backend{cfg: cfg, machine: thisMachine()}
	b.x11 = x11.New(x11.Config{Folder: cfg.HeldFolder, Helper: cfg.Helper, Compositors: b.compositors})
	return b
}

func (b *Backend) compositors(ctx context.Context) (desktops []screen.Named, pids []int32) {
	for _, p := range b.machine.places(ctx) {
		if p.rank != greeter {
			desktops = append(desktops, p.Named)
		}
		pids = append(pids, p.pid)
	}
	return desktops, pids
}

// Open implements screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Display != "" && !isWaylandName(want.Display) {
		return b.x11.Open(ctx, want)
	}
	places := b.machine.places(ctx)
	if want.Display == "" {
		return b.openBest(ctx, places, want)
	}
	i := slices.IndexFunc(places, func(p place) bool { return p.Name == want.Display })
	if i < 0 {
		return b.x11.Open(ctx, want) // which says what there is instead
	}
	return b.open(ctx, places[i], want)
}

// openBest opens the desktop that is on the screen, or else an X display, or else any desktop.
func (b *Backend) openBest(ctx context.Context, places []place, want screen.Want) (screen.Display, error) {
	if len(places) == 0 {
		return b.x11.Open(ctx, want)
	}
	var refusal error
	if places[0].rank <= onScreen {
		d, err := b.open(ctx, places[0], want)
		// A locked desktop is the one that was meant, so no other is shown in its place.
		if err == nil || says(err, words.Locked) {
			return d, err
		}
		refusal = err
		places = places[1:]
	}
	if d, err := b.x11.Open(ctx, want); err == nil {
		return d, nil
	}
	for _, p := range places {
		d, err := b.open(ctx, p, want)
		if err == nil {
			return d, nil
		}
		if refusal == nil {
			refusal = err
		}
	}
	return nil, refusal
}

func says(err error, code words.Code) bool {
	var no *screen.Unavailable
	return errors.As(err, &no) && no.Said.Code == code
}

// Look tries the machine's desktops and displays. It names those that open and their kinds, and
// says why the first of the others does not.
func (b *Backend) Look(ctx context.Context) (open []string, why error) {
	places := b.machine.places(ctx)
	for _, p := range places {
		d, err := b.open(ctx, p, screen.Want{})
		if err == nil {
			open = append(open, fmt.Sprintf("%s (%s on Wayland)", p.Name, d.(*display).desktop))
			d.Close()
		} else if why == nil {
			why = err
		}
	}
	displays, err := b.x11.Look(ctx)
	for _, name := range displays {
		open = append(open, name+" (X11)")
	}
	if why == nil && (len(places) == 0 || !says(err, words.NoServer)) {
		why = err
	}
	return open, why
}
