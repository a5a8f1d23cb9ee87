package program

import (
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"warren/fleet/report"
	"warren/node/controller"
)

func TestTheAlertsOfBackupsAreSentOnceAndOnEachChange(t *testing.T) {
	var alerts []report.BackupAlert
	var sent []string
	now, status := time.Now(), http.StatusOK
	b := &backupsTold{
		list: func(time.Time) []report.BackupAlert { return alerts },
		way: controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
			body, err := io.ReadAll(r.Body)
			sent = append(sent, string(body))
			return &http.Response{StatusCode: status, Body: http.NoBody}, err
		}),
	}
	tell := func(want ...string) {
		t.Helper()
		now, sent = now.Add(askEvery), nil
		if problems := b.tell(t.Context(), now); !slices.Equal(sent, want) || (len(problems) == 0) != (status == http.StatusOK) {
			t.Errorf("sent %q, want %q; problems: %q", sent, want, problems)
		}
	}
	tell("null") // which ends the saved alerts of removed plans
	tell()
	const one = `[{"Node":"n","Plan":"p","Rule":"BackupNever"}]`
	alerts, status = []report.BackupAlert{{Node: "n", Plan: "p", Rule: report.BackupNever}}, http.StatusServiceUnavailable
	tell(one)
	status = http.StatusOK
	tell(one)
	tell()
}
