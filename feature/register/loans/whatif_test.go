package loans

import (
	"fmt"
	"strings"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
)

func (f *firm) whatIf(req *registerv1.WhatIfRequest) *registerv1.WhatIfResponse {
	f.t.Helper()
	r, err := f.WhatIf(f.Ctx, req)
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

func TestWhatIfFollowsTheRules(t *testing.T) {
	f := newFirm(t)
	f.AddRow(book.Rules, "", "name", "Sales", "laptop", "yes")
	f.AddRow(book.Rules, "", "name", "Packer", "laptop", "no")
	f.AddRow(book.Rules, "", "name", "Support", "min_remote_days", "2")
	f.person("", "Ann", "role", "Sales")
	f.person("", "Ben", "role", "Packer")
	f.person("", "Cem", "role", "Support", "remote_days", "1")
	f.person("", "Dora", "role", "Cook")
	f.AddRow(book.Components, "", "kind", "laptop", "holder", f.person("", "Eve", "role", "Packer").ID.String())
	for _, c := range []struct {
		req *registerv1.WhatIfRequest
		// equipped, lacking, undecided, ineligible, unlisted, shortfall, listed people
		want []uint32
	}{
		{&registerv1.WhatIfRequest{}, []uint32{1, 2, 1, 2, 0, 2, 2}},
		{&registerv1.WhatIfRequest{People: 1}, []uint32{0, 1, 0, 0, 0, 1, 2}},
		{&registerv1.WhatIfRequest{People: 10}, []uint32{1, 2, 1, 2, 5, 7, 2}},
		{&registerv1.WhatIfRequest{People: 10, Role: "packer"}, []uint32{1, 0, 0, 9, 0, 0, 0}},
	} {
		r := f.whatIf(c.req)
		equal(t, []uint32{r.GetEquipped(), r.GetLacking(), r.GetUndecided(), r.GetIneligible(), r.GetUnlisted(), r.GetShortfall(), r.GetTotalWho()}, c.want)
	}
}

func TestARuleCanNameADepartmentAndOneForNobodyIsReported(t *testing.T) {
	f := newFirm(t, "acme")
	for _, rule := range [][]string{
		{"", "", "Warehouse", "no"},
		{"", "Manager", "", "yes"},
		{"", "Manager", "Canteen", "no"},
		{"", "Design", "", "yes"},
		{"", "Sales", "", "yes"},
		{"acme", "", "warehouse", "yes"},
		{"", "Slaes", "", "yes"},
		{"", "Driver", "Warehouse", "yes"},
		{"", "", "", "yes"},
	} {
		f.AddRow(book.Rules, rule[0], "name", rule[1], "department", rule[2], "laptop", rule[3])
	}
	people := map[*book.Row]answer{}
	for i, p := range []struct {
		customer, role, department string
		want                       answer
	}{
		{"", "Packer", "WAREHOUSE", no},
		{"", "Manager", "Warehouse", yes},
		{"", "Manager", "Canteen", no},
		{"", "Artist", "Design", yes},
		{"", "Sales", "", yes},
		{"", "Intern", "Sales", unknown}, // Sales is a role here
		{"acme", "Packer", "Warehouse", yes},
		{"", "", "", unknown},
	} {
		people[f.person(p.customer, fmt.Sprint("p", i), "role", p.role, "department", p.department)] = p.want
	}
	for person, want := range people {
		if got := newStaffIndex(f.Book()).isEligible(person); got != want {
			t.Errorf("%q: got %s, want %s", person.Fields, got, want)
		}
	}
	names := func(rules []*registerv1.Row) (out []string) {
		for _, rule := range rules {
			out = append(out, rule.GetFields()["name"])
		}
		return out
	}
	r, err := f.Rules(f.Ctx, nil)
	equal(t, []any{err, names(r.GetUnmatched())}, []any{nil, []string{"Driver", "", "Slaes"}})
	equal(t, len(f.whatIf(nil).GetUnmatched()), 3)
	equal(t, len(f.whatIf(&registerv1.WhatIfRequest{Customer: "acme"}).GetUnmatched()), 0)
}

func TestTheShortfallHasThePriceOfTheCustomersOwnLaptops(t *testing.T) {
	f := newFirm(t, "acme")
	f.person("", "Ann")
	f.person("", "Ben")
	f.person("acme", "Cem")
	for _, bought := range [][]string{
		{"laptop", "EUR 800.00", "2026-01-10"},
		{"laptop", "EUR 900.00", "2025-03-01"},
		{"laptop", "EUR 3000.00", "2026-02-01"},
		{"laptop", "USD 100.00", "2026-02-01"},
		{"laptop", "EUR 0.00", "2026-02-01"},
		{"laptop", "EUR 300.00", "2019-01-01"},
		{"server", "EUR 9000.00", "2026-02-01"},
	} {
		f.AddRow(book.Components, "", "kind", bought[0], "cost", bought[1], "bought", bought[2])
	}
	r := f.whatIf(nil)
	var purchases []string
	for _, p := range r.GetPurchases() {
		purchases = append(purchases, fmt.Sprintf("%s: %d at %q of %d", p.GetCustomer(), p.GetLaptops(), p.GetPrice(), p.GetBasedOn()))
	}
	equal(t, purchases, []string{`: 2 at "EUR 900.00" of 3`, `acme: 1 at "" of 0`})
	equal(t, []any{r.GetCost(), r.GetUnpriced()}, []any{[]string{"EUR 1800.00"}, uint32(1)})
}

func TestTheHardwarePlanIsAFileOfOneCustomer(t *testing.T) {
	f := newFirm(t, "acme", "zebra")
	f.person("acme", "Ann <script>", "role", "=Sales %d")
	f.person("zebra", "Stripes")
	f.AddRow(book.Rules, "acme", "name", "Slaes", "laptop", "yes")
	f.AddRow(book.Components, "zebra", "kind", "laptop", "cost", "EUR 777.00")
	for _, c := range []struct{ format, language, want string }{
		{"html", "", "Ann &lt;script&gt;"},
		{"html", "de", "Für 1 Person fehlt 1 Laptop."},
		{"text", "", "1 laptop is missing for 1 person. No price is known."},
		{"text", "", "Slaes"},
		{"csv", "", ",'=Sales %d,"},
	} {
		text := string(f.whatIf(&registerv1.WhatIfRequest{Customer: "acme", Format: c.format, Language: c.language}).GetRendered().GetContent())
		if !strings.Contains(text, c.want) {
			t.Errorf("no %q in\n%s", c.want, text)
		}
		for _, wrong := range []string{"Stripes", "777", "%!"} {
			if strings.Contains(text, wrong) {
				t.Errorf("%q is in\n%s", wrong, text)
			}
		}
	}
}

func TestThePlanSaysThatNobodyMatches(t *testing.T) {
	f := newFirm(t)
	f.person("", "Ann", "department", "Sales")
	for department, want := range map[string]bool{"Slaes": true, "Sales": false} {
		r := f.whatIf(&registerv1.WhatIfRequest{Department: department, People: 4, Format: "text"})
		equal(t, strings.Contains(string(r.GetRendered().GetContent()), "Nobody in the register matches"), want)
	}
}
