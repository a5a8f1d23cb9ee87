package jobs

import (
	"crypto/ed25519"
	"errors"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/state/statetest"
	"warren/fleet/job"
)

func TestADeviceRefusesAServiceAccountsJobUnderAnyPolicy(t *testing.T) {
	m := statetest.New(t, "provider")
	log, err := m.Log().Append(m.ServiceAccount(m.Log(), "bot", 1).GetEntries()...)
	if err != nil {
		t.Fatal(err)
	}
	now := statetest.Epoch.Add(time.Hour)
	device := job.Plan{Members: activeMembers(log, now), Authorise: func(ed25519.PublicKey, string) error { return nil }}

	for signer, want := range map[string]error{"founder": nil, "bot": job.ErrStranger} {
		mesh := log.Mesh()
		signed, err := job.Draft{
			Manifest: &jobv1.Manifest{Mesh: mesh[:], Version: 1, Created: now.UnixMilli(), User: "root", Scope: &jobv1.Scope{All: true}},
			Work:     &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"true"}}}},
		}.Sign(m.Key(signer))
		if err != nil {
			t.Fatal(err)
		}

		assignment, _ := signed.Assign(device.Self.ID)
		if _, err := device.Accept(assignment); !errors.Is(err, want) {
			t.Errorf("the job of %s: got %v, want %v", signer, err, want)
		}
	}
}
