//go:build linux

package x11

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"warren/internal/retry"
	"warren/session/screen"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

// xwaylandStartTimeout is how long a compositor may take to start Xwayland for its first client.
const xwaylandStartTimeout = 10 * time.Second

// Xwayland uses a Wayland desktop's X server to show the local user two windows: the dialog that
// asks for consent to a remote desktop session, and the banner that says who is watching. It has to
// run as the desktop's user, since Xwayland may admit no other.
type Xwayland struct {
	// Compositor is the process ID of the compositor, which reserves Xwayland's display.
	Compositor int32
}

// Ask shows the consent dialog for the session that w describes. It returns nil if the user agrees.
func (x Xwayland) Ask(ctx context.Context, w screen.Watching) error {
	return x.withConnection(ctx, func(l *link) error { return (&Display{endpoint: l.endpoint}).Ask(ctx, w) })
}

// Tell shows the session banner until ctx ends or the user clicks Stop. row is its place among the
// stacked banners of concurrent sessions.
func (x Xwayland) Tell(ctx context.Context, w screen.Watching, row int, shown func(bool)) error {
	return x.withConnection(ctx, func(l *link) error { return (&Display{endpoint: l.endpoint}).showBanner(ctx, w, row, shown) })
}

// Layout reads the keyboard layouts, which Xwayland has from the compositor.
func (x Xwayland) Layout(ctx context.Context) (layout keys.Layout, err error) {
	err = x.withConnection(ctx, func(l *link) error {
		return l.runRequests(func() error {
			k := keyboard{l}
			if err := k.openExtensions(); err != nil {
				return err
			}
			layout, err = k.queryLayout()
			return err
		})
	})
	return layout, err
}

// withConnection calls use once Xwayland admits this process. It retries, since Xwayland's cookie
// may be found only after it has started. The connection stays open while use runs, since Xwayland
// exits with its last client.
func (x Xwayland) withConnection(ctx context.Context, use func(*link) error) error {
	deadline := time.Now().Add(xwaylandStartTimeout)
	for {
		endpoints := newProbe().findDisplays().endpoints
		// Take the first display that the compositor has reserved. Mutter has a second one, with a
		// higher number, for its own services.
		i := slices.IndexFunc(endpoints, func(p endpoint) bool { return int(p.owner) == os.Geteuid() && lockHolder(p) == x.Compositor })
		if i < 0 {
			return screen.Unable(words.NoXwayland.Say())
		}

		l, err := connect(ctx, endpoints[i], func(*link, event) {})
		if err == nil {
			defer l.Close()
			return use(l)
		}
		if time.Now().After(deadline) || !retry.Pause(ctx, livenessTimeout) {
			return err
		}
	}
}

// lockHolder returns the process ID in a display's lock file, or -1. The file counts only if it
// belongs to the owner of the socket. Connecting would reveal the same, but would start Xwayland.
func lockHolder(p endpoint) int32 {
	path := filepath.Join(p.socket, "../..", fmt.Sprintf(".X%d-lock", p.number))
	if !filepath.IsAbs(p.socket) || fileOwner(path) != fileOwner(p.socket) {
		return -1
	}

	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return -1
	}
	defer f.Close()

	var pid int32
	if file, err := f.Stat(); err != nil || !file.Mode().IsRegular() {
		return -1
	}
	if _, err := fmt.Fscan(io.LimitReader(f, 32), &pid); err != nil {
		return -1
	}
	return pid
}
