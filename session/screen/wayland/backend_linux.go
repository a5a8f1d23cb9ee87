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
	cfg        Config
	machine    machine
	x11        *x11.Backend
	bannerRows notice.Rows
}

// New returns a backend.
func New(cfg Config) *Backend {
	b := &Backend{cfg: cfg, machine: thisMachine()}
	b.x11 = x11.New(x11.Config{Folder: cfg.HeldFolder, Helper: cfg.Helper, Compositors: b.listCompositors})
	return b
}

// listCompositors returns the desktops that can be offered to viewers, and the process IDs of all
// compositors, including those of login screens.
func (b *Backend) listCompositors(ctx context.Context) (desktops []screen.Named, pids []int32) {
	for _, p := range b.machine.findEndpoints(ctx) {
		if p.rank != rankGreeter {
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

	endpoints := b.machine.findEndpoints(ctx)
	if want.Display == "" {
		return b.openBest(ctx, endpoints, want)
	}

	i := slices.IndexFunc(endpoints, func(p endpoint) bool { return p.Name == want.Display })
	if i < 0 {
		return b.x11.Open(ctx, want) // its error lists the available displays
	}
	return b.openDesktop(ctx, endpoints[i], want)
}

// openBest opens the desktop that is on the screen, or else an X display, or else any desktop.
func (b *Backend) openBest(ctx context.Context, endpoints []endpoint, want screen.Want) (screen.Display, error) {
	if len(endpoints) == 0 {
		return b.x11.Open(ctx, want)
	}

	var firstErr error
	if endpoints[0].rank <= rankOnScreen {
		d, err := b.openDesktop(ctx, endpoints[0], want)
		// The technician most likely wants the locked desktop, so show no other in its place.
		if err == nil || hasCode(err, words.Locked) {
			return d, err
		}
		firstErr = err
		endpoints = endpoints[1:]
	}

	if d, err := b.x11.Open(ctx, want); err == nil {
		return d, nil
	}

	for _, p := range endpoints {
		d, err := b.openDesktop(ctx, p, want)
		if err == nil {
			return d, nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, firstErr
}

func hasCode(err error, code words.Code) bool {
	var unavailable *screen.Unavailable
	return errors.As(err, &unavailable) && unavailable.Said.Code == code
}

// Look tries the machine's desktops and displays. It returns the names and kinds of those that can
// be opened, and the first error among the others.
func (b *Backend) Look(ctx context.Context) (open []string, why error) {
	endpoints := b.machine.findEndpoints(ctx)
	for _, p := range endpoints {
		d, err := b.openDesktop(ctx, p, screen.Want{})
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

	// The lack of an X server matters only if there is no Wayland desktop either.
	x11Matters := len(endpoints) == 0 || !hasCode(err, words.NoServer)
	if why == nil && x11Matters {
		why = err
	}
	return open, why
}
