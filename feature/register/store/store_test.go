package store_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
)

func count(b *book.Book) int { return len(slices.Collect(b.Rows(""))) }

func copyOf(w *storetest.World) string { return w.Home.Dir().Path("register", "rows") }

func TestEditsOfDifferentFieldsMerge(t *testing.T) {
	w := storetest.New(t)
	seen := w.AddRow(book.Vendors, "", "name", "Telecom", "of a newer version", "stays")
	behind := w.Register
	w.Reopen()
	w.Write(w.Book().Row(seen.ID).Set(map[string]string{"phone": "1"}))

	w.Register = behind // its copy lacks that edit, so the controller refuses its first attempt
	w.Write(seen.Set(map[string]string{"contact": "Ann"}))
	if r := w.Book().Row(seen.ID); r.Get("phone") != "1" || r.Get("contact") != "Ann" || r.Get("of a newer version") != "stays" {
		t.Errorf("the row has %q", r.Fields)
	}
	_, err := w.Register.Write(w.Ctx, store.Change{Cause: "edit", Edits: []book.Edit{seen.Set(map[string]string{"phone": "2"})}})
	if c, ok := errors.AsType[*store.Conflict](err); !ok || c.Theirs.Get("phone") != "1" || fault.KindOf(err) != fault.Conflict {
		t.Errorf("an edit of the same field: %v", err)
	}
}

func TestTheCopyOpensWithoutControllers(t *testing.T) {
	w := storetest.New(t)
	w.Controller = nil
	if _, err := w.Register.Open(w.Ctx); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("a register that was never fetched: %v", err)
	}
	w.Controller = w.Mux
	w.AddRow(book.Vendors, "", "name", "first")
	w.AddRow(book.Vendors, "", "name", "second")
	w.Controller = nil
	w.Reopen()
	if b := w.Book(); count(b) != 2 || b.Freshness.GetStale() == "" || b.Freshness.GetConfirmed() == 0 {
		t.Errorf("%d rows, %v", count(b), b.Freshness)
	}

	// A file that was changed is used up to the change, as unconfirmed, and is mended later.
	raw, _ := os.ReadFile(copyOf(w))
	if err := os.WriteFile(copyOf(w), bytes.Replace(raw, []byte("second"), []byte("forged"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Reopen()
	if b := w.Book(); count(b) != 1 || b.Freshness.GetConfirmed() != 0 {
		t.Errorf("%d rows of a damaged copy, %v", count(b), b.Freshness)
	}
	w.Controller = w.Mux
	w.Book()
	w.Controller = nil
	w.Reopen()
	if b := w.Book(); count(b) != 2 {
		t.Errorf("%d rows of the mended copy", count(b))
	}
}

func TestAlteredRowsAreRefused(t *testing.T) {
	w := storetest.New(t)
	r := w.AddRow(book.Contracts, "", "cost", "EUR 10.00")
	w.AlterFetch = func(m *registerv1.FetchResponse) {
		for _, batch := range m.GetBatches() {
			batch.Rows.Bodies[0] = strings.Replace(batch.GetRows().GetBodies()[0], "20", "99", 1)
		}
	}
	w.Write(r.Set(map[string]string{"cost": "EUR 20.00"}))
	parts, _ := w.Register.Feature().Parts()
	if b := w.Book(); b.Row(r.ID).Get("cost") != "EUR 10.00" || !strings.Contains(b.Freshness.GetStale(), "cannot verify") || len(parts[0].Problems()) != 1 {
		t.Errorf("the row has %q, and the copy is %v", b.Row(r.ID).Fields, b.Freshness)
	}

	w.AlterFetch = func(m *registerv1.FetchResponse) { m.Batches, m.Sequence = nil, 0 }
	if b := w.Book(); count(b) != 1 || !strings.Contains(b.Freshness.GetStale(), "older register") {
		t.Errorf("a controller has emptied the copy: %v", b.Freshness)
	}
}

func TestOnlyAnAdminsSignatureDropsLostRows(t *testing.T) {
	began := time.Now().Add(-time.Minute)
	offboarding := func(w *storetest.World, key ed25519.PrivateKey) {
		body, _ := proto.Marshal(&customerv1.Profile{Offboarded: 1})
		signed, err := document.Draft{Kind: document.Customer, Name: "acme", Customer: "acme", Revision: 1, Body: body}.Sign(w.Log(), key)
		if err != nil {
			t.Fatal(err)
		}
		w.FormerCustomers = []*warrenv1.StoredDocument{{Document: signed}}
	}
	for name, c := range map[string]struct {
		happen func(*storetest.World)
		isKept bool
	}{
		"a restore":                        {func(*storetest.World) {}, true},
		"a discard":                        {func(w *storetest.World) { w.LastRestore.DiscardsSince = began }, false},
		"a discard back to a later backup": {func(w *storetest.World) { w.LastRestore.DiscardsSince = time.Now().Add(time.Second) }, true},
		"an offboarding":                   {func(w *storetest.World) { offboarding(w, w.Owner) }, false},
		"an offboarding by the controller": {func(w *storetest.World) { offboarding(w, w.Host.Machine.Key.Signer()) }, true},
		"a discard that was followed earlier": {func(w *storetest.World) {
			w.LastRestore.DiscardsSince = began
			w.Book()
			w.Reopen()
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := storetest.New(t, "acme")
			w.AddRow(book.Vendors, "acme", "name", "Telecom")
			w.LastRestore.Time = time.Now()
			c.happen(w)
			w.LoseRows()
			w.AlterFetch = func(m *registerv1.FetchResponse) { m.Restored = began.Add(time.Hour).UnixMilli() }

			w.Book()
			if lost, _ := os.ReadFile(w.Home.Dir().Path("register", "lost.json")); bytes.Contains(lost, []byte("Telecom")) != c.isKept {
				t.Errorf("the file of lost rows has %q", lost)
			}
		})
	}
}

func TestErasedRowsLeaveTheCopy(t *testing.T) {
	w := storetest.New(t)
	zofia := w.AddRow(book.People, "", "name", "Zofia")
	w.AddRow(book.People, "", "name", "Alex")
	w.Write(book.Edit{Row: zofia, Remove: true, Erase: true})
	if raw, _ := os.ReadFile(copyOf(w)); bytes.Contains(raw, []byte("Zofia")) || !bytes.Contains(raw, []byte("Alex")) {
		t.Errorf("the copy has %q", raw)
	}
}

func TestAChangeWhoseOutcomeIsUnknownIsWrittenOnce(t *testing.T) {
	w := storetest.New(t)
	var edits []book.Edit
	for i := range 1200 {
		edits = append(edits, book.NewRow(book.Components, "").Set(map[string]string{"name": fmt.Sprint(i)}))
	}
	calls := 0
	w.Order = func(m proto.Message) (uint64, error) {
		if _, err := w.ApplyCommand(m); err != nil {
			return 0, err
		}
		if calls++; calls == 2 {
			return 0, fault.New(fault.Unavailable, "the outcome is not known")
		}
		return 0, nil
	}
	if written := w.Write(edits...); written.Rows != 1200 || count(w.Book()) != 1200 || calls != 4 || len(w.Book().History(edits[600].Row.ID)) != 1 {
		t.Errorf("%d rows were written by %d commands, and there are %d", written.Rows, calls, count(w.Book()))
	}

	// One that stops half-way says how to undo it.
	for i, e := range edits {
		edits[i] = w.Book().Row(e.Row.ID).Set(map[string]string{"note": "changed"})
	}
	w.Order = func(m proto.Message) (uint64, error) {
		w.Refuse(fault.New(fault.Denied, "revoked"))
		return w.ApplyCommand(m)
	}
	written, err := w.Register.Write(w.Ctx, store.Change{Cause: "import", Edits: edits})
	if written.Rows != 500 || !strings.Contains(fault.Format(err), "undo "+written.Change.String()) {
		t.Errorf("%d rows: %v", written.Rows, err)
	}
}

func TestAWrittenRowReachesTheCopyWhileNoControllerIsFollowed(t *testing.T) {
	w := storetest.New(t)
	w.Book()
	isFollowed := true
	w.Host.Controllers.Reachable = func() bool { return isFollowed }
	w.Order = func(m proto.Message) (uint64, error) {
		isFollowed = false
		return w.ApplyCommand(m)
	}
	w.AddRow(book.Vendors, "", "name", "only here")

	w.Controller = nil
	w.Reopen()
	if b := w.Book(); count(b) != 1 {
		t.Errorf("the copy has %d rows", count(b))
	}
}
