package api

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/peertls"
)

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
