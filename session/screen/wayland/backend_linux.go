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

// Backend opens this machine's Wayland desktops and X displays for remote desktop sessions. An
// endpoint is the socket of a running Wayland compositor. Endpoints are sorted by rank: this
// process's own desktop, the active one on the screen, any others, and login screens (greeters).
type Backend struct {
	cfg        Config
	machine    machine // finds the endpoints
	x11        *x11.Backend
	bannerRows notice.Rows // keeps the banners that announce concurrent sessions from overlapping
}

// New returns a backend.
func New(cfg Config) *Backend {
	b := &Backend{cfg: cfg, machine: thisMachine()}
	recordFolder := cfg.HeldFolder // records the pressed keys, for their release after a crash
	b.x11 = x11.New(x11.Config{Folder: recordFolder, Helper: cfg.Helper, Compositors: b.listCompositors})
	return b
}

// listCompositors returns the desktops that can be offered to viewers, and the process IDs of all
// compositors, including those of login screens.
func (b *Backend) listCompositors(ctx context.Context) (desktops []screen.Named, pids []int32) {
	for _, candidate := range b.machine.findEndpoints(ctx) {
		if candidate.rank != rankGreeter {
			desktops = append(desktops, candidate.Named) // its name and owner
		}
		pids = append(pids, candidate.pid)
	}
	return desktops, pids
}

// Open opens the display that want names or, without a name, the best one. It implements
// screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Display != "" && !isWaylandName(want.Display) {
		return b.x11.Open(ctx, want)
	}

	endpoints := b.machine.findEndpoints(ctx)
	if want.Display == "" {
		return b.openBest(ctx, endpoints, want)
	}

	i := slices.IndexFunc(endpoints, func(candidate endpoint) bool { return candidate.Name == want.Display })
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
		// The technician most likely wants the locked or sleeping desktop, so show no other in its place.
		if err == nil || isUnavailableBecause(err, words.Locked) || isUnavailableBecause(err, words.Asleep) {
			return d, err
		}
		firstErr = err
		endpoints = endpoints[1:]
	}

	if d, err := b.x11.Open(ctx, want); err == nil {
		return d, nil
	}

	for _, candidate := range endpoints {
		d, err := b.openDesktop(ctx, candidate, want)
		if err == nil {
			return d, nil
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, firstErr
}

// isUnavailableBecause reports whether err says that a display is unavailable, with this message
// code.
func isUnavailableBecause(err error, code words.Code) bool {
	var unavailable *screen.Unavailable
	return errors.As(err, &unavailable) && unavailable.Said.Code == code
}

// Look is a diagnostic that tries to open each of the machine's desktops and displays. It returns
// the names and kinds of those that can be opened, and the first error among the others.
func (b *Backend) Look(ctx context.Context) (usable []string, firstErr error) {
	endpoints := b.machine.findEndpoints(ctx)
	for _, candidate := range endpoints {
		d, err := b.openDesktop(ctx, candidate, screen.Want{})
		switch {
		case err == nil:
			usable = append(usable, fmt.Sprintf("%s (%s on Wayland)", candidate.Name, d.(*display).desktop))
			d.Close()
		case isUnavailableBecause(err, words.Asleep):
			usable = append(usable, candidate.Name+" (on Wayland, asleep until a session with control wakes it)")
		case firstErr == nil:
			firstErr = err
		}
	}

	displays, err := b.x11.Look(ctx)
	for _, name := range displays {
		usable = append(usable, name+" (X11)")
	}

	// The lack of an X server matters only if there is no Wayland desktop either.
	x11Matters := len(endpoints) == 0 || !isUnavailableBecause(err, words.NoServer)
	if firstErr == nil && x11Matters {
		firstErr = err
	}
	return usable, firstErr
}
