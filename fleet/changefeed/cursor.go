package changefeed

import (
	"errors"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Cursor says how much of one source's changes a copier has. nil is the beginning.
type Cursor = fleetv1.CatalogCursor

// Resume returns a new cursor at which a source in an epoch goes on: that of the copier, or the
// beginning if that is of another epoch.
func Resume(after *Cursor, epoch uint64) *Cursor {
	if after.GetEpoch() != epoch {
		return &Cursor{Epoch: epoch}
	}
	return &Cursor{Epoch: epoch, Version: after.GetVersion()}
}

// Page is a source's answer.
type Page interface {
	// GetCursor is where the page ends, and GetMore reports whether another follows.
	GetCursor() *Cursor
	GetMore() bool
}

// ErrIncomplete says that a part of a page cannot be stored yet, and has to be asked for again.
var ErrIncomplete = errors.New("some changes cannot be stored yet")

// Follow copies the pages after a cursor, and returns the cursor up to which all is stored, also
// with an error. copyPage fetches and stores one page. If it returns the page with ErrIncomplete,
// the later pages are still copied, and Follow returns that error. Any other error ends it.
func Follow(after *Cursor, copyPage func(after *Cursor) (Page, error)) (stored *Cursor, _ error) {
	stored = after
	var incomplete error
	for {
		page, err := copyPage(after)
		if errors.Is(err, ErrIncomplete) {
			incomplete = err
		} else if err != nil {
			return stored, err
		}
		after = page.GetCursor()
		if incomplete == nil {
			stored = after
		}
		if !page.GetMore() {
			return stored, incomplete
		}
	}
}
