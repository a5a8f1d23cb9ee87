package rows_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/rows"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// world is a mesh with an admin, the technician ann, and its rows.
type world struct {
	*statetest.Mesh
	log  *trust.Log
	set  rows.Set
	room int
}

func newWorld(tb testing.TB) *world {
	w := &world{Mesh: statetest.New(tb, "acme"), room: rows.MaxBytes}
	var err error
	w.log, err = w.Log().Append(w.Technician(w.Log(), "ann", 1).GetEntries()...)
	w.want(err, nil)
	return w
}

func (w *world) want(err, want error) {
	w.TB.Helper()
	if !errors.Is(err, want) {
		w.TB.Fatalf("got %v, want %v", err, want)
	}
}

func (w *world) sign(list ...rows.DraftRow) *warrenv1.RowsChanged {
	return w.Rows(w.Key("ann"), rows.Draft{Rows: list})
}

func (w *world) put(m *warrenv1.RowsChanged) (err error) {
	w.set, _, err = w.set.Put(m.GetBatches(), w.log, statetest.Epoch.Add(time.Hour), w.room)
	return err
}

func row(id rows.ID, revision uint32, text string) rows.DraftRow {
	return rows.DraftRow{ID: id, Revision: revision, Text: text}
}

// texts are the histories of all rows.
func texts(s rows.Set) map[rows.ID][]string {
	out := map[rows.ID][]string{}
	for id, history := range s.All() {
		for _, v := range history {
			out[id] = append(out[id], fmt.Sprint(v.Revision, " ", v.Removed(), " ", v.Text()))
		}
	}
	return out
}

func TestRevisionsFollowEachOther(t *testing.T) {
	w := newWorld(t)
	first := w.sign(row(1, 1, "a"), row(2, 1, "b"))
	w.want(w.put(first), nil)
	w.want(w.put(first), nil)
	if w.set.Sequence() != 1 || w.set.History(1)[0].Author != "ann" {
		t.Errorf("a repeated batch has led to sequence %d", w.set.Sequence())
	}
	w.want(w.put(w.sign(row(1, 2, "c"), row(2, 1, "d"))), rows.ErrStale)
	w.want(w.put(w.sign(row(1, 3, "c"))), rows.ErrStale)
	if got := w.set.History(1); len(got) != 1 {
		t.Errorf("a refused batch has left %d versions", len(got))
	}
	w.want(w.put(w.sign(row(1, 2, "c"), row(1, 3, "d"))), rows.ErrInvalid)
	w.want(w.put(w.Rows(w.Founder, rows.Draft{Customer: "other", Rows: []rows.DraftRow{row(1, 2, "c")}})), rows.ErrInvalid)
	w.want(w.put(w.sign(rows.DraftRow{ID: 3, Revision: 1, Removed: true})), rows.ErrInvalid)
	w.want(w.put(w.sign(row(3, 1, strings.Repeat("x", rows.MaxText+1)))), rows.ErrInvalid)

	// An erased row cannot be brought back by its old batch.
	w.want(w.put(w.sign(rows.DraftRow{ID: 1, Revision: 2, Removed: true, Erases: true})), nil)
	w.want(w.put(first), rows.ErrStale)
}

func TestOnlyTechniciansWrite(t *testing.T) {
	w := newWorld(t)
	w.want(w.put(w.Rows(w.Key("stranger"), rows.Draft{Rows: []rows.DraftRow{row(1, 1, "a")}})), trust.ErrUnauthorised)
	w.want(w.put(statetest.New(t, "other").Rows(w.Founder, rows.Draft{Rows: []rows.DraftRow{row(1, 1, "a")}})), rows.ErrInvalid)
	w.want(w.put(w.sign(row(1, 1, "a"))), nil)

	ann, _ := w.log.TechnicianOfNode(w.Machine(1).ID())
	var err error
	w.log, err = w.log.Revoke(w.Revoke(w.log, warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, ann.Key).GetRevocation())
	w.want(err, nil)
	w.want(w.put(w.sign(row(1, 2, "b"))), trust.ErrRevoked)
	_, err = rows.Set{}.Extend(slices.Collect(w.set.After(0, nil)), w.log)
	w.want(err, nil)
}

func TestAControllerCannotAlterARow(t *testing.T) {
	w := newWorld(t)
	w.want(w.put(w.sign(row(1, 1, "EUR 10"), row(2, 1, "EUR 20"))), nil)
	for want, alter := range map[error]func(*warrenv1.SignedRows){
		rows.ErrInvalid:       func(m *warrenv1.SignedRows) { m.Bodies[0] += "0" },
		identity.ErrStatement: func(m *warrenv1.SignedRows) { m.Batch.Payload[len(m.GetBatch().GetPayload())-1]++ },
	} {
		stored := proto.CloneOf(slices.Collect(w.set.After(0, nil))[0])
		alter(stored.GetRows())
		_, err := rows.Set{}.Extend([]*warrenv1.StoredRows{stored}, w.log)
		w.want(err, want)
	}

	// Nor can it take a copy back to an older version.
	old := proto.CloneOf(slices.Collect(w.set.After(0, nil))[0])
	w.want(w.put(w.sign(row(1, 2, "EUR 30"))), nil)
	old.Sequence = 3
	again, err := w.set.Extend([]*warrenv1.StoredRows{old}, w.log)
	if got := again.History(1)[0].Text(); err != nil || got != "EUR 30" {
		t.Errorf("after a replay the row has %q, %v", got, err)
	}
}

func TestAFullSetTakesWhatMakesRoom(t *testing.T) {
	w := newWorld(t)
	long := strings.Repeat("x", 4000)
	w.room = 9000
	w.want(w.put(w.sign(row(1, 1, long), row(2, 1, long))), nil)
	w.want(w.put(w.sign(row(3, 1, long))), rows.ErrFull)
	w.room = 0
	w.want(w.put(w.sign(rows.DraftRow{ID: 1, Revision: 2, Removed: true})), nil)
	w.want(w.put(w.sign(rows.DraftRow{ID: 2, Revision: 2, Text: "short", Erases: true})), nil)
	w.room = 9000
	w.want(w.put(w.sign(row(3, 1, long[:3000]))), nil)
}

// After random edits a snapshot restores the very same set, and a copy that has followed now and
// then has the same newest versions and nothing that was erased.
func TestSnapshotsAndCopiesAgree(t *testing.T) {
	for seed := range uint64(waittest.Rounds(3, 30)) {
		w, random := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		var follower rows.Set
		for step := range 120 {
			var list []rows.DraftRow
			for _, n := range random.Perm(6)[:1+random.IntN(3)] {
				r := row(rows.ID(n*128), 1, fmt.Sprint("text ", step))
				if history := w.set.History(r.ID); len(history) > 0 {
					r.Revision = history[0].Revision + 1
					r.Removed = !history[0].Removed() && random.IntN(6) == 0
					r.Erases = random.IntN(20) == 0
				}
				list = append(list, r)
			}
			before, was := w.set, texts(w.set)
			w.want(w.put(w.sign(list...)), nil)
			if diff := cmp.Diff(was, texts(before)); diff != "" {
				t.Fatalf("seed %d: Put has changed the old set: %s", seed, diff)
			}
			if random.IntN(15) > 0 {
				continue
			}
			all := slices.Collect(w.set.After(0, nil))
			restored, err := rows.Set{}.Extend(all, w.log)
			w.want(err, nil)
			follower, err = follower.Extend(slices.Collect(w.set.After(follower.Sequence(), nil)), w.log)
			w.want(err, nil)
			for _, other := range []rows.Set{restored, follower} {
				if diff := cmp.Diff(texts(w.set), texts(other)); diff != "" || other.Size() != w.set.Size() {
					t.Fatalf("seed %d: %d bytes and not %d: %s", seed, other.Size(), w.set.Size(), diff)
				}
			}
			if size := proto.Size(&warrenv1.Snapshot{Rows: all}); size > w.set.Size() {
				t.Fatalf("seed %d: a snapshot of %d bytes is taken for one of %d", seed, size, w.set.Size())
			}
		}
	}
}

func FuzzExtend(f *testing.F) {
	w := newWorld(f)
	w.want(w.put(w.sign(row(1, 1, "a"), row(2, 1, "b"))), nil)
	seed, _ := proto.Marshal(slices.Collect(w.set.After(0, nil))[0])
	f.Add(seed)
	f.Fuzz(func(t *testing.T, raw []byte) {
		m := &warrenv1.StoredRows{}
		if proto.Unmarshal(raw, m) != nil {
			return
		}
		got, _ := rows.Set{}.Extend([]*warrenv1.StoredRows{m}, w.log)
		for id, history := range got.All() {
			if text := history[0].Text(); text != map[rows.ID]string{1: "a", 2: "b"}[id] {
				t.Errorf("row %s has %q, which nobody signed", id, text)
			}
		}
	})
}
