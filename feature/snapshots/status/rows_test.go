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
		change func(*rowFacts)
		want   string
	}{
		"all is well":             {func(*rowFacts) {}, "ok"},
		"the machine is off":      {func(f *rowFacts) { f.machineReport = nil }, "ok"},
		"much smaller":            {func(f *rowFacts) { f.row.ShrunkFrom = 9 }, "shrunk"},
		"smaller, and unverified": {func(f *rowFacts) { f.row.ShrunkFrom, f.storeOffline = 9, true }, "shrunk"},
		"smaller, and too old":    {func(f *rowFacts) { f.row.ShrunkFrom, f.row.Due = 9, ago(1) }, "overdue"},
		"slow to restore":         {func(f *rowFacts) { f.row.RestoreSeconds, f.row.MaxRestoreSeconds = 61, 60 }, "slow"},
		"too old":                 {func(f *rowFacts) { f.row.Due = ago(1) }, "overdue"},
		"a path is missing":       {func(f *rowFacts) { f.holding.Last.Partial = "/srv does not exist" }, "partial"},
		"never verified":          {func(f *rowFacts) { f.holding.Verification = nil }, "unverified"},
		"verified long ago":       {func(f *rowFacts) { f.holding.Verification.Passed = ago(49) }, "unverified"},
		"the plan has a new path": {func(f *rowFacts) { f.plan.Paths = []string{"/new"} }, "unverified"},
		"dated in the future":     {func(f *rowFacts) { f.row.LastBackup = ago(-48) }, "unverified"},
		"unreadable once":         {func(f *rowFacts) { f.holding.Verification.Error = "403" }, "unverified"},
		"unreadable twice":        {func(f *rowFacts) { f.holding.Verification.Failures = 2 }, "failed"},
		"only pruning has failed": {func(f *rowFacts) { f.holding.Verification.Error = "old backups were not removed: locked" }, "ok"},
		"damaged":                 {func(f *rowFacts) { f.holding.Verification.Damaged = true }, "failed"},
		"the last try failed":     {func(f *rowFacts) { f.machineReport.Attempts["files"].Error = "no" }, "failed"},
		"the disk is gone":        {func(f *rowFacts) { f.storeReport.Problem = "not mounted" }, "failed"},
		"the store is offline":    {func(f *rowFacts) { f.storeOffline = true }, "unverified"},
		"its admin is revoked":    {func(f *rowFacts) { f.storeErr = errors.New("revoked") }, "failed"},
		"nothing has arrived, whatever the machine says": {func(f *rowFacts) { f.holding, f.row.LastBackup = nil, 0 }, "never"},
		"the store is silent, which is not never": {func(f *rowFacts) {
			f.storeReport = nil
			f.holding = nil
			f.row.LastBackup = 0
		}, "unverified"},
		"all are silent for too long": {func(f *rowFacts) {
			f.storeReport = nil
			f.holding = nil
			f.machineReport = nil
			f.row.Due = ago(1)
		}, "overdue"},
	} {
		f := rowFacts{
			row: &snapshotv1.Row{LastBackup: ago(2), Due: ago(-34)}, plan: &snapshotv1.Plan{Name: "files", MaxAgeSeconds: 36 * 3600, VerifySeconds: 24 * 3600},
			storeReport:   &snapshotv1.StoreReport{},
			holding:       &snapshotv1.Holding{Last: &snapshotv1.Run{Content: signed.ContentHash(nil)}, Verification: &snapshotv1.Verification{Passed: ago(30)}},
			machineReport: &snapshotv1.Report{Attempts: map[string]*snapshotv1.Attempt{"files": {Time: ago(2)}}},
		}
		c.change(&f)
		f.setState(now)
		if f.row.GetState() != c.want {
			t.Errorf("%s: %s (%s), want %s", name, f.row.GetState(), f.row.GetReason(), c.want)
		}
	}
}
