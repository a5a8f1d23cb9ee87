package api

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/caller"
	"warren/node/fault"
)

func TestOnlyTheFounderIsShownTheRecoveryKeyAgain(t *testing.T) {
	w := newWorld(t)
	console := consoleService{w.local}
	stored, err := w.Home.Technician()
	if err != nil {
		t.Fatal(err)
	}
	admin := caller.As(t.Context(), stored.UID)
	stranger := caller.As(t.Context(), stored.UID+1)
	saved := &warrenv1.RecoveryCopyRequest{MeshId: w.Member.Mesh}

	if got, err := console.GetRecoveryCopy(admin, saved); err != nil || got.GetFile() == "" || got.GetText() != "" {
		t.Errorf("in a mesh that a script has created: %v, %v", got, err)
	}
	w.local.founder.Store(&stored.UID)
	if got, err := console.GetRecoveryCopy(admin, saved); err != nil || got.GetText() == "" {
		t.Errorf("the founder: %v, %v", got, err)
	}
	if _, err := console.GetRecoveryCopy(stranger, saved); fault.KindOf(err) != fault.Denied {
		t.Errorf("another user reads: %v", err)
	}

	_, byStranger := console.DeleteRecoveryCopy(stranger, saved)
	_, withoutMesh := console.DeleteRecoveryCopy(admin, &warrenv1.RecoveryCopyRequest{})
	if byStranger == nil || withoutMesh == nil || !fileExists(w.Home.Dir().Recovery()) {
		t.Errorf("deleted without the admin's confirmation: %v, %v", byStranger, withoutMesh)
	}
	if _, err := console.DeleteRecoveryCopy(admin, saved); err != nil || fileExists(w.Home.Dir().Recovery()) {
		t.Errorf("the copy is left: %v", err)
	}
}
