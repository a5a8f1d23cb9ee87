//go:build linux

package x11

import (
	"context"
	"net"
	"os"
	"slices"
	"time"

	"warren/session/screen"
	"warren/session/screen/internal/logind"
)

// This file lists the machine's displays, so that a technician can switch between them during a
// remote desktop session. A probe searches for X servers' sockets, and an endpoint is one of them.

const (
	// livenessTimeout limits the time spent telling live displays from the sockets that dead
	// servers have left behind. It is short because a session's first frame waits for it.
	livenessTimeout = 100 * time.Millisecond
	// displayPollInterval is how often a session checks whether displays have come or gone. A check
	// reads two folders and the list of sockets (0.06 ms). Servers are dialled only after a change,
	// and once more at the next check, since a new server may not be listening yet.
	displayPollInterval = time.Second
)

// compositors lists the Wayland desktops and their compositors' process IDs. It may be nil.
type compositors func(context.Context) (desktops []screen.Named, pids []int32)

// splitOffWayland returns the Wayland desktops, and the endpoints without their Xwayland servers.
// An Xwayland server is recognised by a compositor's process ID in the display's lock file.
func (c compositors) splitOffWayland(ctx context.Context, endpoints []endpoint) ([]screen.Named, []endpoint) {
	if c == nil {
		return nil, endpoints
	}
	desktops, pids := c(ctx)
	return desktops, slices.DeleteFunc(slices.Clone(endpoints), func(p endpoint) bool { return slices.Contains(pids, lockHolder(p)) })
}

// listLiveDisplays returns the Wayland desktops, and the X displays that accept a connection.
func (c compositors) listLiveDisplays(ctx context.Context, endpoints []endpoint) []screen.Named {
	out, endpoints := c.splitOffWayland(ctx, endpoints)
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()

	for _, p := range endpoints {
		raw, err := (&net.Dialer{}).DialContext(ctx, "unix", p.socket)
		if err != nil {
			continue
		}
		out = append(out, screen.Named{Name: p.name, Owner: displayOwner(raw, p.name, logind.Folders()...)})
		raw.Close()
	}
	return out
}

// Displays lists the machine's X displays and Wayland desktops.
func (b *Backend) Displays(ctx context.Context) []screen.Named {
	p := newProbe()
	socketByNumber, _ := p.findSockets()
	return b.compositors.listLiveDisplays(ctx, p.sortedEndpoints(socketByNumber))
}

// watchDisplays keeps d.displays up to date until the connection has ended.
func (d *Display) watchDisplays() {
	tick := time.NewTicker(displayPollInterval)
	defer tick.Stop()

	p := newProbe()
	lastFingerprint := ""
	recheck := true
	for {
		select {
		case <-d.done:
			return
		case <-tick.C:
		}

		socketByNumber, fingerprint := p.findSockets()
		for _, folder := range logind.Folders() { // a login changes the owner of an existing display
			if s, err := os.Stat(folder); err == nil {
				fingerprint += s.ModTime().String()
			}
		}
		if fingerprint == lastFingerprint && !recheck {
			continue
		}

		recheck = fingerprint != lastFingerprint
		lastFingerprint = fingerprint
		all := d.compositors.listLiveDisplays(context.Background(), p.sortedEndpoints(socketByNumber)) // returns quickly

		d.mu.Lock()
		changed := !slices.Equal(all, d.displays)
		if changed {
			d.displays = all
			d.displaysChanged = true
		}
		d.mu.Unlock()
		if changed {
			d.wake()
		}
	}
}

// Displays returns the machine's displays, and whether they have changed since the last call.
func (d *Display) Displays() (all []screen.Named, changed bool) {
	select {
	case <-d.done: // watchDisplays has ended with the connection, so list them afresh
		p := newProbe()
		socketByNumber, _ := p.findSockets()
		return d.compositors.listLiveDisplays(context.Background(), p.sortedEndpoints(socketByNumber)), true // returns quickly
	default:
	}

	changed = d.takeFlag(&d.displaysChanged)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.displays, changed
}
