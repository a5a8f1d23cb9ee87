package desk

import (
	"testing"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/fleet"
)

func TestSessionsDoNotReorderMisdatedEvents(t *testing.T) {
	timeline := []*deskv1.TicketEvent{{Kind: "opened", Time: 10}, {Kind: "answer", Time: 9000}, {Kind: "closed", Time: 30}}
	for _, e := range []*deskv1.TicketEvent{{Kind: "late", Time: 40}, {Kind: "early", Time: 5}} {
		timeline = insertByTime(timeline, e)
	}

	var got string
	for _, e := range timeline {
		got += e.GetKind() + " "
	}
	if got != "opened early answer closed late " {
		t.Error(got)
	}
}

func TestWorkStaysWithTheCustomerThatItsMachineHad(t *testing.T) {
	const id = "T-4F7K2M9QXA"
	roster := fleet.NewRoster(&fleetv1.Roster{
		Machines: []*fleetv1.Machine{{Id: "01", Customer: "acme", Moves: []*fleetv1.CustomerMove{{Time: 100, From: "bolt"}}}},
		Readers: []*fleetv1.Reader{
			{Node: "a", Name: "of acme", Confined: true, Customers: []string{"acme"}, Machines: []string{"01"}},
			{Node: "b", Name: "of bolt", Confined: true, Customers: []string{"bolt"}},
			{Node: "c", Name: "admin", Admin: true, All: true},
		},
	})
	var log audit.Log
	for i, session := range []struct {
		name            string
		began, reported int64
	}{{"before", 50, 50}, {"late", 60, 150}, {"after", 150, 150}} {
		note := must(proto.Marshal(&warrenv1.Note{Session: []byte{byte(i)}, Verb: "shell", Time: session.began}))
		log = log.Append(audit.Encode(&warrenv1.AuditRecord{
			Sequence: uint64(i), Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED, Time: session.reported, Reason: id,
			Target: &warrenv1.AuditParty{Id: []byte{1}, Name: session.name}, Note: &warrenv1.Statement{Payload: note},
		}))
	}

	for name, want := range map[string]string{"of acme": "after ", "of bolt": "before ", "admin": "before late after "} {
		var got string
		for _, e := range sessionsAndJobs(log, id, viewer{roster.ScopeOf(name), roster}) {
			got += e.GetDevice() + " "
		}
		if got != want {
			t.Errorf("the technician %s sees %q", name, got)
		}
	}
}
