package store

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// backUpNightly adds a run of each size, and removes what a rule that keeps two days lets expire. It
// returns from what size each run has shrunk.
func backUpNightly(ledger *snapshotv1.Ledger, sizes ...int64) (shrunkFrom []int64) {
	for _, size := range sizes {
		now := at("2026-01-01 02")
		if runs := ledger.GetRuns(); len(runs) > 0 {
			now = time.UnixMilli(runs[len(runs)-1].GetTime()).AddDate(0, 0, 1)
		}
		// A machine may claim anything about its run.
		appendRun(ledger, &snapshotv1.Run{Bytes: size, ShrunkFrom: new(int64(0)), Accepted: true, Superseded: true}, "files", now)
		expired := expiredRuns(ledger.GetRuns(), &snapshotv1.Keep{Daily: 2}, now)
		ledger.Runs = slices.DeleteFunc(ledger.GetRuns(), func(run *snapshotv1.Run) bool { return slices.Contains(expired, run) })
		shrunkFrom = append(shrunkFrom, summariseLedger("own", ledger, 0)[0].GetShrunkFrom())
	}
	return shrunkFrom
}

func keptSizes(ledger *snapshotv1.Ledger) (sizes []int64) {
	for _, run := range ledger.GetRuns() {
		sizes = append(sizes, run.GetBytes())
	}
	return sizes
}

func TestABackupStaysShrunkUntilItsSizeReturns(t *testing.T) {
	for name, c := range map[string]struct{ sizes, shrunkFrom, kept []int64 }{
		"the data is gone": {[]int64{900, 1000, 8, 8, 8, 8, 8, 9}, []int64{0, 0, 1000, 1000, 1000, 1000, 1000, 1000}, []int64{1000, 8, 9}},
		"it goes in steps": {[]int64{1000, 600, 200, 90, 8, 8, 8}, []int64{0, 0, 1000, 1000, 1000, 1000, 1000}, []int64{1000, 600, 8, 8}},
		"it comes back":    {[]int64{1000, 8, 499, 8, 900, 901}, []int64{0, 1000, 1000, 1000, 0, 0}, []int64{900, 901}},
		"it declines":      {[]int64{1000, 900, 700, 600, 450}, []int64{0, 0, 0, 0, 0}, []int64{600, 450}},
	} {
		ledger := &snapshotv1.Ledger{}
		shrunkFrom := backUpNightly(ledger, c.sizes...)
		if diff := cmp.Diff([][]int64{c.shrunkFrom, c.kept}, [][]int64{shrunkFrom, keptSizes(ledger)}); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestAShrunkBackupInAnOlderLedgerStaysShrunk(t *testing.T) {
	ledger := &snapshotv1.Ledger{}
	for day, size := range []int64{1000, 8, 8, 8} {
		ledger.Runs = append(ledger.Runs, &snapshotv1.Run{Plan: "files", Bytes: size, Time: at("2026-01-01 02").AddDate(0, 0, day).UnixMilli()})
	}
	if diff := cmp.Diff([]int64{1000, 1000}, backUpNightly(ledger, 8, 8)); diff != "" {
		t.Error(diff)
	}
}

func TestPlansDoNotCompareTheirSizes(t *testing.T) {
	ledger := &snapshotv1.Ledger{}
	appendRun(ledger, &snapshotv1.Run{Bytes: 1 << 30}, "other", at("2026-01-01 00"))
	appendRun(ledger, &snapshotv1.Run{Bytes: 8}, "files", at("2026-01-01 00"))
	if got := summariseLedger("own", ledger, 0)[0].GetShrunkFrom(); got != 0 {
		t.Errorf("it has shrunk from %d", got)
	}
}

func TestAnAcceptedSizeIsTheNormalOne(t *testing.T) {
	ledger := &snapshotv1.Ledger{}
	backUpNightly(ledger, 1000, 100)
	seen := ledger.GetRuns()[1].GetTime()
	if acceptSize(ledger.GetRuns(), seen, 400) == nil || acceptSize(ledger.GetRuns(), seen-1, 100) == nil {
		t.Error("another backup than the last was accepted")
	}
	if err := acceptSize(ledger.GetRuns(), seen, 100); err != nil || shrunkFrom(ledger.GetRuns()) != 0 {
		t.Fatalf("it has still shrunk: %v", err)
	}

	shrunk := backUpNightly(ledger, 100, 101, 8, 8, 8)
	if diff := cmp.Diff([][]int64{{0, 0, 101, 101, 101}, {101, 8, 8}}, [][]int64{shrunk, keptSizes(ledger)}); diff != "" {
		t.Error(diff)
	}
	if acceptSize(ledger.GetRuns(), seen, 100) == nil {
		t.Error("the same permit has accepted a later loss")
	}
}
