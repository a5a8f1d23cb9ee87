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

// Backend opens the displays of this machine's X servers for remote desktop sessions. An endpoint
// is a display's socket, with its owner and the cookies that may admit a client. If no display can
// be opened, the error is a *screen.Unavailable, with a translatable message for the technician
// (Said) and the displays that they could choose instead.
type Backend struct {
	findDisplays func() probeResult
	bannerRows   notice.Rows  // keeps the banners that announce concurrent sessions from overlapping
	seats        seatRegistry // tracks the sessions that send input to each display
	compositors  compositors
}

// Config configures a Backend. Folder and Helper arrange for the keys and buttons that technicians
// hold down to be released if this process is killed. Without them, the next session that controls
// the display releases them.
type Config struct {
	// Folder holds the files that record which keys and buttons are down. A helper process reads
	// them, and so does RunHelper when given this folder. It is created if it does not exist.
	Folder string
	// Helper is the command that starts this binary so that it calls RunHelper: the path, the
	// process name, and further arguments.
	Helper []string
	// Compositors lists the machine's Wayland desktops and their compositors' process IDs. Viewers
	// are offered these desktops in place of their Xwayland displays. It may be nil.
	Compositors func(context.Context) (desktops []screen.Named, pids []int32)
}

// New returns a backend.
func New(cfg Config) *Backend {
	return &Backend{findDisplays: func() probeResult { return newProbe().findDisplays() }, seats: seatRegistry{config: cfg}, compositors: cfg.Compositors}
}

// Open implements screen.Backend. It opens the wanted display, or by default the first that works.
func (b *Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	found := b.findDisplays()
	endpoints := found.endpoints
	if want.Display != "" {
		n, err := parseDisplayName(want.Display)
		if err != nil {
			return nil, noSuchDisplayError(want.Display, b.compositors.listLiveDisplays(ctx, endpoints))
		}
		endpoints = slices.DeleteFunc(slices.Clone(endpoints), func(candidate endpoint) bool { return candidate.number != n })
	}

	var failures []error
	// Any user can start many servers that hang, and each costs a timeout. After one timeout, the
	// other displays of that user are skipped, unless the user is root.
	timedOutByUser := map[uint32]bool{}
	for _, candidate := range endpoints {
		if timedOutByUser[candidate.owner] {
			continue
		}

		d, err := openDisplay(ctx, candidate)
		timedOutByUser[candidate.owner] = candidate.owner != 0 && errors.Is(err, os.ErrDeadlineExceeded)
		if err == nil {
			d.bannerRows = &b.bannerRows
			d.seats = &b.seats
			d.compositors = b.compositors
			d.displays = b.compositors.listLiveDisplays(ctx, found.endpoints)
			go d.watchDisplays() // ends with the connection
			return d, nil
		}

		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if !errors.Is(err, unix.ECONNREFUSED) { // ignore a socket that a dead server left behind
			failures = append(failures, err)
		}
	}

	// Nothing has opened. If a display was requested by name, list the alternatives.
	if want.Display == "" {
		return nil, unavailableError(failures)
	}
	others := b.compositors.listLiveDisplays(ctx, found.endpoints)
	if len(failures) == 0 {
		return nil, noSuchDisplayError(want.Display, others)
	}

	u := unavailableError(failures)
	u.Displays = slices.DeleteFunc(others, func(d screen.Named) bool { return d.Name == endpoints[0].name })
	return nil, u
}

// Look tries this machine's displays and returns the names of those that can be opened. If one
// fails, or none opens, it also returns a *screen.Unavailable with the first failure.
func (b *Backend) Look(ctx context.Context) (names []string, failure error) {
	_, endpoints := b.compositors.splitOffWayland(ctx, b.findDisplays().endpoints)
	var failures []error
	for _, candidate := range endpoints[:min(len(endpoints), maxDisplaysTried)] {
		d, err := openDisplay(ctx, candidate)
		if errors.Is(err, unix.ECONNREFUSED) { // ignore a socket that a dead server left behind
			continue
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		names = append(names, candidate.name)
		_ = d.Close()
	}

	if len(failures) > 0 || len(names) == 0 {
		failure = unavailableError(failures)
	}
	return names, failure
}

// maxDisplaysTried limits the displays that Look tries.
const maxDisplaysTried = 16

// noSuchDisplayError says that the named display does not exist, and lists the others.
func noSuchDisplayError(name string, others []screen.Named) *screen.Unavailable {
	if len(others) == 0 {
		return &screen.Unavailable{Said: words.NoDisplay.Say(name)}
	}

	var names []string
	for _, d := range others[:min(len(others), 8)] {
		names = append(names, d.Name)
	}
	return &screen.Unavailable{Said: words.OtherDisplays.Say(name, strings.Join(names, ", ")), Displays: others}
}

// unavailableError explains why no display could be opened, using the first failure if any.
func unavailableError(failures []error) *screen.Unavailable {
	switch {
	case len(failures) > 0:
		var u *screen.Unavailable
		if errors.As(failures[0], &u) {
			return u
		}
		return &screen.Unavailable{Said: words.DisplayRefused.Say(failures[0].Error())}
	default:
		return &screen.Unavailable{Said: words.NoServer.Say()}
	}
}

// errWayland says that an X display is only the Xwayland of a Wayland desktop.
func errWayland() *screen.Unavailable {
	return &screen.Unavailable{Said: words.Wayland.Say()}
}
