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

const (
	// listenTime bounds how long displays are told from what dead servers have
	// left: the first picture waits.
	listenTime = 100 * time.Millisecond
	// othersEvery is how often is looked whether displays have come or gone,
	// while somebody looks at one. It costs two folders and a list of sockets
	// (0.06 ms); servers are connected to only where that has changed, and once
	// more after: one that has just come may not listen yet.
	othersEvery = time.Second
)

// compositors lists Wayland desktops, and their compositors' process IDs. Nil has none.
type compositors func(context.Context) (desktops []screen.Named, pids []int32)

// apart returns the Wayland desktops, and the places that are not their Xwayland.
func (c compositors) apart(ctx context.Context, places []place) ([]screen.Named, []place) {
	if c == nil {
		return nil, places
	}
	desktops, pids := c(ctx)
	return desktops, slices.DeleteFunc(slices.Clone(places), func(p place) bool { return slices.Contains(pids, lockHolder(p)) })
}

// listening are the Wayland desktops, and the other displays at which somebody listens.
func (c compositors) listening(ctx context.Context, places []place) []screen.Named {
	out, places := c.apart(ctx, places)
	ctx, cancel := context.WithTimeout(ctx, listenTime)
	defer cancel()
	for _, p := range places {
		raw, err := (&net.Dialer{}).DialContext(ctx, "unix", p.socket)
		if err != nil {
			continue
		}
		out = append(out, screen.Named{Name: p.name, Owner: owner(raw, p.name, logind.Folders()...)})
		raw.Close()
	}
	return out
}

// Displays lists the machine's displays, with those of Config.Compositors.
func (b *Backend) Displays(ctx context.Context) []screen.Named {
	p := newProbe()
	at, _ := p.sockets()
	return b.compositors.listening(ctx, p.placesOf(at))
}

// watchOthers keeps the machine's displays until the connection has ended.
func (d *Display) watchOthers() {
	tick := time.NewTicker(othersEvery)
	defer tick.Stop()
	p := newProbe()
	was := ""
	unsettled := true
	for {
		select {
		case <-d.done:
			return
		case <-tick.C:
		}
		at, signs := p.sockets()
		for _, folder := range logind.Folders() { // who logs in on a display that stays
			if s, err := os.Stat(folder); err == nil {
				signs += s.ModTime().String()
			}
		}
		if signs == was && !unsettled {
			continue
		}
		was, unsettled = signs, signs != was
		all := d.compositors.listening(context.Background(), p.placesOf(at)) // a moment
		d.mu.Lock()
		changed := !slices.Equal(all, d.all)
		if changed {
			d.all = all
			d.others = true
		}
		d.mu.Unlock()
		if changed {
			d.wake()
		}
	}
}

// Displays implements screen.Source.
func (d *Display) Displays() (all []screen.Named, changed bool) {
	select {
	case <-d.done:
		p := newProbe()
		at, _ := p.sockets()
		return d.compositors.listening(context.Background(), p.placesOf(at)), true // a moment
	default:
	}
	changed = d.take(&d.others)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.all, changed
}
