package assess

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
)

// asked gives "NAME:OPEN QUESTIONS" for each component.
func asked(r *registerv1.QuestionsResponse) string {
	var words []string
	for _, c := range r.GetComponents() {
		open := 0
		for _, q := range c.GetQuestions() {
			if q.GetAnswer() == "" {
				open++
			}
		}
		words = append(words, fmt.Sprint(c.GetComponent().GetName(), ":", open))
	}
	return strings.Join(words, " ")
}

func TestAModelIsAssessedOnce(t *testing.T) {
	w := newWorld(t, "acme")
	laptop := func(name, model string) string { return w.add(name, "kind", "laptop", "model", model) }
	laptop("lt-1", "T14")
	second := laptop("lt-2", "t 14")
	w.Devices = []*registerv1.Facts{{Device: "3", Name: "lt-3", Kind: "laptop", Model: "T14"}, {Device: "4", Name: "own", Kind: "laptop", Model: "T14", Private: true}}
	w.AddRow(book.Components, "acme", "name", "theirs", "kind", "laptop", "model", "T14")
	for i := range 2 {
		laptop(fmt.Sprint("plain-", i), "unknown")
		w.add(fmt.Sprint("srv-", i), "kind", "server", "model", "R640")
	}
	const others = "own:5 plain-0:5 plain-1:5 srv-0:5 srv-1:5 theirs:5"
	expect := func(want string, done uint32) {
		t.Helper()
		r := w.questions(nil)
		step := w.readiness("").GetSteps()[1]
		if asked(r) != want || step.GetDone() != done || step.GetTotal() != 35 || r.GetTotalOpen() != 35-done {
			t.Errorf("asked are %s with %d open and the step %v, want %s and %d done", asked(r), r.GetTotalOpen(), step, want, done)
		}
	}
	expect("lt-1:5 "+others, 0)

	if r := w.answer(&registerv1.AnswerRequest{Rows: []string{"lt-1"}, Answers: map[string]string{critical: yes, compatible: yes, manageable: yes}}); r.GetRows() != 1 || r.GetSameModel() != 2 {
		t.Errorf("the first answers give %v", r)
	}
	w.answer(&registerv1.AnswerRequest{Rows: []string{"lt-3"}, Answers: map[string]string{automatable: no, reachable: yes}})
	newcomer := laptop("lt-9", "T14")
	expect(others, 5)

	// A later answer about another machine is an exception, and being critical is never passed on.
	w.answer(&registerv1.AnswerRequest{Rows: []string{"lt-2"}, Answers: map[string]string{reachable: no}})
	var answers []string
	for _, q := range w.questions(&registerv1.QuestionsRequest{Row: "lt-2"}).GetComponents()[0].GetQuestions() {
		answers = append(answers, q.GetAnswer()+"/"+q.GetAnsweredBy())
	}
	if diff := cmp.Diff([]string{"/", "yes/lt-1", "yes/lt-1", "no/lt-3", "no/"}, answers); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	w.operation("sales", second, newcomer)
	if got := scores(w.readiness(""))["sales"]; got != "50% 1/1/0 lt-2[reachable]:improve remote access" {
		t.Errorf("the score is %s", got)
	}
	w.answer(&registerv1.AnswerRequest{Rows: []string{"lt-3"}, Answers: map[string]string{reachable: "unknown"}})
	if got := scores(w.readiness(""))["sales"]; !strings.HasPrefix(got, "0% 0/1/1") {
		t.Errorf("without the model's answer the score is %s", got)
	}
}
