package state_test

import (
	"bytes"
	"crypto/ed25519"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
)

// by is the same mesh, in which somebody else signs in the founder's place.
func (w *world) by(name string) *statetest.Mesh {
	other := *w.Mesh
	other.Founder = w.Key(name)
	return &other
}

func (w *world) josMandate(withdrawn bool) *warrenv1.EntriesAppended {
	key, _ := w.Key("jo").Public().(ed25519.PublicKey)
	return w.Append(w.log(), &warrenv1.MandateRecord{Technician: key, Customer: "acme", Withdrawn: withdrawn})
}

func (w *world) reload() {
	w.TB.Helper()
	raw := bytesOf(w.TB, w.state)
	w.state = state.New()
	if err := w.state.Unmarshal(raw); err != nil || !bytes.Equal(raw, bytesOf(w.TB, w.state)) {
		w.TB.Fatalf("the snapshot does not load as it was: %v", err)
	}
}

func TestAManagerRejectsOnlyTheirCustomersDevices(t *testing.T) {
	w := founded(t)
	w.apply(w.Technician(w.log(), "jo", 9), 0, nil)
	w.apply(w.josMandate(false), 0, nil)
	for n, c := range []struct {
		customer, role string
		want           error
	}{{"acme", "device", nil}, {"acme", "gateway", state.ErrDenied}, {"globex", "device", state.ErrDenied}, {"", "device", state.ErrDenied}} {
		w.apply(w.Invite(w.log(), n, func(i *warrenv1.Invite) { i.Customer, i.Role = c.customer, c.role }), 0, nil)
		w.apply(w.Claim(w.log(), n, n+1, nil), time.Minute, nil)
		w.apply(w.Reject(w.log(), n, n+1, w.Key("jo")), time.Minute, c.want)
	}
	// The end of a mandate has to name what was changed in the meantime.
	withdrawal := w.josMandate(true)
	id := w.Machine(9).ID()
	w.apply(w.Change(w.log(), &warrenv1.MemberChange{Node: id[:], Owner: new("Jo")}), time.Minute, nil)
	w.apply(withdrawal, time.Minute, state.ErrStale)
	w.apply(w.josMandate(true), time.Minute, nil)
	w.reload()
}

func TestATechnicianWithdrawsOnlyTheirOwnInvite(t *testing.T) {
	const kind = warrenv1.RevocationKind_REVOCATION_KIND_INVITE
	w := founded(t)
	w.apply(w.Technician(w.log(), "jo", 9), 0, nil)
	made := w.by("jo").Invite(w.log(), 1, func(i *warrenv1.Invite) { i.Inviter, i.Uses = "jo", 5 })
	w.apply(made, 0, nil)
	w.apply(w.Invite(w.log(), 2), 0, nil)
	w.apply(w.Claim(w.log(), 1, 1, nil), time.Minute, nil)
	own, others := w.InviteID(1), w.InviteID(2)
	w.apply(w.by("jo").Revoke(w.log(), kind, others[:]), time.Minute, state.ErrDenied)
	w.apply(w.by("jo").Revoke(w.log(), kind, own[:]), time.Minute, nil)
	w.same(w.by("jo").Revoke(w.log(), kind, own[:]), time.Minute)
	w.reload()
	w.apply(w.Claim(w.log(), 1, 2, nil), time.Minute, state.ErrRevoked)
	w.apply(w.Append(w.log(), w.Record(w.log(), made, 1)), time.Minute, state.ErrRevoked)
	if len(w.log().Revocations()) != 0 {
		t.Error("the trust log has a revocation that members would refuse")
	}
}

func TestManagersAndLongLinksWaitForTheirFormat(t *testing.T) {
	w := &world{Mesh: statetest.New(t, "acme"), state: state.New()}
	founding := w.Founding()
	founding.Format = command.ProvidersSince - 1
	w.apply(founding, 0, nil)
	w.apply(w.Technician(w.log(), "jo", 9), 0, nil)
	w.apply(w.by("jo").Invite(w.log(), 1, func(i *warrenv1.Invite) { i.Inviter = "jo" }), 0, nil)
	id := w.InviteID(1)
	for _, want := range []error{state.ErrEarly, nil} {
		w.apply(w.josMandate(false), 0, want)
		w.apply(w.Invite(w.log(), 2, func(i *warrenv1.Invite) {
			i.Approval, i.NotAfter = false, statetest.Epoch.Add(invite.MaxLongLifetime).Unix()
		}), 0, want)
		w.apply(w.by("jo").Revoke(w.log(), warrenv1.RevocationKind_REVOCATION_KIND_INVITE, id[:]), 0, want)
		w.apply(&warrenv1.FormatRaised{Format: command.ProvidersSince}, 0, nil)
	}
}
