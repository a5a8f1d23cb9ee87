package member

import (
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/node/host/hosttest"
)

func TestAControllerCannotBringAnOlderPlanBack(t *testing.T) {
	log := hosttest.New(t).Log()
	holding := func(sequence uint64, restored int64, seen ...uint64) *assignment {
		h := &assignment{header: &snapshotv1.Assignment{Sequence: sequence, Restored: restored, Controller: log.Controllers()[0].String()}}
		for _, n := range seen {
			h.versions = append(h.versions, &document.Version{DocumentHeader: &warrenv1.DocumentHeader{Kind: document.BackupPlan, Name: "files", Seen: n}, Hash: [32]byte{byte(n)}})
		}
		return h
	}
	for name, c := range map[string]struct {
		next *assignment
		want bool
	}{
		"a newer plan":                          {holding(11, 0, 10), true},
		"the plan is removed":                   {holding(11, 0), true},
		"a controller that is behind":           {holding(4, 0), false},
		"an older plan under a higher sequence": {holding(99, 0, 3), false},
		"the controllers were restored":         {holding(4, 1, 3), true},
	} {
		old := holding(10, 0, 5)
		old.header.Seen = map[string]uint64{"backup-plan files": 5}
		if c.next.mayReplace(old, log) != c.want {
			t.Errorf("%s: taken is %t", name, !c.want)
		}
	}
	withheld, err := new(Member).verifyAssignment(&snapshotv1.Assignment{Sequence: 11, Seen: map[string]uint64{"backup-plan files": 5}})
	if err != nil || holding(99, 0, 3).mayReplace(withheld, log) {
		t.Errorf("an older plan was taken after the plan had been withheld: %v", err)
	}
}
