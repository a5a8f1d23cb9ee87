package state_test

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
)

func lasting(i *warrenv1.Invite) {
	i.Lasting = true
	i.Uses = 0
	i.NotAfter = 0
}

// foundedIn is a mesh whose controllers read a format.
func foundedIn(t *testing.T, format uint32) *world {
	t.Helper()
	w := &world{Mesh: statetest.New(t, "acme"), state: state.New()}
	founding := w.Founding()
	founding.Format = format
	w.apply(founding, 0, nil)
	return w
}

func TestLastingInvite(t *testing.T) {
	old := foundedIn(t, command.CustomersSince-1)
	old.apply(old.Invite(old.log(), 1, lasting), 0, state.ErrEarly)

	const years = 3 * 365 * 24 * time.Hour
	w := foundedIn(t, command.CustomersSince)
	inv := w.Invite(w.log(), 1, lasting)
	w.apply(inv, 0, nil)
	w.apply(w.Invite(w.log(), 2, lasting), 0, nil)
	for machine := 1; machine <= state.MaxWaiting; machine++ {
		w.apply(w.Claim(w.log(), 1, machine, nil), years, nil)
	}
	late := w.Claim(w.log(), 1, state.MaxWaiting+1, nil)
	w.apply(late, years, state.ErrFull)
	w.apply(w.Claim(w.log(), 2, state.MaxWaiting+2, nil), years, nil) // other links go on working

	w.apply(w.Append(w.log(), w.Record(w.log(), inv, 1)), years, nil)
	w.apply(late, years, nil) // a decision makes room

	again := state.New()
	if err := again.Unmarshal(bytesOf(t, w.state)); err != nil || len(again.Snapshot().Pending()) != state.MaxWaiting+1 {
		t.Fatalf("restored: %v", err)
	}
	id := w.InviteID(2)
	w.apply(w.Revoke(w.log(), warrenv1.RevocationKind_REVOCATION_KIND_INVITE, id[:]), years, nil)
	w.apply(w.Claim(w.log(), 2, state.MaxWaiting+3, nil), years, state.ErrRevoked)
}

func TestRecordHasLevelOfInvite(t *testing.T) {
	w := foundedIn(t, command.CustomersSince)
	inv := w.Invite(w.log(), 1, func(i *warrenv1.Invite) {
		i.Ownership, i.Support = warrenv1.Ownership_OWNERSHIP_BYOD, warrenv1.Support_SUPPORT_INVENTORY
	})
	w.apply(inv, 0, nil)
	w.apply(w.Claim(w.log(), 1, 1, nil), time.Minute, nil)
	admit := func(level warrenv1.Support, want error) {
		t.Helper()
		w.apply(w.Append(w.log(), w.Record(w.log(), inv, 1, func(r *warrenv1.DeviceRecord) { r.Support = level })), time.Minute, want)
	}
	admit(warrenv1.Support_SUPPORT_UNSPECIFIED, state.ErrDenied)
	admit(warrenv1.Support_SUPPORT_SCREEN, state.ErrDenied)
	admit(warrenv1.Support_SUPPORT_INVENTORY, nil)
}
