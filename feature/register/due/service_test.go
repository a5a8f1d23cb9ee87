package due

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/internal/testing/needtest"
	"warren/node/fault"
)

type world struct {
	*storetest.World
	service
	t *testing.T
}

func newWorld(t *testing.T) world {
	w := storetest.New(t, "acme")
	return world{w, service{w.Register}, t}
}

func (w world) add(table, text string) *book.Row {
	row := book.NewRow(table, "")
	w.Write(book.Edit{Row: row, Fields: fields(text)})
	return w.Book().Row(row.ID)
}

func (w world) must(r *registerv1.DueResponse, err error) *registerv1.DueResponse {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w world) expect(req *registerv1.DueRequest, want ...string) *registerv1.DueResponse {
	w.t.Helper()
	r := w.must(w.List(w.Ctx, req))
	var got []string
	for _, it := range r.GetItems() {
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(it.GetDays(), it.GetKind(), it.GetName(), it.GetParty(), strings.Join(it.GetMissing(), " "))), " "))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Errorf("%v (-want +got):\n%s", req, diff)
	}
	return r
}

func TestTheSampleIsDueAndReturnsNextTerm(t *testing.T) {
	w := newWorld(t)
	for _, c := range sample {
		w.add(book.Contracts, c[0])
	}
	r := w.expect(&registerv1.DueRequest{On: "2027-01-15", WithinDays: 30}, "11 notice Identity service", "30 end Server support")
	if got := fmt.Sprint(r.GetYearly(), r.GetUnknownCosts(), r.GetMonths()); got != "[EUR 1158.00 GBP 3588.00 USD 2400.00] 0 map[2027-01:1 2027-02:1]" {
		t.Errorf("costs and months: %s", got)
	}
	w.expect(&registerv1.DueRequest{On: "2027-02-20", WithinDays: 30}, "-6 end Server support", "3 notice Identity service", "8 renewal CDN")
	w.expect(&registerv1.DueRequest{On: "2027-12-31"}, "0 notice CDN")

	var names []string
	for _, it := range w.must(w.Contracts(w.Ctx, &registerv1.DueRequest{On: "2027-01-15"})).GetItems() {
		names = append(names, it.GetName())
	}
	if got := strings.Join(names, ", "); got != "Identity service, Server support, Copier lease, Fibre line, CDN, Old web hosting" {
		t.Errorf("the contracts are %s", got)
	}
}

func TestWhatIsListed(t *testing.T) {
	w := newWorld(t)
	person, laptop := w.add(book.People, "name=Zofia"), w.add(book.Components, "name=lt-1,warranty_ends=2026-12-16")
	for _, row := range [][2]string{
		{book.Components, "name=ended long ago,warranty_ends=2026-12-15"},
		{book.Components, "name=retired,warranty_ends=2027-01-20,state=retired"},
		{book.Components, "name=lost,warranty_ends=2027-01-20,state=lost"},
		{book.Components, "name=later,warranty_ends=2027-02-15"},
		{book.Components, "name=garbled,warranty_ends=soon"},
		{book.Loans, fmt.Sprintf("due=2025-01-15,state=received,person=%s,component=%s", person.ID, laptop.ID)},
		{book.Loans, "name=back,due=2027-01-10,state=returned"},
		{book.Decisions, "name=Replace the fax,due=2026-01-15,state=approved,responsible=ann"},
		{book.Decisions, "name=done,due=2027-01-16,state=done"},
		{book.Contracts, "name=Office,kind=licence,expires=2027-02-04"},
		{book.Contracts, "name=perpetual,kind=licence,billed=once"},
		{book.Contracts, "name=Leaving,expires=2027-01-31,cancelled=2026-10-01"},
		{book.Contracts, "name=left,expires=2027-01-10,cancelled=2026-10-01"},
		{book.Contracts, "name=Vague,expires=2027-01-25,renews_months=12"},
	} {
		w.add(row[0], row[1])
	}
	w.AddRow(book.Contracts, "acme", "name", "Bare")
	req := &registerv1.DueRequest{On: "2027-01-15", WithinDays: 30}
	r := w.expect(req, "-730 loan lt-1 Zofia", "-365 decision Replace the fax ann", "-30 warranty lt-1", "10 renewal Vague", "16 end Leaving",
		"20 licence Office", "0 end Bare start term_months", "0 warranty garbled warranty_ends", "0 notice Vague notice")
	if r.GetDated() != 6 || r.GetOverdue() != 3 || r.GetUnknown() != 3 || r.GetUnknownCosts() != 4 || r.GetFreshness().GetConfirmed() == 0 {
		t.Errorf("the counts of %v", r)
	}
	req.Limit = 1
	if r := w.must(w.List(w.Ctx, req)); len(r.GetItems()) != 2 || r.GetOmitted() != 7 || r.GetDated() != 6 {
		t.Errorf("with a limit: %v", r)
	}
	w.expect(&registerv1.DueRequest{On: "2027-01-15", WithinDays: 30, Customer: "acme"}, "0 end Bare start term_months")
	for _, bad := range []*registerv1.DueRequest{{On: "2027-02-30"}, {WithinDays: maxDays + 1}} {
		if _, err := w.List(w.Ctx, bad); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

const awkward = `Büro; a\b, "c": 見本見本見本見本見本見本見本見本見本見本見本見本見本見本見本 END:VEVENT`

func (w world) calendar() []byte {
	return w.must(w.Calendar(w.Ctx, &registerv1.DueRequest{On: "2027-01-15", WithinDays: 730})).GetCalendar()
}

func TestCalendarKeepsItsUIDsAndFoldsItsLines(t *testing.T) {
	w := newWorld(t)
	contract, laptop := w.add(book.Contracts, sample[0][0]), w.AddRow(book.Components, "", "name", awkward, "warranty_ends", "2027-03-01")
	w.add(book.Loans, "name=For Zofia,due=2027-02-01")
	uids := func(text []byte) (out []string) {
		for line := range strings.SplitSeq(strings.TrimSuffix(string(text), "\r\n"), "\r\n") {
			if len(line) > 75 || !utf8.ValidString(line) || strings.ContainsAny(line, "\r\n") || strings.Contains(line, "Zofia") {
				t.Errorf("the line %q", line)
			}
			if strings.HasPrefix(line, "UID:") {
				out = append(out, line)
			}
		}
		return out
	}
	before := w.calendar()
	w.Write(contract.Set(map[string]string{"name": "Line", "notice": "2 months"}), laptop.Set(map[string]string{"warranty_ends": "2027-03-02"}))
	after := w.calendar()
	if diff := cmp.Diff(uids(before), uids(after)); diff != "" || len(uids(after)) != 4 || bytes.Equal(before, after) {
		t.Errorf("UIDs after an edit:\n%s\n%s", diff, after)
	}
}

func TestPythonReadsTheCalendar(t *testing.T) {
	const python = "/usr/bin/python3"
	if exec.Command(python, "-c", "import icalendar").Run() != nil {
		needtest.Missing(t, "python3-icalendar")
	}
	w := newWorld(t)
	contract := w.add(book.Contracts, sample[1][0])
	w.AddRow(book.Components, "acme", "name", awkward+"\nBEGIN:VEVENT", "warranty_ends", "2028-02-29")
	w.add(book.Contracts, "name=unknown")
	cmd := exec.Command(python, "-c", `import icalendar, json, sys
events = icalendar.Calendar.from_ical(sys.stdin.buffer.read()).walk("VEVENT")
assert not any(e.errors for e in events)
print(json.dumps([[e.decoded("DTSTART").isoformat(), str(e.decoded("DURATION").days), e["SUMMARY"], e["DESCRIPTION"]] for e in events]))`)
	cmd.Stdin = bytes.NewReader(w.calendar())
	text, err := cmd.CombinedOutput()
	var events [][]string
	if err != nil || json.Unmarshal(text, &events) != nil {
		t.Fatalf("%v: %s", err, text)
	}
	var got []string
	for _, e := range events {
		got = append(got, strings.Join(e[:3], " "))
	}
	if diff := cmp.Diff([]string{
		"2027-02-28 1 Term ends and renews: CDN", "2027-12-31 1 Last day for notice: CDN",
		"2028-02-29 1 Warranty ends: " + awkward + " BEGIN:VEVENT (acme)", "2028-12-30 1 Last day for notice: CDN",
	}, got); diff != "" {
		t.Fatalf("events (-want +got):\n%s", diff)
	}
	if want := "With notice it ends on 2028-02-29. Otherwise it renews.\nwarren register show contracts " + contract.ID.String(); events[1][3] != want {
		t.Errorf("the description is %q", events[1][3])
	}
}
