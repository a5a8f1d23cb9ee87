package savings

import (
	"fmt"
	"strings"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
)

func TestOnlyRecurringCostsCanBeSaved(t *testing.T) {
	t.Parallel()
	f := firm(t)
	f.describe("big", "contract", f.contract("", "Rent", "cost", "CHF 50.00", "billed", "monthly").ID.String())
	r := f.report(&registerv1.SavingsRequest{Format: "text"})
	got := map[string]string{}
	for _, g := range r.GetGroups() {
		if len(g.GetSaving())+len(g.GetOneOff()) > 0 {
			got[g.GetKind()] = fmt.Sprint(g.GetSaving(), g.GetOneOff())
		}
	}
	same(t, got, map[string]string{
		"idle":         "[GBP 600.00] [EUR 5000.00]",
		"oversized":    "[CHF 300.00] [EUR 10000.00]",
		"unused seats": "[USD 1000.00] [USD 18.00]",
		"overlap":      "[] [USD 312.00]",
		"laptop":       "[] [EUR 800.00]",
	})
	same(t, r.GetSaving(), []string{"CHF 300.00", "GBP 600.00", "USD 1000.00"})
	same(t, r.GetOneOff(), []string{"EUR 15800.00", "USD 330.00"})
	if text := string(r.GetRendered().GetContent()); !strings.HasPrefix(text, "At least CHF 300.00, GBP 600.00, USD 1000.00 a year can be saved.") {
		t.Error(text)
	}
}

func TestOfOverlappingProductsTheDearestIsKept(t *testing.T) {
	t.Parallel()
	for want, costs := range map[string][]string{
		"[EUR 300.00] false": {"EUR 100.00", "EUR 900.00", "EUR 200.00"},
		"[EUR 100.00] false": {"EUR 100.00", "EUR 100.00"},
		"[] true":            {"EUR 100.00", ""},
		"[EUR 100.00] true":  {"EUR 100.00", "EUR 200.00", "USD 50.00"},
	} {
		f := newFleet(t)
		for i, cost := range costs {
			f.contract("", fmt.Sprint("Draw ", i), "kind", "licence", "category", "Graphics", "cost", cost, "billed", "yearly")
		}
		r := f.report(&registerv1.SavingsRequest{})
		same(t, fmt.Sprint(r.GetSaving(), r.GetGroups()[4].GetFindings()[0].GetSavingIncomplete()), want)
	}
}

func TestAHeldLaptopCountsThoughItsStateIsInStock(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	ann := f.AddRow(book.People, "", "name", "Ann", "remote_days", "3").ID.String()
	f.AddRow(book.Components, "", "kind", "desktop", "holder", ann)
	f.AddRow(book.Components, "", "kind", "laptop", "holder", ann, "state", "in stock")
	same(t, f.report(&registerv1.SavingsRequest{}).GetGroups()[6].GetCount(), uint32(0))
}

func TestContractsWithoutSeatsOverlapOrAreNotJudged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		category, name, site string
		// want has the findings, the rows that are not judged, and the saving.
		want string
	}{
		{"Video", "Meet", "", "1 0 [EUR 1800.00]"},
		{"CRM software", "Sell", "", "1 0 [EUR 1800.00]"},
		{"Video", "Camera lease", "", "0 3 []"},
		{"Video", "Meet", "Site", "0 3 []"},
		{"Internet", "Fibre", "Site", "0 3 []"},
		{"Insurance", "Policy", "", "0 3 []"},
		{"", "Meet", "", "0 3 []"},
	} {
		f := newFleet(t)
		f.contract("", "Alone in its category", "category", "Cleaning")
		f.contract("", "Ended", "category", c.category, "expires", daysAgo(9))
		for i, cost := range []string{"EUR 1200.00", "EUR 3000.00", "EUR 600.00"} {
			fields := []string{"category", c.category, "cost", cost, "billed", "yearly"}
			if c.site != "" {
				fields = append(fields, c.site, fmt.Sprint("Town ", i))
			}
			f.contract("", fmt.Sprint(c.name, " ", i), fields...)
		}
		g := f.report(&registerv1.SavingsRequest{}).GetGroups()[4]
		if got := fmt.Sprint(g.GetCount(), g.GetNotJudged(), g.GetSaving()); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
