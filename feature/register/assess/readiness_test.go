package assess

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
)

// scores gives "PERCENT READY/NOT READY/UNKNOWN BLOCKER..." by operation.
func scores(r *registerv1.ReadinessResponse) map[string]string {
	out := map[string]string{}
	for _, o := range r.GetOperations() {
		text := "none"
		if o.Percent != nil {
			text = fmt.Sprint(o.GetPercent(), "%")
		}
		text += fmt.Sprintf(" %d/%d/%d", o.GetReady(), o.GetNotReady(), o.GetUnknown())
		for _, b := range o.GetBlockers() {
			text += fmt.Sprintf(" %s%v:%s", b.GetComponent().GetName(), b.GetReasons(), b.GetProposal())
		}
		out[o.GetOperation().GetName()] = text
	}
	return out
}

func TestAnOperationsScore(t *testing.T) {
	w := newWorld(t)
	good := func(name string, more ...string) string {
		return w.add(name, append(more, manageable, yes, reachable, yes)...)
	}
	contract := w.AddRow(book.Contracts, "", "name", "support").ID.String()
	server := w.add("server", "kind", "server", manageable, no, reachable, yes)
	db := good("db", "needs", server)
	erp, mail := good("erp", "needs", db, "contract", contract), good("mail", "needs", db)
	scanner, half := w.add("scanner", reachable, no), w.add("half", manageable, yes)
	payroll := w.operation("payroll", erp, mail, scanner)
	w.operation("nested", payroll, half)
	w.operation("empty")
	w.operation("paper", contract)
	w.operation("unasked", half)
	w.operation("dangling", good("web"), book.NewRow(book.Components, "").ID.String())
	w.operation("stranded", good("fax", "state", "retired"))
	w.add("given up", "kind", "operation", "state", "retired", "needs", erp)
	w.Write(w.row("server").Set(map[string]string{"needs": erp})) // a cycle

	const blockers = " scanner[reachable]:improve remote access server[manageable]:virtualise"
	want := map[string]string{
		"payroll": "60% 3/2/0" + blockers, "nested": "50% 3/2/1" + blockers,
		"empty": "none 0/0/0", "paper": "none 0/0/1", "unasked": "none 0/0/1", "dangling": "50% 1/0/1", "stranded": "0% 0/1/0 fax[retired]:replace",
	}
	if diff := cmp.Diff(want, scores(w.readiness(""))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestWhatBlocksAndHasNoDecisionIsFlagged(t *testing.T) {
	w := newWorld(t)
	w.add("unneeded", reachable, no)
	var needs []string
	for name, decision := range map[string][2]string{
		"pending": {"replace", "in progress"}, "kept": {"keep", "done"}, "rejected": {"replace", "rejected"}, "futile": {"virtualise", "done"}, "stateless": {"replace", ""},
	} {
		id := w.add(name, reachable, no)
		w.AddRow(book.Decisions, "", "name", "about "+name, "about", id, "action", decision[0], "state", decision[1])
		needs = append(needs, id)
	}
	w.AddRow(book.Decisions, "", "name", "soon", "state", "proposed", "due", "2031-01-01")
	w.operation("sales", append(needs, w.add("bare", manageable, no))...)

	r, undecided := w.readiness(""), map[string]bool{}
	for _, b := range r.GetUndecided() {
		undecided[b.GetComponent().GetName()] = true
	}
	if diff := cmp.Diff(map[string]bool{"bare": true, "futile": true, "rejected": true}, undecided); diff != "" {
		t.Errorf("undecided (-want +got):\n%s", diff)
	}
	var order []string
	for _, d := range r.GetDecisions() {
		order = append(order, strings.TrimPrefix(d.GetName(), "about "))
	}
	if got := strings.Join(order, " "); got != "soon stateless pending futile kept rejected" {
		t.Errorf("the decisions are in the order %s", got)
	}
}

func TestTheFourStepsOfOneCustomer(t *testing.T) {
	w := newWorld(t, "acme", "zebra")
	hosting := w.add("hosting", manageable, yes, reachable, yes)
	w.add("the provider's own")
	shop := w.AddRow(book.Components, "acme", "name", "shop", "kind", "operation", critical, yes, "needs", hosting)
	w.AddRow(book.Components, "acme", "name", "books", "kind", "operation", critical, yes)
	w.AddRow(book.Runbooks, "acme", "name", "shop is down", "about", shop.ID.String())
	w.AddRow(book.Rules, "acme", "name", "sales", "laptop", yes)
	w.AddRow(book.People, "acme", "name", "Ann", "role", "sales")
	w.AddRow(book.Components, "zebra", "name", "stripes", "kind", "operation", "needs", hosting)
	w.AddRow(book.Decisions, "zebra", "name", "paint stripes", "about", hosting)

	r, steps := w.readiness("acme"), []string(nil)
	for _, s := range r.GetSteps() {
		steps = append(steps, fmt.Sprintf("%s %d/%d", s.GetName(), s.GetDone(), s.GetTotal()))
	}
	if diff := cmp.Diff([]string{"map 1/2", "assess 4/7", "hardware 0/1", "continuity 1/2"}, steps); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if all := fmt.Sprint(r, w.questions(&registerv1.QuestionsRequest{Customer: "acme"})); strings.Contains(all, "stripes") || strings.Contains(all, "own") {
		t.Errorf("acme is told %s", all)
	}
}

// BenchmarkLargeRegister has 50,000 components. Each of 200 operations needs a chain of half of them.
func BenchmarkLargeRegister(b *testing.B) {
	w := newWorld(b)
	var edits []book.Edit
	var chain string
	for i := range 50_000 {
		r, fields := book.NewRow(book.Components, ""), map[string]string{"name": fmt.Sprint("pc-", i), "serial": fmt.Sprint("S", i), "model": "T14", "location": "Main Office"}
		if i < 25_000 {
			fields["needs"], chain = chain, r.ID.String()
		} else if i < 25_200 {
			fields["needs"], fields["kind"] = chain, "operation"
		}
		edits = append(edits, r.Set(fields))
	}
	w.Write(edits...)
	b.Run("readiness", func(b *testing.B) {
		for b.Loop() {
			w.readiness("")
		}
	})
	b.Run("questions", func(b *testing.B) {
		for b.Loop() {
			w.questions(&registerv1.QuestionsRequest{Limit: 100})
		}
	})
}
