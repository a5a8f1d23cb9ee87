package signed

import (
	"crypto/ed25519"
	"testing"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state/statetest"
	"warren/node/fault"
)

func TestOnlyAnAdminDeletesAndOnlyARetiredMachinesBackups(t *testing.T) {
	m := statetest.New(t, "acme")
	log := m.Log()
	for i, name := range []string{"bob", "carl"} {
		log, _ = log.Append(m.Technician(log, name, i+1).GetEntries()...)
	}
	retired := m.Machine(2).ID()
	log, _ = log.Revoke(m.Revoke(log, warrenv1.RevocationKind_REVOCATION_KIND_NODE, retired[:]).GetRevocation())
	now := statetest.Epoch.Add(time.Hour)

	for name, c := range map[string]struct {
		signer     ed25519.PrivateKey
		work       snapshotv1.Work
		repository string
		code       int
	}{
		"an admin":         {m.Founder, snapshotv1.Work_WORK_DELETE, retired.String(), 0},
		"a technician":     {m.Key("bob"), snapshotv1.Work_WORK_DELETE, retired.String(), 3},
		"a controller":     {m.Node.Signer(), snapshotv1.Work_WORK_DELETE, retired.String(), 3},
		"a permit to read": {m.Founder, snapshotv1.Work_WORK_BROWSE, retired.String(), 3},
		"a member":         {m.Founder, snapshotv1.Work_WORK_DELETE, m.Machine(1).ID().String(), 5},
		"another folder":   {m.Founder, snapshotv1.Work_WORK_DELETE, retired.String() + "-x/..", 4},
	} {
		statement, _ := SignPermit(&snapshotv1.Permit{Work: c.work, Repository: c.repository}, log.Mesh(), c.signer, now)
		permit, err := OpenPermit(statement, snapshotv1.Work_WORK_DELETE, log, now)
		if err == nil {
			_, err = permit.AuthoriseDeletion(log)
		}
		if fault.ExitCode(err) != c.code {
			t.Errorf("%s: %v, want the exit code %d", name, err, c.code)
		}
	}
}
