package rows_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/rows"
	"warren/consensus/state/statetest"
)

func TestLostRowsComeBackAndReplaceNothingNewer(t *testing.T) {
	const (
		edited = iota + 1
		editedTwice
		removed
		added
		removedSince
	)
	w := newWorld(t)
	now := statetest.Epoch
	write := func(list ...rows.DraftRow) {
		var err error
		now = now.Add(time.Hour)
		w.set, _, err = w.set.Put(w.sign(list...).GetBatches(), w.log, now, w.room)
		w.want(err, nil)
	}
	write(row(edited, 1, "old"), row(editedTwice, 1, "old"), row(removed, 1, "old"), row(removedSince, 1, "old"))
	backup := w.set
	write(row(edited, 2, "lost"), row(editedTwice, 2, "lost"), row(added, 1, "lost"), row(removedSince, 2, "lost"))
	write(row(editedTwice, 3, "lost too"), rows.DraftRow{ID: removed, Revision: 2, Removed: true}, row(removedSince, 3, "lost too"))
	laptop := w.set

	restored := now.Add(time.Minute)
	w.set = backup
	write(row(editedTwice, 2, "since"), rows.DraftRow{ID: removedSince, Revision: 2, Removed: true})

	var left []map[rows.ID]string
	for batch := range laptop.After(0, nil) {
		w.set, _ = w.set.TakeBack(batch, w.log, restored, w.room)
		_, err := w.set.TakeBack(batch, w.log, restored, w.room)
		w.want(err, rows.ErrStale)
		if rest := w.set.Lacking(batch, restored); rest != nil {
			left = append(left, rows.Texts(rest.GetRows()))
		}
	}

	newest := map[rows.ID]string{}
	for id, history := range w.set.All() {
		newest[id] = history[0].Text()
	}
	if diff := cmp.Diff(map[rows.ID]string{edited: "lost", editedTwice: "since", removed: "", added: "lost", removedSince: ""}, newest); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]map[rows.ID]string{{editedTwice: "lost"}, {editedTwice: "lost too"}}, left); diff != "" {
		t.Errorf("what stays in the copy: %s", diff)
	}
}
