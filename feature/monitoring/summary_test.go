package monitoring

import (
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/fleet/report"
	"warren/session"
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

func TestSelfTestsAndFailedSessionsAreNoWork(t *testing.T) {
	var log audit.Log
	note := func(act warrenv1.AuditAct, verb, reason, cause string, at time.Duration) {
		payload, _ := proto.Marshal(&warrenv1.Note{Time: at.Milliseconds()})
		log = log.Append(audit.Encode(&warrenv1.AuditRecord{
			Act: act, Time: 1, Target: &warrenv1.AuditParty{Id: []byte{1}}, Reason: reason, Note: &warrenv1.Statement{Payload: payload},
			After: []*warrenv1.AuditValue{{Name: "session", Value: verb}, {Name: "verb", Value: verb}, {Name: "cause", Value: cause}},
		}))
	}
	noDisplay := (&session.EndError{Reason: "there is no display"}).Error()
	for _, s := range []struct {
		verb, reason, end string
		lasted            time.Duration
	}{
		{"shell", report.SelfTestReason, "", time.Second},
		{"run", report.SelfTestReason, "", time.Second},
		{"view", "", noDisplay, time.Second},
		{"control", "", noDisplay, time.Hour},
		{"files", "", "3 files", time.Second},
	} {
		note(warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED, s.verb, s.reason, "", 0)
		note(warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED, s.verb, s.reason, s.end, s.lasted)
	}

	want := []report.Work{{Kind: "files"}, {Kind: "control"}}
	if got := auditedWork(log, time.UnixMilli(0))["01"]; !slices.Equal(got, want) {
		t.Error(got)
	}
}
