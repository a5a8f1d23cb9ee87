package win32

import (
	"context"
	"errors"
	"slices"

	"warren/session/screen"
)

// IsLocked implements screen.Locker.
func (d *display) IsLocked(context.Context) (bool, error) {
	found, err := d.backend.listSessions(d.session.id)
	i := slices.IndexFunc(found, d.session.sameAs)
	if i < 0 {
		return false, errors.Join(screen.ErrGone, err)
	}
	return found[i].locked || found[i].user == "", nil
}

// Lock implements screen.Locker.
func (d *display) Lock(ctx context.Context) error {
	// Do not lock if this display was the login screen: a login ends it, and would be locked at once.
	if locked, err := d.IsLocked(ctx); err != nil || locked {
		return err
	}
	_, err := d.helper.sendWithTimeout(ctx, request{Op: opLock})
	return err
}

// Block implements screen.Blocker.
func (d *display) Block(ctx context.Context, w screen.Watching, began func()) error {
	row, freeRow := d.backend.bannerRows.Take(d.Name())
	defer freeRow()

	d.setOnBlocked(began)
	defer d.setOnBlocked(nil)
	return d.showWindow(ctx, request{Op: opBlock, Watching: w, Row: row})
}

func (d *display) setOnBlocked(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.onBlocked = f
}
