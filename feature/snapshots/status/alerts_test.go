package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/feature/snapshots/signed"
	"warren/node/host/hosttest"
)

// alertsOf names a row's alerts without their prefix, with "?" behind one that is unknown.
func alertsOf(s activeRow, now time.Time) string {
	var names []string
	for _, a := range s.alerts(now) {
		names = append(names, strings.TrimPrefix(a.Rule, "Backup")+map[bool]string{true: "?"}[a.Unknown])
	}
	return strings.Join(names, " ")
}

func TestWhichAlertsARowHas(t *testing.T) {
	const past, future = 1, 3
	now := time.UnixMilli(2)
	for _, c := range []struct {
		state                       string
		last, due, verifyBy, shrunk int64
		want                        string
	}{
		{"ok", past, future, future, 0, ""},
		{"ok", past, future, past, 0, ""},
		{"shrunk", past, future, future, 9, "Shrunk"},
		{"shrunk", past, future, past, 9, "Shrunk Unverified"},
		{"slow", past, future, future, 0, ""},
		{"never", 0, future, future, 0, "Never? Unverified?"},
		{"never", 0, past, past, 0, "Never Unverified?"},
		{"overdue", past, past, future, 0, "Overdue Partial?"},
		{"partial", past, future, future, 9, "Partial Shrunk"},
		{"failed", past, future, future, 0, "Failed Partial?"},
		{"failed", past, past, past, 0, "Failed Overdue Partial? Unverified?"},
		{"failed", 0, past, future, 0, "Failed Never Partial? Unverified?"},
		{"unverified", past, future, future, 0, ""},
		{"unverified", past, future, past, 0, "Unverified"},
		// The store has not reported.
		{"unverified", 0, past, future, 0, "Failed? Overdue? Never? Partial? Shrunk? Unverified?"},
		{"overdue", 0, past, future, 0, "Failed? Overdue Never? Partial? Shrunk? Unverified?"},
	} {
		row := &snapshotv1.Row{State: c.state, LastBackup: c.last, LastVerified: c.last, Due: c.due, ShrunkFrom: c.shrunk}
		if got := alertsOf(activeRow{row, true, c.verifyBy}, now); got != c.want {
			t.Errorf("%+v has %q", c, got)
		}
	}
}

func TestARestartedControllerWaitsForTheStoreAndRetiredRowsNeverAlert(t *testing.T) {
	w := hosttest.New(t)
	web := w.Device("web", "web")
	nas := w.Device("nas", "nas")
	started := time.Now()
	version := &document.Version{DocumentHeader: &warrenv1.DocumentHeader{}, Time: started}
	set := &signed.Set{
		Stores: []signed.Store{{Store: &snapshotv1.Store{Name: "nas"}, Member: nas.ID, Version: version}},
		Plans: []signed.Plan{{Version: version, Plan: &snapshotv1.Plan{
			Name: "files", Store: "nas", Scope: &jobv1.Scope{Nodes: [][]byte{web.ID[:]}}, MaxAgeSeconds: 3600, VerifySeconds: 86400,
		}}},
	}
	old := started.Add(-2 * time.Hour)
	holding := func(plan string) *snapshotv1.Holding {
		return &snapshotv1.Holding{Repository: signed.RepositoryName(web), Plan: plan, Last: &snapshotv1.Run{Time: old.UnixMilli()}}
	}
	for _, c := range []struct {
		reported time.Time
		after    time.Duration
		alerts   bool
	}{{old, time.Minute, false}, {old, settleTime, true}, {started.Add(time.Second), time.Minute, true}} {
		reports := Reports{nas.ID: {Made: c.reported.UnixNano(), Stores: map[string]*snapshotv1.StoreReport{
			"nas": {Holdings: []*snapshotv1.Holding{holding("files"), holding("removed")}},
		}}}
		now := started.Add(c.after)
		rows := slices.Collect(listActiveRows(set, w.Log(), reports, nil, started, now))
		if len(rows) != 1 {
			t.Fatalf("the rows are %v", rows)
		}
		if got := alertsOf(rows[0], now); c.alerts && !strings.Contains(got, "Overdue ") || !c.alerts && got != "?" {
			t.Errorf("%+v has %q", c, got)
		}
	}
}
