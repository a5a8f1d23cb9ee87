package assess

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
)

func TestWhateverIsNeededIsUnknownUntilItIsAssessed(t *testing.T) {
	w := newWorld(t)
	row := func(table, name string, more ...string) string {
		return w.AddRow(table, "", append(more, "name", name)...).ID.String()
	}
	erp := w.add("erp", manageable, yes, reachable, yes)
	licence := row(book.Contracts, "Office", "kind", "licence", "vendor", row(book.Vendors, "Maker"))
	w.operation("licence", erp, licence)
	w.operation("seats", w.add("cad", manageable, yes, reachable, yes, "contract", row(book.Contracts, "CAD seats", "seats", "5")))
	w.operation("contract", erp, row(book.Contracts, "Line"))
	w.operation("vendor", erp, row(book.Vendors, "Bank"))
	w.operation("person", erp, row(book.People, "Ann"))
	w.operation("nested", erp, w.operation("unmapped"))
	w.operation("orphaned", erp, w.add("given up", "kind", "operation", "state", "retired"))

	const half = "50% 1/0/1"
	want := map[string]string{
		"licence": half, "seats": half, "contract": half, "vendor": half, "person": half, "nested": half,
		"unmapped": "none 0/0/0", "orphaned": "50% 1/1/0 given up[retired]:replace",
	}
	if diff := cmp.Diff(want, scores(w.readiness(""))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := asked(w.questions(&registerv1.QuestionsRequest{Row: "licence"})); !strings.Contains(got, " Office:5") {
		t.Errorf("the questions are %s", got)
	}

	w.answer(&registerv1.AnswerRequest{Rows: []string{"Office", "CAD seats"}, Answers: map[string]string{manageable: yes, reachable: yes}})
	w.answer(&registerv1.AnswerRequest{Rows: []string{"Bank"}, Answers: map[string]string{reachable: yes}})
	w.answer(&registerv1.AnswerRequest{Rows: []string{"Line"}, Answers: map[string]string{reachable: no}})
	for _, name := range []string{"licence", "seats", "vendor"} {
		want[name] = "100% 2/0/0"
	}
	want["contract"] = "50% 1/1/0 Line[reachable]:improve remote access"
	if diff := cmp.Diff(want, scores(w.readiness(""))); diff != "" {
		t.Errorf("after the answers (-want +got):\n%s", diff)
	}
}

func TestTheReadinessReportIsAFileOfOneCustomer(t *testing.T) {
	w := newWorld(t, "acme", "zebra")
	licence := w.AddRow(book.Contracts, "acme", "name", "=Office %d", "kind", "licence")
	scanner := w.AddRow(book.Components, "acme", "name", "scanner", reachable, no)
	w.AddRow(book.Components, "acme", "name", "Pay <script>", "kind", "operation", "needs", book.JoinIDs(licence.ID, scanner.ID))
	w.AddRow(book.Components, "zebra", "name", "stripes", "kind", "operation")
	for _, c := range []struct{ format, language, want string }{
		{"html", "", "Pay &lt;script&gt;"},
		{"html", "de", "nicht aus der Ferne erreichbar"},
		{"text", "", "0 of 1 business operation can be carried out remotely in full."},
		{"csv", "", ",'=Office %d"},
	} {
		r, err := w.service.Readiness(w.Ctx, &registerv1.ReadinessRequest{Customer: "acme", Format: c.format, Language: c.language})
		if text := string(r.GetRendered().GetContent()); err != nil || !strings.Contains(text, c.want) || strings.Contains(text, "stripes") || strings.Contains(text, "%!") {
			t.Errorf("%+v gives %v and\n%s", c, err, text)
		}
	}
}
