package api

import (
	"crypto/ed25519"
	"crypto/rand"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/mesh/identity/identitytest"
	"warren/node/caller"
	"warren/node/enrol"
)

func TestApprovalOffersWhatIsMissing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	mesh := w.Log().Mesh()
	head := w.Log().Head()
	joiner := w.Node("anna-pc")
	now := time.Now()
	secret, err := invite.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	id := invite.ID{1}
	made, err := invite.Sign(&warrenv1.Invite{
		Mesh: mesh[:], Id: id[:], Key: invite.Key(secret).Public().(ed25519.PublicKey), Role: invite.RoleTechnician, Uses: 1,
		Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Approval: true, NotBefore: now.Unix(), NotAfter: now.Add(time.Hour).Unix(),
		Head: head[:], HeadSequence: w.Log().Len() - 1, Inviter: enrol.Owner,
	}, w.Owner)
	if err != nil {
		t.Fatal(err)
	}
	_, person, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	claim, err := invite.SignClaim(&warrenv1.Claim{
		Mesh: mesh[:], Invite: id[:], Name: "anna-pc", Keys: identitytest.Keys(t, joiner, mesh, joiner.ID().String(), 1, now),
		Nonce: make([]byte, 32), Time: now.UnixMilli(), Facts: map[string]string{invite.FactPerson: "anna"},
	}, secret, joiner, person)
	if err != nil {
		t.Fatal(err)
	}
	w.Ledger = &warrenv1.LedgerResponse{
		Invites: []*warrenv1.Statement{made},
		Claims:  []*warrenv1.StoredClaim{{Claim: claim, State: warrenv1.ClaimState_CLAIM_STATE_PENDING, From: "192.0.2.1:7"}},
	}

	s, ctx := inviteService{}, w.admit(caller.As(t.Context(), 4711))
	list, err := s.Pending(ctx, &warrenv1.PendingRequest{})
	if err != nil || len(list.GetPending()) != 1 {
		t.Fatalf("%v waits, %v", list, err)
	}
	one := list.GetPending()[0]
	got, err := s.Approve(ctx, &warrenv1.ApproveRequest{Id: one.GetId(), Shown: one.GetShown()})
	if err != nil || len(got.GetAddresses()) == 0 || got.GetPerson() != "anna" || got.GetOffer().GetTechnician() != "anna" ||
		!slices.Equal(got.GetOffer().GetVerbs(), []string{"shell", "view", "control", "ping"}) {
		t.Errorf("approved: %v, %v", got, err)
	}
	if chosen := got.GetOffer().GetDst(); len(chosen) > 0 {
		t.Errorf("the offer has chosen the machines %q", chosen)
	}
}
