package monitoring

import (
	"maps"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/fleet/report"
)

func TestCountedRunsAreWorkInReports(t *testing.T) {
	var log audit.Log
	for _, cause := range []string{
		audit.RepeatsCause(23, time.Now(), "done", "job ab (work cd): true"),
		audit.RepeatsCause(3, time.Now(), "done", "job ab (work cd): patch apply"),
		"job ab also on s1 s2",
	} {
		log = log.Append(audit.Encode(&warrenv1.AuditRecord{
			Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED, Time: 1, Target: &warrenv1.AuditParty{Id: []byte{1}},
			After: []*warrenv1.AuditValue{{Name: "verb", Value: "run"}, {Name: "cause", Value: cause}},
		}))
	}

	got := map[string]int{}
	for _, w := range auditedWork(log, time.UnixMilli(0))["01"] {
		got[w.Kind]++
	}
	if !maps.Equal(got, map[string]int{report.Job: 23, report.PatchJob: 3}) {
		t.Error(got)
	}
}
