package changefeed

import (
	"errors"
	"fmt"
	"io"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestAJournalHasTheLatestChangeOfEachKey(t *testing.T) {
	var j Journal[string]
	j.Add("a", 1)
	j.Add("b", 2)
	j.Add("gone", 3)
	for range 100 {
		j.Add("c", j.Version()+1)
	}
	j.Add("a", 200)
	j.Forget("gone")
	for want, got := range map[string][]Change[string]{
		"[{b 2} {c 103} {a 200}]": j.Since(0, 9),
		"[{c 103}]":               j.Since(2, 1),
		"[]":                      j.Since(200, 9),
	} {
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	if len(j.changes) > 8 {
		t.Errorf("%d changes are kept of 4 keys", len(j.changes))
	}
}

func TestACursorOfAnotherEpochStartsAtTheBeginning(t *testing.T) {
	after := &Cursor{Epoch: 7, Version: 3}
	if got := Resume(after, 7); got.GetVersion() != 3 {
		t.Errorf("in the same epoch: %v", got)
	}
	if got := Resume(after, 8); got.GetEpoch() != 8 || got.GetVersion() != 0 {
		t.Errorf("in another epoch: %v", got)
	}
}

func TestACursorMovesOnlyPastWhatIsStored(t *testing.T) {
	for name, c := range map[string]struct {
		secondPage    error
		asked, stored uint64
	}{
		"all is stored":        {nil, 3, 3},
		"a page is incomplete": {ErrIncomplete, 3, 1},
		"a page fails":         {io.EOF, 2, 1},
	} {
		var asked uint64
		stored, err := Follow(nil, func(after *Cursor) (Page, error) {
			asked = after.GetVersion() + 1
			page := &fleetv1.CatalogIndex{Cursor: &Cursor{Version: asked}, More: asked < 3}
			if asked == 2 {
				return page, c.secondPage
			}
			return page, nil
		})
		if asked != c.asked || stored.GetVersion() != c.stored || !errors.Is(err, c.secondPage) {
			t.Errorf("%s: %d pages were asked for, and the cursor is %v: %v", name, asked, stored, err)
		}
	}
}
