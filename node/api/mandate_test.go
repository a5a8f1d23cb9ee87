package api

import (
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/node/caller"
	"warren/node/fault"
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
