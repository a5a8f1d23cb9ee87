package jobs

import (
	"crypto/ed25519"
	"fmt"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/state/statetest"
)

func TestEscalation8DummiesSaveNoSecondSignature(t *testing.T) {
	admin := statetest.New(t, "provider")
	manager := *admin
	manager.Founder = admin.Key("jo")
	public := func(name string) []byte { return admin.Key(name)[ed25519.SeedSize:] }
	log := admin.Log()
	grow := func(m *warrenv1.EntriesAppended) {
		var err error
		if log, err = log.Append(m.GetEntries()...); err != nil {
			t.Fatal(err)
		}
	}
	needsSecond := func(author string) bool {
		return activeMembers(log, statetest.Epoch.Add(time.Hour)).NeedsSecond(&jobv1.Manifest{Author: public(author), TargetCount: 11})
	}
	grow(admin.Technician(log, "jo", 1))
	grow(admin.Append(log, &warrenv1.TechnicianRecord{Name: "ben", Key: public("ben"), Admin: true, Node: make([]byte, 16)}))
	grow(admin.Append(log, &warrenv1.MandateRecord{Technician: public("jo"), Customer: "acme"}))
	link := admin.Invite(log, 1, func(i *warrenv1.Invite) {
		i.Customer, i.Uses = "acme", 100
		i.Approval, i.NotAfter = false, statetest.Epoch.Add(invite.MaxLongLifetime).Unix()
	})
	for n := 10; n < 60; n++ {
		grow(admin.Append(log, &warrenv1.Admission{Invite: link.GetInvite(), Claim: admin.Claim(log, 1, n, nil).GetClaim()}))
	}
	if !needsSecond("ben") {
		t.Error("unconfirmed machines count as fleet")
	}
	for n := 60; n < 110; n++ {
		grow(manager.Append(log, admin.Record(log, link, n, func(d *warrenv1.DeviceRecord) { d.Name = fmt.Sprintf("dummy-%d-acme", n) })))
	}
	if !needsSecond("jo") || needsSecond("ben") {
		t.Errorf("a second signature is needed by the manager: %t, by an admin: %t", needsSecond("jo"), needsSecond("ben"))
	}
}
