package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/feature/snapshots/signed"
	"warren/fleet/job"
)

func TestAMissedBackupIsMadeUpForOnce(t *testing.T) {
	berlin, _ := time.LoadLocation("Europe/Berlin")
	at := func(text string) time.Time { t, _ := time.ParseInLocation("2006-01-02 15:04", text, berlin); return t }
	p := signed.Plan{Plan: &snapshotv1.Plan{Every: "30 2 * * *", Zone: "Europe/Berlin"}, Version: &document.Version{Time: at("2027-03-01 12:00")}}
	for _, c := range []struct {
		why, done, joined, now string
		want                   bool
	}{
		{"a new plan waits for its time", "", "", "2027-03-02 02:29", false},
		{"its time has come", "", "", "2027-03-02 02:30", true},
		{"a new machine waits too", "", "2027-03-10 09:00", "2027-03-10 18:00", false},
		{"the laptop has slept for a week", "2027-03-02 02:30", "", "2027-03-09 09:00", true},
		{"it has caught up", "2027-03-09 09:00", "", "2027-03-09 23:00", false},
		{"the clocks have skipped the minute", "2027-03-27 02:30", "", "2027-03-28 03:00", true},
		{"the clock was ahead at the approval", "", "2027-04-09 09:00", "2027-03-09 09:00", true},
		{"the clock was years ahead", "2036-01-01 02:30", "", "2027-03-09 09:00", true},
	} {
		if got := isDue(p, attemptAt(at(c.done)), at(c.joined), at(c.now)); got != c.want {
			t.Errorf("%s: due is %t", c.why, got)
		}
	}
}

func attemptAt(when time.Time) *snapshotv1.Attempt {
	return &snapshotv1.Attempt{Time: when.UnixMilli(), Minute: job.Minute(when)}
}

func TestBackupsGoOnWhenTheWallClockGoesBack(t *testing.T) {
	berlin, _ := time.LoadLocation("Europe/Berlin")
	// Berlin's clocks show 02:00 now, and again an hour later.
	last := time.Date(2027, time.October, 31, 0, 0, 0, 0, time.UTC).In(berlin)
	for _, zone := range []string{"Europe/Berlin", "America/New_York"} {
		p := signed.Plan{Plan: &snapshotv1.Plan{Every: "0 * * * *", Zone: zone}, Version: &document.Version{Time: last.AddDate(0, -1, 0)}}
		early := isDue(p, attemptAt(last), time.Time{}, last.Add(59*time.Minute))
		onTime := isDue(p, attemptAt(last), time.Time{}, last.Add(time.Hour))
		if early || !onTime {
			t.Errorf("in %s an hourly plan is due after 59 minutes: %t, and after an hour: %t", zone, early, onTime)
		}
	}
	nightly := signed.Plan{Plan: &snapshotv1.Plan{Every: "0 22 * * *", Zone: "Europe/Berlin"}, Version: &document.Version{Time: last.AddDate(0, -1, 0)}}
	if isDue(nightly, attemptAt(last.Add(-4*time.Hour)), time.Time{}, last.Add(time.Hour)) {
		t.Error("the backup of 22:00 is due again when summer time ends")
	}
}

func TestSamplesAreFilesThatResticHasReadUnchanged(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"deep/er/stays", "changes", "grows", "left.tmp", "cache/inside"} {
		write(name, "before")
	}
	picked := pickSamples([]string{dir}, []string{"*.tmp", "cache"})
	write("changes", "after!")
	write("grows", "before, and after")
	if got := unchangedSamples(picked); len(picked) != 3 || len(got) != 2 || strings.Contains(got[0].GetPath()+got[1].GetPath(), "/changes") {
		t.Errorf("of %d files, the samples are %v", len(picked), got)
	}
}
