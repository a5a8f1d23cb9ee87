//go:build linux

package x11

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"warren/session/screen"
	"warren/session/screen/notice"
	"warren/session/screen/words"
)

// Backend opens the displays of this machine's X servers.
type Backend struct {
	find        func() finding
	rows        notice.Rows
	seats       seats
	compositors compositors
}

// Config says who lets go of what seats hold when this process is killed. The
// zero value is whoever controls the display next.
type Config struct {
	// Folder is where it is noted what is held: for a helper, and for RunHelper with
	// that folder. It is made where it is not there.
	Folder string
	// Helper is how this program is started so that it calls RunHelper: its path, its
	// name and more arguments.
	Helper []string
	// Compositors lists the machine's Wayland desktops, and their compositors' process IDs. They are
	// named to viewers in place of their Xwayland displays. Nil has none.
	Compositors func(context.Context) (desktops []screen.Named, pids []int32)
}

// New makes the backend.
func New(cfg Config) *Backend {
	return &Backend{find: func() finding { return newProbe().look() }, seats: seats{config: cfg}, compositors: cfg.Compositors}
}

// Open implements screen.Backend.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	found := b.find()
	places := found.places
	if want.Display != "" {
		n, err := displayNumber(want.Display)
		if err != nil {
			return nil, missing(want.Display, b.compositors.listening(ctx, places))
		}
		places = slices.DeleteFunc(slices.Clone(places), func(p place) bool { return p.number != n })
	}
	var refused []error
	hangs := map[uint32]bool{} // anybody can have many that do, and each takes its time
	for _, p := range places {
		if hangs[p.owner] {
			continue
		}
		d, err := openPlace(ctx, p)
		hangs[p.owner] = p.owner != 0 && errors.Is(err, os.ErrDeadlineExceeded)
		if err == nil {
			d.rows = &b.rows
			d.seats = &b.seats
			d.compositors = b.compositors
			d.all = b.compositors.listening(ctx, found.places)
			go d.watchOthers() // ends with the connection
			return d, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if !errors.Is(err, unix.ECONNREFUSED) { // what a server that is gone has left
			refused = append(refused, err)
		}
	}
	if want.Display == "" {
		return nil, unavailable(refused)
	}
	others := b.compositors.listening(ctx, found.places)
	if len(refused) == 0 {
		return nil, missing(want.Display, others)
	}
	u := unavailable(refused)
	u.Displays = slices.DeleteFunc(others, func(d screen.Named) bool { return d.Name == places[0].name })
	return nil, u
}

// Look tries the displays of this machine and gives the names of those that
// open, and why the first of the others does not: an *screen.Unavailable.
func (b *Backend) Look(ctx context.Context) (open []string, why error) {
	_, places := b.compositors.apart(ctx, b.find().places)
	var refused []error
	for _, p := range places[:min(len(places), mostTried)] {
		d, err := openPlace(ctx, p)
		if errors.Is(err, unix.ECONNREFUSED) { // what a server that is gone has left
			continue
		}
		if err != nil {
			refused = append(refused, err)
			continue
		}
		open = append(open, p.name)
		_ = d.Close()
	}
	if len(refused) > 0 || len(open) == 0 {
		why = unavailable(refused)
	}
	return open, why
}

// mostTried bounds the displays that Look tries.
const mostTried = 16

// missing says that a display is not there, and what is.
func missing(name string, others []screen.Named) *screen.Unavailable {
	if len(others) == 0 {
		return &screen.Unavailable{Said: words.NoDisplay.Say(name)}
	}
	var names []string
	for _, d := range others[:min(len(others), 8)] {
		names = append(names, d.Name)
	}
	return &screen.Unavailable{Said: words.OtherDisplays.Say(name, strings.Join(names, ", ")), Displays: others}
}

// unavailable says why nothing can be looked at.
func unavailable(refused []error) *screen.Unavailable {
	switch {
	case len(refused) > 0:
		var u *screen.Unavailable
		if errors.As(refused[0], &u) {
			return u
		}
		return &screen.Unavailable{Said: words.DisplayRefused.Say(refused[0].Error())}
	default:
		return &screen.Unavailable{Said: words.NoServer.Say()}
	}
}

func errWayland() *screen.Unavailable {
	return &screen.Unavailable{Said: words.Wayland.Say()}
}
