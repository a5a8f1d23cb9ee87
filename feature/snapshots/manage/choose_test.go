package manage

import (
	"strings"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/fault"
)

func TestARestoreFindsItsPlanOrAsks(t *testing.T) {
	row := func(plan string, last int64, paths ...string) *snapshotv1.Row {
		return &snapshotv1.Row{Device: "web", Store: "nas", Plan: plan, LastBackup: last, Paths: paths}
	}
	near := row("near", 2, "/srv")
	far := row("far", 1, "/srv")
	users := row("users", 3, `C:\Users`)
	former := row("near", 1, "/srv")
	former.Retired = true
	former.FirstBackup = 1
	near.FirstBackup = 2
	far.FirstBackup = 1
	users.FirstBackup = 3
	if got, _ := chooseRows([]*snapshotv1.Row{near, former}, "web", nil, 1); got[0] != former {
		t.Errorf("a time before the plan changed its store has found %v", got)
	}
	for _, c := range []struct {
		rows       []*snapshotv1.Row
		path, want string
	}{
		{[]*snapshotv1.Row{far, near}, "", "near"},
		{[]*snapshotv1.Row{far, near, users}, "/srv/shop", "near"},
		{[]*snapshotv1.Row{near, users}, "/C/Users/zofia", "users"},
		{[]*snapshotv1.Row{near, users}, "/srv2", "web has several plans"},
		{[]*snapshotv1.Row{near, users}, "", "web has several plans"},
		{[]*snapshotv1.Row{far, row("new", 0, "/etc")}, "", "far"},
		{nil, "", "web has no backup that you may see"},
	} {
		got, err := chooseRows(c.rows, "web", strings.Fields(c.path), 0)
		if err != nil && err.Error() != c.want || err == nil && got[0].GetPlan() != c.want {
			t.Errorf("%q among %d rows: %v, %v; want %s", c.path, len(c.rows), got, err, c.want)
		}
	}
}

func TestAMuchOlderCopyIsNotTakenByItself(t *testing.T) {
	const day = 24 * 3600 * 1000
	for age, wantsError := range map[int64]bool{30 * day: false, 32 * day: true} {
		l := &lookup{candidates: []*candidate{
			{Row: &snapshotv1.Row{Plan: "far"}, backup: &snapshotv1.Backup{Time: day}},
			{Row: &snapshotv1.Row{Plan: "near", LastBackup: day + age}, err: fault.New(fault.Unavailable, "nas is offline")},
		}}
		if _, err := l.tryCandidates(func(*snapshotv1.Row) error { return nil }); (err != nil) != wantsError {
			t.Errorf("a copy that is %d days older gives %v", age/day, err)
		}
	}
}
