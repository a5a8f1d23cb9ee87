package document_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// world is a mesh with an admin, the technicians ann and bob, and its documents.
type world struct {
	*statetest.Mesh
	log *trust.Log
	set document.Set
	now time.Time
}

func newWorld(tb testing.TB) *world {
	w := &world{Mesh: statetest.New(tb, "acme"), now: statetest.Epoch.Add(time.Hour)}
	w.log = w.Log()
	w.grow(w.Technician(w.log, "ann", 1))
	w.grow(w.Technician(w.log, "bob", 2))
	return w
}

func (w *world) want(err, want error) {
	w.TB.Helper()
	if !errors.Is(err, want) {
		w.TB.Fatalf("got %v, want %v", err, want)
	}
}

func (w *world) grow(m *warrenv1.EntriesAppended) {
	w.TB.Helper()
	var err error
	w.log, err = w.log.Append(m.GetEntries()...)
	w.want(err, nil)
}

func (w *world) sign(who string, d document.Draft) *warrenv1.SignedDocument {
	return w.Document(w.log, w.set, d, w.Key(who)).GetDocument()
}

func (w *world) hand(doc *warrenv1.SignedDocument) (err error) {
	w.set, _, err = w.set.Put(doc, w.log, w.now)
	return err
}

func (w *world) put(who string, d document.Draft) error { return w.hand(w.sign(who, d)) }

// reopen replaces the set by what its snapshot gives.
func (w *world) reopen() {
	w.TB.Helper()
	m := w.set.Snapshot()
	again, err := document.Restore(proto.CloneOf(m), w.log)
	w.want(err, nil)
	if !proto.Equal(again.Snapshot(), m) || again.Size() != w.set.Size() || again.Size() < proto.Size(m) {
		w.TB.Fatalf("restored to %d bytes from %d, in a snapshot of %d", again.Size(), w.set.Size(), proto.Size(m))
	}
	w.set = again
}

func search(name string) document.Draft {
	return document.Draft{Kind: "search", Name: name, Body: []byte("device.online")}
}

func TestWhoMayWrite(t *testing.T) {
	w := newWorld(t)
	for _, d := range []document.Draft{{Kind: "rules"}, {Kind: "receivers"}, {Kind: "storage"}, {Kind: "report", Name: "weekly"}} {
		w.want(w.put("ann", d), document.ErrDenied)
		w.want(w.put("founder", d), nil)
	}
	w.want(w.put("stranger", search("tills")), document.ErrDenied)
	w.want(w.put("ann", search("tills")), nil)
	w.want(w.put("ann", search("tills")), nil)
	w.want(w.put("bob", search("tills")), document.ErrDenied)
	gone := document.Draft{Kind: "search", Name: "tills", Deleted: true}
	w.want(w.put("bob", gone), document.ErrDenied)
	w.want(w.put("founder", gone), nil)
	w.want(w.put("bob", search("tills")), nil)

	bob, _ := w.Key("bob").Public().(ed25519.PublicKey)
	var err error
	w.log, err = w.log.Revoke(w.Revoke(w.log, warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, bob).GetRevocation())
	w.want(err, nil)
	w.want(w.put("bob", search("tills")), trust.ErrRevoked)
	w.reopen()
}

func TestMalformedDocuments(t *testing.T) {
	w := newWorld(t)
	altered, stripped := w.sign("founder", search("a")), w.sign("founder", document.Draft{Kind: "storage"})
	altered.Body, stripped.Sealed = []byte("true"), nil
	swapped := w.sign("founder", document.Draft{Kind: "storage"})
	swapped.Sealed[0]++
	for name, doc := range map[string]*warrenv1.SignedDocument{
		"unknown kind":        w.sign("founder", document.Draft{Kind: "poem"}),
		"named rules":         w.sign("founder", document.Draft{Kind: "rules", Name: "a"}),
		"bad name":            w.sign("founder", search("a\nb")),
		"too long":            w.sign("founder", document.Draft{Kind: "rules", Body: make([]byte, 256<<10+1)}),
		"too long a secret":   w.sign("founder", document.Draft{Kind: "storage", Secret: make([]byte, 64<<10+1)}),
		"expired":             w.sign("founder", document.Draft{Kind: "silence", Name: "a", Expires: w.now}),
		"deleting nothing":    w.sign("founder", document.Draft{Kind: "rules", Deleted: true}),
		"another mesh":        w.Document(statetest.New(t, "other").Log(), w.set, search("a"), w.Founder).GetDocument(),
		"altered body":        altered,
		"no sealed part":      stripped,
		"altered sealed part": swapped,
	} {
		if err := w.hand(doc); !errors.Is(err, document.ErrInvalid) || w.set.Snapshot() != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConflictsAndHistory(t *testing.T) {
	w := newWorld(t)
	first, rival := w.sign("founder", document.Draft{Kind: "rules"}), w.sign("founder", document.Draft{Kind: "rules", Body: []byte("x")})
	unrelated := w.sign("ann", search("a"))
	w.want(w.hand(first), nil)
	w.want(w.hand(first), nil)
	w.want(w.hand(rival), document.ErrStale)
	w.want(w.hand(unrelated), nil)
	early := w.set
	for range 11 {
		w.want(w.put("founder", document.Draft{Kind: "rules"}), nil)
	}
	w.reopen()
	w.want(w.hand(first), document.ErrStale)
	if h := w.set.History("rules", ""); len(h) != 10 || h[0].Revision != 12 || h[9].Revision != 3 || len(early.History("rules", "")) != 1 {
		t.Errorf("history: %v", h)
	}
}

func TestForgottenDocumentsCannotBeReplayed(t *testing.T) {
	w := newWorld(t)
	first := w.sign("ann", search("a"))
	w.want(w.hand(first), nil)
	second := w.sign("ann", document.Draft{Kind: "search", Name: "a", Deleted: true})
	w.want(w.hand(second), nil)
	w.want(w.put("ann", document.Draft{Kind: "silence", Name: "s", Expires: w.now.Add(time.Minute)}), nil)
	w.want(w.put("ann", search("stays")), nil)
	w.now = w.now.Add(2 * document.Linger)
	w.want(w.put("bob", search("b")), nil)
	w.reopen()
	if left := slices.Collect(w.set.Newest()); len(left) != 2 {
		t.Fatalf("kept: %v", left)
	}
	w.want(w.hand(first), document.ErrStale)
	w.want(w.put("ann", search("a")), nil)
	w.want(w.hand(second), document.ErrStale)
}

func TestOneAuthorCannotFillTheSet(t *testing.T) {
	w := newWorld(t)
	large := func(n int) document.Draft {
		return document.Draft{Kind: "silence", Name: fmt.Sprint(n), Body: make([]byte, document.MaxPerAuthor/8)}
	}
	for n := range 7 {
		w.want(w.put("ann", large(n)), nil)
	}
	w.want(w.put("ann", large(7)), document.ErrFull)
	w.want(w.put("bob", large(8)), nil)
	w.want(w.put("ann", document.Draft{Kind: "silence", Name: "0", Deleted: true}), nil)
	w.want(w.put("ann", large(7)), nil)
}

func TestRateLimit(t *testing.T) {
	w := newWorld(t)
	for range document.ChangesAtOnce {
		w.want(w.put("ann", search("a")), nil)
	}
	w.reopen()
	w.want(w.put("ann", search("a")), document.ErrOften)
	w.want(w.put("bob", search("b")), nil)
	w.now = w.now.Add(document.ChangeEvery)
	w.want(w.put("ann", search("a")), nil)
}

func TestSealedToControllers(t *testing.T) {
	w := newWorld(t)
	w.grow(w.Controller(w.log, 3))
	secret := []byte("password: hunter2")
	draft := document.Draft{Kind: "receivers", Body: []byte("password: <secret>"), Secret: secret}
	w.want(w.put("founder", draft), nil)
	newest := func() *document.Version { return w.set.History("receivers", "")[0] }
	opens := func(machine int, want error) {
		t.Helper()
		if got, err := newest().Unseal(w.Machine(machine)); !errors.Is(err, want) || want == nil && !bytes.Equal(got, secret) {
			t.Fatalf("machine %d: %q, %v", machine, got, err)
		}
	}
	add := func(s *warrenv1.Statement) (err error) {
		w.set, err = w.set.AddKey(s, w.log)
		return err
	}
	opens(0, nil)
	opens(3, nil)
	opens(1, document.ErrSealed)

	w.grow(w.Controller(w.log, 4))
	useless := func(from, to int) *warrenv1.Statement {
		id := w.Machine(to).ID()
		s, err := identity.Sign(identity.TypeDocumentKey, &warrenv1.DocumentKey{
			Kind: "receivers", Document: newest().Hash[:], Key: &warrenv1.SealedKey{Controller: id[:], Key: make([]byte, 32+identity.SealOverhead)},
		}, w.Machine(from).Signer())
		w.want(err, nil)
		return s
	}
	w.want(add(useless(1, 4)), document.ErrDenied)
	w.want(add(useless(3, 1)), document.ErrDenied)
	w.want(add(useless(3, 4)), nil)
	opens(4, document.ErrSealed)
	keys, err := newest().Reseal(w.Node, w.log)
	if err != nil || len(keys) != 1 {
		t.Fatalf("%d keys: %v", len(keys), err)
	}
	w.want(add(keys[0]), nil)
	w.reopen()
	opens(4, nil)
	if more, err := newest().Reseal(w.Node, w.log); err != nil || len(more) != 0 {
		t.Errorf("%d more keys: %v", len(more), err)
	}

	w.want(w.put("founder", draft), nil)
	w.want(add(keys[0]), document.ErrStale)
	m := w.set.Snapshot()
	if raw, _ := proto.Marshal(m); bytes.Contains(raw, secret) || m.GetVersions()[0].GetDocument().GetSealed() != nil {
		t.Error("the snapshot has the secret in clear, or an old one")
	}
}

func FuzzRestore(f *testing.F) {
	w := newWorld(f)
	for _, d := range []document.Draft{search("a"), search("a"), {Kind: "storage", Secret: []byte("x")}} {
		w.want(w.put("founder", d), nil)
		raw, err := proto.Marshal(w.set.Snapshot())
		w.want(err, nil)
		f.Add(raw)
		f.Add(bytes.Replace(raw, []byte("online"), []byte("forged"), 1))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var m warrenv1.DocumentSnapshot
		if proto.Unmarshal(raw, &m) != nil {
			return
		}
		set, _ := document.Restore(&m, w.log)
		for _, v := range set.History("search", "a") {
			if string(v.Body) != "device.online" {
				t.Errorf("restored %q, which nobody signed", v.Body)
			}
		}
	})
}
