package secrets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/document"
	"warren/feature/register/store/storetest"
	"warren/internal/rpc"
	"warren/internal/testing/waittest"
	"warren/node/fault"
	"warren/node/host"
)

// world is an admin's machine, the second admin ben, the technician eve, and a controller that can lie.
type world struct {
	*storetest.World
	fleetv1connect.UnimplementedDocumentStoreServiceHandler
	host.Activity
	service service
	keys    map[string]ed25519.PrivateKey
	set     document.Set
	// lie, unless nil, is what the controller answers with in place of the newest versions.
	lie []*warrenv1.StoredDocument
	// unheard are the machines that have not connected since a restore.
	unheard [][]byte
	notes   []auditqueue.Event
	t       *testing.T
}

func newWorld(t *testing.T) *world {
	w := &world{World: storetest.New(t), keys: map[string]ed25519.PrivateKey{}, t: t}
	for _, name := range []string{"ben", "eve"} {
		w.keys[name] = ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name[:1]), ed25519.SeedSize))
		node := w.Device(name, name).ID
		w.Add(&warrenv1.TechnicianRecord{Name: name, Admin: name == "ben", Key: w.keys[name][ed25519.SeedSize:], Node: node[:], NotBefore: time.Now().Unix()})
	}
	w.Mux.Handle(rpc.Service(fleetv1connect.RegisterDocumentStoreServiceHandler).Handler(w))
	w.Order = func(m proto.Message) (_ uint64, err error) {
		change, _ := m.(*warrenv1.DocumentChanged)
		w.set, _, err = w.set.Put(change.GetDocument(), w.Log(), time.Now())
		return 0, err
	}
	w.Host.Activity = w
	w.restart()
	return w
}

func (w *world) restart() {
	w.Reopen()
	w.service = service{&vault{Register: w.Register, copy: localCopy{register: w.Register}}}
}

func (w *world) Note(e auditqueue.Event) { w.notes = append(w.notes, e) }

func (w *world) Read(_ context.Context, req *fleetv1.ReadDocumentsRequest) (*fleetv1.ReadDocumentsResponse, error) {
	out, versions := &fleetv1.ReadDocumentsResponse{Sequence: w.set.Sequence() + uint64(len(w.lie)), Unheard: w.unheard}, w.lie
	if w.lie == nil || req.Name != nil {
		out.Sequence, versions = w.set.Sequence(), nil
		for v := range w.set.Newest() {
			if req.Name == nil || req.GetName() == v.Name {
				versions = append(versions, v.Public())
			}
		}
	}
	for _, v := range versions {
		raw, _ := proto.Marshal(v)
		out.Versions = append(out.Versions, raw)
	}
	return out, nil
}

func (w *world) save(req *continuityv1.SaveSecretRequest) *continuityv1.Secret {
	w.t.Helper()
	req.Name = "router"
	s, err := w.service.Save(w.Ctx, req)
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

func (w *world) newest() *document.Version { return w.set.History(document.Secret, "router")[0] }

// withEve is the newest body with eve as one more reader.
func (w *world) withEve() []byte {
	var body continuityv1.SealedSecret
	_ = proto.Unmarshal(w.newest().Body, &body)
	body.Readers = append(body.Readers, w.keys["eve"][ed25519.SeedSize:])
	body.Shares = append(body.Shares, body.GetShares()[0])
	raw, _ := proto.Marshal(&body)
	return raw
}

func TestAControllerCannotAddAReader(t *testing.T) {
	for name, lie := range map[string]func(w *world, earlier *document.Version) *warrenv1.StoredDocument{
		"by changing the body": func(w *world, _ *document.Version) *warrenv1.StoredDocument {
			forged := w.newest().Public()
			forged.Document.Body = w.withEve()
			return forged
		},
		"with an earlier version": func(_ *world, earlier *document.Version) *warrenv1.StoredDocument { return earlier.Public() },
		"with a version of somebody who may not write it": func(w *world, _ *document.Version) *warrenv1.StoredDocument {
			signed, _ := document.Draft{Kind: document.Secret, Name: "router", Revision: 2, Seen: 2, Body: w.withEve()}.Sign(w.Log(), w.keys["eve"])
			return &warrenv1.StoredDocument{Document: signed}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one", Readers: []string{"ben", "eve"}})
			earlier := w.newest()
			w.save(&continuityv1.SaveSecretRequest{Password: "two", Readers: []string{"ben"}})
			for _, w.lie = range [][]*warrenv1.StoredDocument{{}, {lie(w, earlier)}} { // it withholds the secret first
				w.restart()
				if s, err := w.service.Save(w.Ctx, &continuityv1.SaveSecretRequest{Name: "router", Password: "three"}); err == nil {
					t.Errorf("the new password was sealed to %v", s.GetReaders())
				}
			}
		})
	}
}

func TestASecretOfARemovedAuthorKeepsItsOtherReaders(t *testing.T) {
	w := newWorld(t)
	s := sealedSecret{&continuityv1.SealedSecret{}, "router", ""}
	if err := s.sealPassword("one", [][]byte{w.keys["ben"][ed25519.SeedSize:], w.keys["eve"][ed25519.SeedSize:]}, 1); err != nil {
		t.Fatal(err)
	}
	body, _ := proto.Marshal(s.SealedSecret)
	signed, _ := document.Draft{Kind: document.Secret, Name: "router", Revision: 1, Body: body}.Sign(w.Log(), w.keys["eve"])
	w.set, _, _ = w.set.Put(signed, w.Log(), time.Now())
	if _, err := w.service.List(w.Ctx, &continuityv1.ListSecretsRequest{}); err != nil {
		t.Fatal(err)
	}
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, w.keys["eve"][ed25519.SeedSize:])
	w.restart()
	if got := w.save(&continuityv1.SaveSecretRequest{Note: new("admin")}); !slices.Equal(got.GetExposedTo(), []string{"eve"}) {
		t.Errorf("after a new note: %v", got)
	}
	if got := w.save(&continuityv1.SaveSecretRequest{Password: "two"}); !slices.Equal(got.GetReaders(), []string{"ben"}) || len(got.GetExposedTo()) > 0 {
		t.Errorf("after a new password: %v", got)
	}
}

func TestEveryOpeningIsNotedOrRefused(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password})
	w.Controller = nil
	w.restart()
	for i := range maxAuditNotesPerMinute + 1 {
		got, err := w.service.Open(w.Ctx, &continuityv1.SecretRequest{Name: "router"})
		if opened := got.GetText() == password && got.GetFreshness().GetStale() != ""; opened != (i < maxAuditNotesPerMinute) {
			t.Fatalf("opening %d: %v, %v", i, got, err)
		}
	}
	if len(w.notes) != maxAuditNotesPerMinute || w.notes[0].Cause != "opened secret router" {
		t.Errorf("notes: %v", w.notes)
	}
}

func TestADamagedCopyIsNoEmptyList(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password, Note: new("admin")})
	path := w.Home.Dir().Path(copyFileName)
	raw, _ := os.ReadFile(path)
	if err := os.WriteFile(path, bytes.Replace(raw, []byte("admin"), []byte("other"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Controller = nil
	w.restart()
	if got, err := w.service.List(w.Ctx, &continuityv1.ListSecretsRequest{}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestLimits(t *testing.T) {
	w := newWorld(t)
	for _, req := range []*continuityv1.SaveSecretRequest{
		{},
		{Password: strings.Repeat("x", MaxPassword+1)},
		{Password: "a\x00"},
		{Password: "a", Note: new("\x1b[2J")},
		{Password: "a", Readers: make([]string, maxReaders+1)},
		{Password: "a", Readers: []string{"ben", "Ben"}, Needs: 2},
	} {
		req.Name, req.Create = "router", true
		if _, err := w.service.Save(w.Ctx, req); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%.80v: %v", req, err)
		}
	}
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: strings.Repeat("x", MaxPassword)})
}

func TestTheCopyIsKeptUnaskedUntilTheTechnicianIsRemoved(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password})
	path := w.Home.Dir().Path(copyFileName)
	runUntil := func(what string, exists bool) {
		parts, _ := Feature(w.Register).Parts()
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { _ = parts[0].Run(ctx) })
		waittest.Until(t, what, func() bool { _, err := os.Stat(path); return (err == nil) == exists })
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	runUntil("the copy is fetched", true)
	w.Controller = nil
	w.restart()
	if got, err := w.service.Open(w.Ctx, &continuityv1.SecretRequest{Name: "router"}); got.GetText() != password {
		t.Errorf("without a controller: %v", err)
	}
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, w.Owner[ed25519.SeedSize:])
	runUntil("the copy is deleted", false)
}

func TestASavedSecretReachesTheCopyWhileNoControllerIsFollowed(t *testing.T) {
	w := newWorld(t)
	w.Host.Controllers.Reachable = func() bool { return false } // as just after a controller's restart
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "only here"})

	w.Controller = nil
	w.restart()
	if held, _ := w.service.vault.copy.refresh(w.Ctx, false); len(held) != 1 {
		t.Errorf("the copy has %d secrets", len(held))
	}
}
