package status

import (
	"errors"
	"testing"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/signed"
)

func TestOnlyARecentCompleteAndVerifiedBackupIsOK(t *testing.T) {
	now := time.Date(2027, 1, 15, 12, 0, 0, 0, time.UTC)
	ago := func(hours int) int64 { return now.Add(-time.Duration(hours) * time.Hour).UnixMilli() }
	for name, c := range map[string]struct {
		change func(*facts)
		want   string
	}{
		"all is well":             {func(*facts) {}, "ok"},
		"the machine is off":      {func(f *facts) { f.machine = nil }, "ok"},
		"too old":                 {func(f *facts) { f.row.Due = ago(1) }, "overdue"},
		"a path is missing":       {func(f *facts) { f.holding.Last.Partial = "/srv does not exist" }, "partial"},
		"never verified":          {func(f *facts) { f.holding.Verification = nil }, "unverified"},
		"verified long ago":       {func(f *facts) { f.holding.Verification.Passed = ago(49) }, "unverified"},
		"the plan has a new path": {func(f *facts) { f.plan.Paths = []string{"/new"} }, "unverified"},
		"damaged":                 {func(f *facts) { f.holding.Verification.Damaged = true }, "failed"},
		"the last try failed":     {func(f *facts) { f.machine.Attempts["files"].Error = "no" }, "failed"},
		"the disk is gone":        {func(f *facts) { f.store.Problem = "not mounted" }, "failed"},
		"the store is offline":    {func(f *facts) { f.storeOffline = true }, "unverified"},
		"its admin is revoked":    {func(f *facts) { f.refusal = errors.New("revoked") }, "failed"},
		"nothing has arrived, whatever the machine says": {func(f *facts) { f.holding, f.row.LastBackup = nil, 0 }, "never"},
		"the store is silent, which is not never": {func(f *facts) {
			f.store = nil
			f.holding = nil
			f.row.LastBackup = 0
		}, "unverified"},
		"all are silent for too long": {func(f *facts) {
			f.store = nil
			f.holding = nil
			f.machine = nil
			f.row.Due = ago(1)
		}, "overdue"},
	} {
		f := facts{
			row: &snapshotv1.Row{LastBackup: ago(2), Due: ago(-34)}, plan: &snapshotv1.Plan{Name: "files", MaxAgeSeconds: 36 * 3600, VerifySeconds: 24 * 3600},
			store:   &snapshotv1.StoreReport{},
			holding: &snapshotv1.Holding{Last: &snapshotv1.Run{Content: signed.Content(nil)}, Verification: &snapshotv1.Verification{Passed: ago(30)}},
			machine: &snapshotv1.Report{Attempts: map[string]*snapshotv1.Attempt{"files": {Time: ago(2)}}},
		}
		c.change(&f)
		f.judge(now)
		if f.row.GetState() != c.want {
			t.Errorf("%s: %s (%s), want %s", name, f.row.GetState(), f.row.GetReason(), c.want)
		}
	}
}
