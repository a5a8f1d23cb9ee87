package secrets

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/api/warren/continuity/v1/continuityv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/statedir"
)

// recoveryKey reads the key from the controller's state folder.
func (w *world) recoveryKey() ed25519.PrivateKey {
	w.t.Helper()
	text, _ := os.ReadFile(w.Home.Dir().Recovery())
	key, err := statedir.ReadRecoveryKey(text)
	if err != nil {
		w.t.Fatal(err)
	}
	return key
}

func (w *world) serveLocate() {
	w.Mux.Handle(rpc.Service(continuityv1connect.RegisterRecoveryKeyServiceHandler).Handler(w.service.vault))
}

// moveRecoveryKey takes the key off the controller.
func (w *world) moveRecoveryKey() ed25519.PrivateKey {
	w.t.Helper()
	key := w.recoveryKey()
	if err := w.Home.DeleteRecoveryCopy(); err != nil {
		w.t.Fatal(err)
	}
	return key
}

func (w *world) opens(key ed25519.PrivateKey, want string) bool {
	got, _ := w.service.Open(w.Ctx, &continuityv1.SecretRequest{Name: "router", RecoveryKey: key.Seed()})
	return got.GetText() == want
}

func TestWhichSecretsTheRecoveryKeyOpens(t *testing.T) {
	type request = continuityv1.SaveSecretRequest
	yes, no := new(true), new(false)
	for name, c := range map[string]struct {
		changes []*request
		opens   bool
	}{
		"new":                           {[]*request{{}}, true},
		"declined":                      {[]*request{{Recovery: no}}, false},
		"break-glass":                   {[]*request{{Needs: 2}}, false},
		"break-glass on request":        {[]*request{{Needs: 2, Recovery: yes}}, true},
		"with a new password":           {[]*request{{}, {}}, true},
		"declined, with a new password": {[]*request{{Recovery: no}, {}}, false},
		"made break-glass":              {[]*request{{}, {Needs: 2}}, false},
		"requested, and a new password": {[]*request{{Needs: 2, Recovery: yes}, {}}, true},
		"declined later":                {[]*request{{}, {Recovery: no}}, false},
		"requested later":               {[]*request{{Recovery: no}, {Recovery: yes}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.serveLocate()
			key := w.moveRecoveryKey()
			var saved *continuityv1.Secret
			for i, req := range c.changes {
				req.Create = i == 0
				req.Password = password
				req.Readers = []string{"ben", "eve"}
				saved = w.save(req)
			}

			if w.opens(key, password) != c.opens || (saved.GetRecovery() == recoverySealed) != c.opens {
				t.Errorf("it is %q; should the key open it: %v", saved.GetRecovery(), c.opens)
			}
		})
	}
}

func TestNothingIsSealedToAKeyThatAControllerMayHave(t *testing.T) {
	w := newWorld(t)
	key := w.recoveryKey()
	wantPending := func(saved *continuityv1.Secret, password string) {
		t.Helper()
		if saved.GetRecovery() != recoveryPending || saved.GetUnsealedBecause() == "" || w.opens(key, password) {
			t.Errorf("the secret is %v", saved)
		}
	}
	wantPending(w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"}), "one") // as with an older controller

	w.serveLocate()
	wantPending(w.save(&continuityv1.SaveSecretRequest{Password: "two"}), "two")
	if _, err := w.service.Save(w.Ctx, &continuityv1.SaveSecretRequest{Name: "router", Recovery: new(true)}); fault.KindOf(err) != fault.Conflict {
		t.Errorf("on request: %v", err)
	}

	w.moveRecoveryKey()
	w.save(&continuityv1.SaveSecretRequest{Recovery: new(true)})
	if !w.opens(key, "two") {
		t.Error("it is not sealed once the key is gone")
	}
}

func TestTheKeyIsKnownToBeGoneWhileTheFirstControllerIsDown(t *testing.T) {
	w := newWorld(t)
	var locate func() (*continuityv1.LocateRecoveryKeyResponse, error)
	w.Mux.Handle(rpc.Service(continuityv1connect.RegisterRecoveryKeyServiceHandler).Handler(locateFunc(func() (*continuityv1.LocateRecoveryKeyResponse, error) { return locate() })))
	isUp := func() (*continuityv1.LocateRecoveryKeyResponse, error) { return w.service.vault.Locate(w.Ctx, nil) }
	isDown := func() (*continuityv1.LocateRecoveryKeyResponse, error) { return nil, errNoController }
	key := w.moveRecoveryKey()

	locate = isDown
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
	if _, err := w.service.Save(w.Ctx, &continuityv1.SaveSecretRequest{Name: "router", Recovery: new(true)}); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("on request, while nothing is known: %v", err)
	}
	if listed := w.service.vault.unsealedProblems(); len(listed) != 1 || listed[0].Args[0] != "router" {
		t.Errorf("status has %v", listed)
	}

	locate = isUp
	w.service.vault.queryKeyLocation(w.Ctx)
	locate = isDown
	w.restart()
	w.save(&continuityv1.SaveSecretRequest{Password: "two"})
	if !w.opens(key, "two") || len(w.service.vault.unsealedProblems()) > 0 {
		t.Error("the controller's answer was not remembered")
	}
}

type locateFunc func() (*continuityv1.LocateRecoveryKeyResponse, error)

func (f locateFunc) Locate(context.Context, *continuityv1.LocateRecoveryKeyRequest) (*continuityv1.LocateRecoveryKeyResponse, error) {
	return f()
}

func TestTheFileThatInitHasSavedLiesOnTheController(t *testing.T) {
	w := newWorld(t)
	w.serveLocate()
	key := w.recoveryKey()
	saved := filepath.Join(t.TempDir(), "recovery-firm.txt")
	if err := errors.Join(os.Rename(w.Home.Dir().Recovery(), saved), w.Home.NoteRecoveryKeyFile(saved)); err != nil {
		t.Fatal(err)
	}
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
	if w.opens(key, "one") {
		t.Error("it is sealed while the file is there")
	}
	if listed := w.service.vault.savedKeyProblems(); len(listed) != 1 || listed[0].Args[0] != saved {
		t.Errorf("status has %v", listed)
	}

	if err := os.Remove(saved); err != nil {
		t.Fatal(err)
	}
	w.save(&continuityv1.SaveSecretRequest{Password: "two"})
	if !w.opens(key, "two") || len(w.service.vault.savedKeyProblems()) > 0 {
		t.Error("it is not sealed once the file is gone")
	}
}

func TestABreakGlassSecretOfARemovedAuthorKeepsItsSeal(t *testing.T) {
	w := newWorld(t)
	w.serveLocate()
	key := w.moveRecoveryKey()
	s := sealedSecret{&continuityv1.SealedSecret{Recovery: &continuityv1.RecoverySeal{Key: w.Log().RecoveryKey()}}, "router", ""}
	if err := s.sealPassword("one", [][]byte{w.keys["ben"][ed25519.SeedSize:], w.keys["eve"][ed25519.SeedSize:]}, 2); err != nil {
		t.Fatal(err)
	}
	w.putAs("eve", s.SealedSecret)
	w.Revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, w.keys["eve"][ed25519.SeedSize:])

	saved := w.save(&continuityv1.SaveSecretRequest{Readers: []string{"ben", "owner"}, RecoveryKey: key.Seed()})
	if saved.GetNeeds() != 2 || !w.opens(key, "one") {
		t.Errorf("it is %v", saved)
	}
}

func TestASecretIsSealedAgainToANewRecoveryKey(t *testing.T) {
	w := newWorld(t)
	w.serveLocate()
	oldKey := w.moveRecoveryKey()
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password, Readers: []string{"eve"}})

	newKey := ed25519.NewKeyFromSeed(bytes.Repeat([]byte("n"), ed25519.SeedSize))
	entry, err := trust.SignEntry(w.Log().Draft(time.Now(), &warrenv1.RecoveryKeyRecord{Key: newKey[ed25519.SeedSize:]}), w.Owner, oldKey)
	if err != nil {
		t.Fatal(err)
	}
	w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), Entries: []*warrenv1.Statement{entry}})
	if saved := w.save(&continuityv1.SaveSecretRequest{Note: new("admin")}); saved.GetRecovery() != recoveryReplaced || w.opens(newKey, password) {
		t.Errorf("before: %v", saved)
	}

	saved := w.save(&continuityv1.SaveSecretRequest{RecoveryKey: oldKey.Seed()})
	if saved.GetRecovery() != recoverySealed || !w.opens(newKey, password) || w.opens(oldKey, password) {
		t.Errorf("afterwards: %v", saved)
	}
}

func TestASealThatAnOlderReleaseHasLeftBehindDoesNotCount(t *testing.T) {
	w := newWorld(t)
	s := sealedSecret{&continuityv1.SealedSecret{Recovery: &continuityv1.RecoverySeal{Key: w.Log().RecoveryKey()}}, "router", ""}
	readers := [][]byte{w.keys["ben"][ed25519.SeedSize:]}
	if err := s.sealPassword("one", readers, 1); err != nil {
		t.Fatal(err)
	}
	unknownField := proto.CloneOf(s.GetRecovery())
	if err := s.sealPassword("two", readers, 1); err != nil {
		t.Fatal(err)
	}

	s.Recovery = unknownField
	if got := s.recoveryState(w.Log()); got != recoveryPending {
		t.Errorf("it is %q", got)
	}
}
