package assess

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	jobv1 "warren/api/warren/job/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/fault"
)

// withEvidence fills a world in a bubble of synctest, whose today is 2000-01-01.
func withEvidence(t *testing.T) *world {
	w := newWorld(t)
	daysAgo := func(n int) int64 { return time.Now().AddDate(0, 0, -n).UnixMilli() }
	for name, f := range map[string]*registerv1.Facts{
		"online": {State: "online"}, "asleep": {State: "offline", LastContact: daysAgo(3)}, "drawer": {State: "offline", LastContact: daysAgo(91)},
		"unseen": {State: "no-access"}, "switch": {State: "online", Role: "agentless"}, "phone": {State: "online", Role: "client"}, "byod": {State: "online", Private: true},
	} {
		f.Device, f.Name = name, name
		w.Devices = append(w.Devices, f)
	}
	ran := []*jobv1.Result{{Started: daysAgo(9)}, {Started: daysAgo(2)}, {}}
	w.jobs["nightly"] = &jobv1.GetJobResponse{Job: &jobv1.Job{State: jobv1.JobState_JOB_STATE_ACTIVE}, Results: ran}
	w.jobs["cancelled"] = &jobv1.GetJobResponse{Job: &jobv1.Job{State: jobv1.JobState_JOB_STATE_CANCELLED}}
	w.jobs["silent"] = nil
	for _, job := range []string{"nightly", "cancelled", "silent", "typo"} {
		w.add("job "+job, "job", job)
	}
	w.add("web", "address", "https://web.example/login", "probe", "1999-12-30 connected web.example:443 from lt-1")
	w.add("closed", "address", "db.example:5432", "probe", "1999-12-30 refused db.example:5432 from lt-1")
	w.add("moved", "address", "new.example:22", "probe", "1999-12-30 connected old.example:22 from lt-1")
	w.add("long ago", "address", "a.example:22", "probe", "1999-01-01 connected a.example:22 from lt-1")
	return w
}

func TestEvidenceSuggestsWithItsDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := map[string]string{}
		for _, c := range withEvidence(t).questions(&registerv1.QuestionsRequest{}).GetComponents() {
			for _, q := range c.GetQuestions() {
				if q.GetAnswer() != "" || q.GetSuggestion() != "" || q.GetEvidence() != "" && q.GetEvidence() != "no-device" {
					got[c.GetComponent().GetName()] += fmt.Sprintf("%s%s? %s %s %s", q.GetKey(), q.GetAnswer(), q.GetEvidence(), q.GetDate(), q.GetSuggestion())
				}
			}
		}
		want := map[string]string{
			"online": "manageable? agent 2000-01-01 yes", "asleep": "manageable? agent 1999-12-29 yes", "drawer": "manageable? agent 1999-10-02 ",
			"unseen": "manageable? agent  ", "switch": "manageable? source 2000-01-01 yes", "phone": "manageable? client  ", "byod": "manageable? private  ",
			"job nightly": "automatable? job 1999-12-30 partly", "job cancelled": "automatable? job-ended  ",
			"job silent": "automatable? job-unknown  ", "job typo": "automatable? job-missing  ",
			"web": "reachable? connected 1999-12-30 yes", "closed": "reachable? refused 1999-12-30 no", "long ago": "reachable? connected 1999-01-01 ",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestASuggestionNeverReplacesAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withEvidence(t)
		w.answer(&registerv1.AnswerRequest{Rows: []string{"online", "asleep", "online"}, Answers: map[string]string{manageable: "N"}})
		if r := w.answer(&registerv1.AnswerRequest{Accept: true, All: true, DryRun: true}); r.GetAnswers() != 4 || w.row("web").Get(reachable) != "" {
			t.Errorf("a dry run gives %v", r)
		}
		w.answer(&registerv1.AnswerRequest{Accept: true, All: true})
		got := map[string]string{}
		for r := range w.Book().Rows(book.Components) {
			if text := r.Get(manageable) + r.Get(automatable) + r.Get(reachable) + r.Get("assessed"); text != "" {
				got[r.Name()] = strings.TrimSuffix(text, "2000-01-01") + fmt.Sprint(" ", r.Revision)
			}
		}
		want := map[string]string{"online": "no 1", "asleep": "no 1", "switch": "yes 1", "job nightly": "partly 2", "web": "yes 2", "closed": "no 2"}
		if diff := cmp.Diff(want, got); diff != "" || w.row("web").Get("assessed") != "2000-01-01" {
			t.Errorf("web is %q, and (-want +got):\n%s", w.row("web").Fields, diff)
		}
		if r := w.answer(&registerv1.AnswerRequest{Accept: true, All: true}); r.GetRows() != 0 || r.GetChange() != "" {
			t.Errorf("a repeat gives %v", r)
		}
		_, err := w.service.Answer(w.Ctx, &registerv1.AnswerRequest{Rows: []string{"online"}, Answers: map[string]string{manageable: yes}, OnlyOpen: true})
		if fault.KindOf(err) != fault.Conflict {
			t.Errorf("answering what somebody else has answered meanwhile gives %v", err)
		}
		w.answer(&registerv1.AnswerRequest{Rows: []string{"online"}, Answers: map[string]string{manageable: "unknown"}})
		if w.row("online").Get(manageable) != "" {
			t.Error("unknown does not open the question again")
		}
	})
}

func TestOperationsAndWhatTheyNeedAreAskedAboutFirst(t *testing.T) {
	w := newWorld(t)
	w.add("pc-10")
	w.add("pc-9")
	w.add("retired", "state", "retired")
	w.operation("archiving", w.add("tape"))
	done := w.add("done", critical, no, compatible, yes, manageable, yes, automatable, no, reachable, yes, "needs", w.add("db"))
	w.add("sales", "kind", "operation", critical, yes, "needs", done)
	names := func(req *registerv1.QuestionsRequest) (text string) {
		r := w.questions(req)
		for _, c := range r.GetComponents() {
			text += c.GetComponent().GetName() + "<" + c.GetNeededBy() + " "
		}
		return fmt.Sprint(text, r.GetTotalComponents(), r.GetTotalOpen())
	}
	for want, req := range map[string]*registerv1.QuestionsRequest{
		"archiving< db<sales tape<archiving pc-9< pc-10< 5 21": {},
		"tape<archiving pc-9< 5 21":                            {Offset: 2, Limit: 2},
		"5 21":                                                 {Offset: 9},
		"sales< db<sales 2 5":                                  {Row: "sales"},
	} {
		if got := names(req); got != want {
			t.Errorf("%v gives %q, want %q", req, got, want)
		}
	}
}

func TestAConflictIsListedAndShownOnBothSides(t *testing.T) {
	w := newWorld(t)
	w.add("erp")
	w.add("crm")
	w.answer(&registerv1.AnswerRequest{Rows: []string{"erp"}, Answers: map[string]string{"conflicts_with": "crm"}})
	if all := w.readiness("").GetConflicts(); len(all) != 1 || all[0].GetName() != "erp" || all[0].GetFields()[compatible] != no {
		t.Errorf("the conflicts are %v", all)
	}
	if q := w.questions(&registerv1.QuestionsRequest{Row: "crm"}).GetComponents()[0].GetQuestions()[1]; q.GetSubject() != "erp" || q.GetAnswer() != "" {
		t.Errorf("crm is asked %v", q)
	}
}

func TestAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"db.example:5432": "db.example:5432", "[2001:db8::1]:22": "[2001:db8::1]:22", "HTTPS://ann:secret@web.example/a?b": "web.example:443",
		"http://[2001:db8::1]:8080": "[2001:db8::1]:8080", "rdp://pc": "pc:3389",
		"": "", "web.example": "", "gopher://web.example": "", "https://": "", "a b:22": "", "web:0": "", "web:70000": "",
	} {
		if to, ok := parseTarget(address); ok != (want != "") || ok && to.String() != want {
			t.Errorf("%q gives %v, %v; want %q", address, to, ok, want)
		}
	}
}

func TestAProbeNamesNoMachineOfAnotherCustomer(t *testing.T) {
	w := newWorld(t, "acme", "zebra")
	w.AddRow(book.Components, "acme", "name", "shop", "address", "localhost:1")
	_, err := w.service.Probe(w.Ctx, &registerv1.ProbeComponentRequest{Row: "shop", Device: "zebra-pc"})
	if err == nil || !strings.Contains(err.Error(), "same customer") {
		t.Errorf("it gives %v", err)
	}
}
