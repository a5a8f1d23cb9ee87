package api

import (
	"strings"
	"testing"
	"time"

	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/problem"
)

func TestDocumentsNameTheOlderController(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.WithDocuments("search", "tills")
	w.View.Heard(w.Device("cam", "cam").ID, 4, time.Now())
	if found := w.member().outdatedVersionProblems(); found != nil {
		t.Errorf("a device is named: %v", found)
	}
	w.View.Heard(w.Self, 4, time.Now())
	w.Refuse(state.ErrEarly)
	_, err := w.Host.Documents.Write(caller.As(t.Context(), 0), document.Draft{Kind: "search", Name: "tills"}, nil)
	if fault.KindOf(err) != fault.Unavailable || !strings.HasSuffix(err.Error(), "but hub runs an older one") || len(w.member().outdatedVersionProblems()) != 1 {
		t.Errorf("%v; problems %v", err, w.member().outdatedVersionProblems())
	}
}

func TestJobsNameTheOlderController(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.WithDocuments("search", "tills")
	w.View.Heard(w.Device("cam", "cam").ID, command.JobsSince-1, time.Now())
	if found := w.member().outdatedVersionProblems(); found != nil {
		t.Errorf("a device is named: %v", found)
	}
	w.View.Heard(w.Self, command.JobsSince-1, time.Now())
	for _, kind := range []string{"job", "script"} {
		_, err := w.Host.Documents.Write(caller.As(t.Context(), 0), document.Draft{Kind: kind, Name: "a"}, nil)
		if fault.KindOf(err) != fault.Unavailable || !strings.HasSuffix(err.Error(), "but hub runs an older one") {
			t.Errorf("a %s: %v", kind, err)
		}
	}
	if found := w.member().outdatedVersionProblems(); len(found) != 1 || found[0].Code != problem.OlderJobs {
		t.Errorf("the problems are %v", found)
	}
	if _, err := w.Host.Documents.Write(caller.As(t.Context(), 0), document.Draft{Kind: "search", Name: "tills"}, nil); err != nil {
		t.Errorf("a search is held back too: %v", err)
	}
}

func TestAPrimaryStorageWaitsForOlderControllers(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	m, _ := w.local.joinedMember()
	const plain, primary = "remote:\n  write: http://a.example\n", "remote:\n  write: http://a.example\n  primary: true\n"
	w.View.Heard(m.Self, command.PoolsSince-1, time.Now())
	if err := m.checkStorageSupported(primary); fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), "hub runs an older one") {
		t.Errorf("with an older controller: %v", err)
	}
	if err := m.checkStorageSupported(plain); err != nil {
		t.Errorf("settings that it can read: %v", err)
	}
	w.View.Heard(m.Self, command.PoolsSince, time.Now().Add(time.Second))
	if err := m.checkStorageSupported(primary); err != nil {
		t.Errorf("after its upgrade: %v", err)
	}
}
