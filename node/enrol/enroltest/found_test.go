package enroltest_test

import (
	"path/filepath"
	"testing"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust/trusttest"
	"warren/node/enrol/enroltest"
	"warren/node/platform"
	"warren/node/statedir"
)

func TestFoundedMachinesAreInForce(t *testing.T) {
	now := time.Now()
	history := trusttest.New("firm", 5, policy.Default("owner"), now)
	history.Renewals = 12
	log, err := enroltest.Found(statedir.At(platform.Dir(filepath.Join(t.TempDir(), "hub"))), history, 0)
	if err != nil {
		t.Fatal(err)
	}
	if members, _ := policy.Members(log, now); log.Len() != 4+5*13 || len(members.Devices) != 6 {
		t.Errorf("%d entries, and %d machines in force", log.Len(), len(members.Devices))
	}
}
