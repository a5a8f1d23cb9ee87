package store

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

func at(text string) time.Time {
	t, _ := time.Parse("2006-01-02 15", text)
	return t
}

func left(l *snapshotv1.Ledger, k *snapshotv1.Keep, now time.Time) (out []string) {
	gone := expiredRuns(l.GetRuns(), k, now)
	for _, r := range l.GetRuns() {
		if !slices.Contains(gone, r) {
			out = append(out, time.UnixMilli(r.GetTime()).UTC().Format("2006-01-02 15"))
		}
	}
	return slices.Compact(out)
}

func TestWhatIsKeptGoesByArrival(t *testing.T) {
	l, keep := &snapshotv1.Ledger{}, &snapshotv1.Keep{Daily: 3, Weekly: 2, Monthly: 3}
	for day := at("2026-10-01 02"); day.Before(at("2026-12-24 00")); day = day.AddDate(0, 0, 1) {
		appendRun(l, &snapshotv1.Run{}, "files", day)
	}
	want := []string{"2026-10-31 02", "2026-11-30 02", "2026-12-20 02", "2026-12-21 02", "2026-12-22 02", "2026-12-23 02"}
	if diff := cmp.Diff(want, left(l, keep, at("2031-01-01 00"))); diff != "" {
		t.Errorf("of a machine that has been off for years: %s", diff)
	}
	// Ransomware makes many backups, and dates them in the future.
	for range 1000 {
		appendRun(l, &snapshotv1.Run{Time: at("2036-01-01 00").UnixMilli()}, "files", at("2026-12-24 09"))
	}
	want = []string{"2026-10-31 02", "2026-11-30 02", "2026-12-20 02", "2026-12-22 02", "2026-12-23 02", "2026-12-24 09"}
	if diff := cmp.Diff(want, left(l, keep, at("2026-12-26 00"))); diff != "" {
		t.Errorf("after a flood: %s", diff)
	}
}

func TestPartialBackupsDisplaceNoCompleteOne(t *testing.T) {
	l := &snapshotv1.Ledger{}
	appendRun(l, &snapshotv1.Run{}, "files", at("2026-01-01 02"))
	for day := range 3 {
		appendRun(l, &snapshotv1.Run{Partial: "a file is open"}, "files", at("2026-01-02 02").AddDate(0, 0, day))
	}
	if diff := cmp.Diff([]string{"2026-01-01 02", "2026-01-04 02"}, left(l, &snapshotv1.Keep{Daily: 1}, at("2026-02-01 00"))); diff != "" {
		t.Error(diff)
	}
}

// A prune that was killed leaves the ledger as it was, so what has expired must stay expired.
func TestKeepingIsBoundedAndWhatExpiredStaysSo(t *testing.T) {
	random := rand.New(rand.NewPCG(29, 1))
	for range 200 {
		k := &snapshotv1.Keep{Hourly: random.Uint32N(3), Daily: random.Uint32N(5), Weekly: random.Uint32N(3), Monthly: random.Uint32N(3), Yearly: random.Uint32N(2)}
		times := []time.Time{at("2026-01-01 00")}
		for range 100 {
			times = append(times, times[len(times)-1].Add(time.Duration(random.IntN(6000))*time.Minute))
		}
		now := times[len(times)-1].Add(2 * keepAllFor)
		earlier := applyRetention(times[:80], k, now)
		later := applyRetention(times, k, now)
		count := uint32(0)
		for i, keep := range later {
			if keep {
				count++
			}
			if keep && i < 80 && !earlier[i] {
				t.Fatalf("%v: backup %d has come back", k, i)
			}
		}
		if !later[100] || count > max(1, k.GetHourly()+k.GetDaily()+k.GetWeekly()+k.GetMonthly()+k.GetYearly()) {
			t.Fatalf("%v keeps %d, and the last: %t", k, count, later[100])
		}
	}
}

func TestABackupFromTheFutureDisplacesNoOther(t *testing.T) {
	ledger := &snapshotv1.Ledger{}
	arrivals := []string{"2024-12-31 02", "2025-12-31 02", "2031-06-01 02", "2026-06-02 02"}
	for _, arrival := range arrivals {
		appendRun(ledger, &snapshotv1.Run{}, "files", at(arrival))
	}
	if diff := cmp.Diff(arrivals, left(ledger, &snapshotv1.Keep{Yearly: 3}, at("2026-06-09 00"))); diff != "" {
		t.Error(diff)
	}
}
