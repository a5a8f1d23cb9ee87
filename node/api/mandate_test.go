package api

import (
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/peertls"
)

func TestEscalation11AMandateWaitsForEveryMember(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	laptop, till := w.Device("laptop", "laptop"), w.Device("till", "till")
	w.Add(&warrenv1.TechnicianRecord{Name: "jo", Key: w.Node("jo").Public(), Node: laptop.ID[:]})
	w.policy([]byte(`{"customers": {"acme": {}}, "grants": []}`))
	w.View.Heard(laptop.ID, command.Newest, time.Now())
	set := func() error {
		req := &warrenv1.SetMandateRequest{Technician: "jo", Mandate: &warrenv1.Mandate{Customer: "acme"}, DryRun: true}
		_, err := policyService{}.SetMandate(w.admit(caller.As(t.Context(), 0)), req)
		return err
	}
	refused := func(words string) {
		t.Helper()
		if err := set(); fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %q", err, words)
		}
	}
	refused("no version is known of till")
	w.View.Heard(till.ID, command.ProvidersSince-1, time.Now())
	refused("till runs an older one")
	w.View.Heard(till.ID, command.ProvidersSince, time.Now().Add(time.Second))
	if err := set(); err != nil {
		t.Error(err)
	}
}

func TestAControllerRefusesANameThatWasTakenSince(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	laptop, jo := w.Device("laptop", "laptop"), w.Node("jo")
	w.Add(&warrenv1.TechnicianRecord{Name: "jo", Key: jo.Public(), Node: laptop.ID[:]})
	w.Add(&warrenv1.MandateRecord{Technician: jo.Public(), Customer: "acme"})
	rename, _ := trust.SignChange(w.Log().DraftChange(time.Now(), &warrenv1.MemberChange{Name: new("backup-acme")}), jo.Signer())
	c, _ := command.New(&warrenv1.MembersChanged{Changes: []*warrenv1.Statement{rename}})
	service := &ControllerService{View: w.View}
	if err := service.checkMayPropose(peertls.Peer{ID: laptop.ID}, c); err != nil {
		t.Error(err)
	}
	w.Device("backup-acme", "backup")
	if err := service.checkMayPropose(peertls.Peer{ID: laptop.ID}, c); fault.KindOf(err) != fault.Conflict {
		t.Errorf("once the name is taken: %v", err)
	}
}
