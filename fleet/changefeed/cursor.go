package changefeed

import (
	"errors"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Cursor is a copier's position in the changes of one source. A nil Cursor is the beginning.
type Cursor = fleetv1.CatalogCursor

// Resume returns a new cursor for the position from which a source answers a copier. after is the
// copier's cursor, and epoch is the source's. The position is that of after if the epochs match,
// and the beginning otherwise.
func Resume(after *Cursor, epoch uint64) *Cursor {
	if after.GetEpoch() != epoch {
		return &Cursor{Epoch: epoch}
	}
	return &Cursor{Epoch: epoch, Version: after.GetVersion()}
}

// Page is one batch of changes from a source.
type Page interface {
	// GetCursor returns the position at the end of the page.
	GetCursor() *Cursor
	// GetMore reports whether another page follows.
	GetMore() bool
}

// ErrIncomplete says that a part of a page cannot be stored yet, and has to be asked for again.
var ErrIncomplete = errors.New("some changes cannot be stored yet")

// Follow copies all pages after a cursor. It returns the cursor up to which every change is stored,
// even when it also returns an error.
//
// copyPage fetches and stores one page. If copyPage returns the page together with ErrIncomplete,
// Follow still copies the later pages, and returns that error at the end. Any other error stops
// Follow at once.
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
