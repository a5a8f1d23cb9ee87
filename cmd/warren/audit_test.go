package main

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
)

func TestAuditWordsNotes(t *testing.T) {
	r := &warrenv1.AuditRecord{Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED, After: []*warrenv1.AuditValue{{Name: "cause", Value: "2 files"}}}
	if text, values := changeOf(r), recordOf(r).After; text != "note: 2 files" || values["cause"] != "2 files" {
		t.Errorf("%q, in JSON %v", text, values)
	}
}
