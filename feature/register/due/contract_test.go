package due

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

func day(text string) value.Date {
	d, err := value.ParseDate(text)
	if err != nil {
		panic(err)
	}
	return d
}

// fields reads KEY=VALUE pairs with commas between them.
func fields(text string) book.Fields {
	values := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		key, v, _ := strings.Cut(pair, "=")
		values[key] = v
	}
	return book.Fields("").With(values)
}

func describe(c Contract) string {
	var words []string
	add := func(set bool, format string, args ...any) {
		if set {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(c.Future, "future")
	add(c.Cancelled, "cancelled")
	add(c.Ended, "ended")
	add(c.Ends != 0, "ends %s", c.Ends)
	add(c.Renews, "renews")
	add(c.Missed != 0, "missed %s", c.Missed)
	add(c.Notice != 0, "notice %s for %s", c.Notice, c.NoticeEnds)
	add(c.Missing != nil, "missing %v", c.Missing)
	add(c.Yearly.Currency != "", "%s", c.Yearly)
	return strings.Join(words, ", ")
}

// sample is the contracts of a small firm, with where each stands on 2027-01-15.
var sample = [][2]string{
	{"name=Fibre line,start=2020-08-01,term_months=36,renews_months=12,notice=3 months,cost=GBP 189.00,billed=monthly", "ends 2027-07-31, renews, notice 2027-04-30 for 2027-07-31, GBP 2268.00"},
	{"name=CDN,start=2026-03-01,term_months=12,renews_months=12,notice=60 days,cost=USD 2400.00,billed=yearly", "ends 2027-02-28, renews, missed 2026-12-30, notice 2027-12-31 for 2028-02-29, USD 2400.00"},
	{"name=Server support,start=2022-02-15,term_months=60,cost=GBP 4500.00,billed=once", "ends 2027-02-14"},
	{"name=Identity service,start=2025-06-10,term_months=1,renews_months=1,notice=14 days,cost=EUR 96.50,billed=monthly", "ends 2027-02-09, renews, notice 2027-01-26 for 2027-02-09, EUR 1158.00"},
	{"name=Copier lease,start=2021-10-01,term_months=60,renews_months=12,notice=6 months,cost=GBP 330.00,billed=quarterly", "ends 2027-09-30, renews, notice 2027-03-31 for 2027-09-30, GBP 1320.00"},
	{"name=Old web hosting,start=2025-01-01,term_months=12,cost=GBP 120.00,billed=yearly", "ended, ends 2025-12-31, GBP 120.00"},
}

func TestContractOf(t *testing.T) {
	const yearly = "start=2025-04-01,term_months=12,renews_months=12,"
	for _, c := range slices.Concat(sample, [][2]string{
		{"start=2026-12-31,term_months=2", "ends 2027-02-28"},
		{"start=2024-02-29,term_months=12,renews_months=12,notice=1 month", "ends 2027-02-28, renews, notice 2027-01-31 for 2027-02-28"},
		{"start=2026-05-31,term_months=12,renews_months=12,notice=3 months", "ends 2027-05-30, renews, notice 2027-02-27 for 2027-05-30"},
		{"start=2026-01-01,term_months=0,renews_months=1,notice=3 months", "ends 2027-01-31, renews, missed 2026-10-31, notice 2027-01-31 for 2027-04-30"},
		{"start=2027-06-01,term_months=12", "future, ends 2028-05-31"},
		{"start=2026-01-16,term_months=12", "ends 2027-01-15"},

		{yearly + "notice=3 months,cancelled=2026-12-31", "cancelled, ends 2027-03-31"},
		{yearly + "notice=3 months,cancelled=2027-01-01", "cancelled, ends 2028-03-31"},
		{yearly + "notice=3 months,cancelled=2025-06-01", "cancelled, ended, ends 2026-03-31"},
		{yearly + "cancelled=2026-12-01", "cancelled, missing [notice]"},
		{yearly + "cancelled=2026-12-01,expires=2027-02-10", "cancelled, ends 2027-02-10"},

		{"expires=2027-02-04,kind=licence", "ends 2027-02-04"},
		{"expires=2024-06-30,renews_months=12,notice=3 months", "ends 2027-06-30, renews, notice 2027-03-31 for 2027-06-30"},
		{"start=2026-01-31,expires=2026-02-28,renews_months=1,notice=0 days", "ends 2027-01-30, renews, notice 2027-01-30 for 2027-01-30"},
		{"start=2025-01-01,term_months=12,expires=2027-06-15", "ends 2027-06-15"},

		{"kind=licence,start=2026-05-05", ""},
		{"start=2026-05-05,term_months=0", ""},
		{"kind=licence,billed=yearly", "missing [start term_months]"},
		{"term_months=12,renews_months=12,notice=1 month", "renews, missing [start]"},
		{"start=2026-05-05,term_months=-3", "missing [term_months]"},
		{"kind=licence,expires=soon", "missing [expires]"},
		{yearly, "ends 2027-03-31, renews, missing [notice]"},
		{"start=2026-07-01,term_months=12,notice=1 month", "ends 2027-06-30, renews, notice 2027-05-31 for 2027-06-30"},
		{"start=2026-02-01,term_months=12,notice=1 month", "ends 2027-01-31, renews, missed 2026-12-31, missing [renews_months]"},
		{"start=2020-02-01,term_months=12,notice=1 month", "renews, missing [renews_months]"},
		{"start=2020-02-01,term_months=12,notice=1 month,renews_months=0", "ended, ends 2021-01-31"},

		{yearly + "notice=1 month,Renewal=Never", "ended, ends 2026-03-31"},
		{yearly + "notice=1 month,Renewal=Express", "ended, ends 2026-03-31"},
		{yearly + "notice=1 month,Automatische Verlängerung=nein", "ended, ends 2026-03-31"},
		{yearly + "notice=1 month,Renewal type=Auto-renew off", "ended, ends 2026-03-31"},
		{yearly + "notice=1 month,Do not renew=x", "ended, ends 2026-03-31"},
		{yearly + "notice=1 month,Renewal reminder=no", "ends 2027-03-31, renews, notice 2027-02-28 for 2027-03-31"},
		{yearly + "notice=1 month,Renewal=not sure", "ends 2027-03-31, renews, notice 2027-02-28 for 2027-03-31"},
		{"expires=2026-03-31,notice=30 days,Auto renew (Y/N)=N,Renewal reminder=yes", "ended, ends 2026-03-31"},
		{"expires=2026-03-31,Renewal=ask Anna", "renews, missing [renews_months]"},
		{"expires=2026-03-31,Renewal=n/a,Last renewal=2025-04-01", "ended, ends 2026-03-31"},
		{"kind=licence,Renewal date=2027-02-10", "ends 2027-02-10, renews, missing [renews_months]"},
		{"kind=licence,Renewal date=2027-02-10,Auto renew=no", "ends 2027-02-10"},
		{"Nächste Verlängerung=2026-04-01,renews_months=12,notice=1 month", "ends 2027-04-01, renews, notice 2027-02-28 for 2027-04-01"},
		{yearly + "notice=1 month,Renews on=2027-04-01", "ends 2027-03-31, renews, notice 2027-02-28 for 2027-03-31"},
		{"kind=licence,Renewal date=spring", "renews, missing [start term_months]"},
		{"kind=licence,Renewal quarter=Q1", "missing [start term_months]"},
	}) {
		if got := describe(ContractOf(fields(c[0]), day("2027-01-15"))); got != c[1] {
			t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

// walk goes through the calendar day by day until it has passed n ends of months, and then on
// to the day of the month at which it began. It stops early at the end of a short month.
func walk(from value.Date, n int) (_ value.Date, short bool) {
	want := from.Time().Day()
	d := from
	step := value.Date(1)
	if n < 0 {
		n, step = -n, -1
	}
	for ; n > 0; d += step {
		if d.Time().Month() != (d + step).Time().Month() {
			n--
		}
	}
	for d -= value.Date(d.Time().Day() - 1); d.Time().Day() < want; d++ {
		if (d + 1).Time().Day() == 1 {
			return d, true
		}
	}
	return d, false
}

func TestContractDatesAgreeWithWalkingTheCalendar(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1500 {
		// Most starts are near the end of a month, in years around 2000 and 2100.
		year := []int{1999, 2023, 2024, 2099}[random.IntN(4)]
		start := value.DateOf(time.Date(year, time.Month(1+random.IntN(13)), 2-random.IntN(6), 0, 0, 0, 0, time.UTC))
		first, renewal := 1+random.IntN(36), []int{1, 3, 6, 12, 24}[random.IntN(5)]
		notice := []value.Period{{Months: 1 + random.IntN(12)}, {Days: random.IntN(100)}}[random.IntN(2)]
		today := start + value.Date(random.IntN(1500)-30)

		want := Contract{Renews: true, Future: start > today}
		for n := first; want.Notice == 0; n += renewal {
			next, short := walk(start, n)
			if short {
				next++
			}
			deadline, _ := walk(next, -notice.Months)
			if deadline -= value.Date(notice.Days + 1); deadline >= today {
				want.Notice, want.NoticeEnds = deadline, next-1
			}
			if want.Ends == 0 && next > today {
				want.Ends = next - 1
				if deadline < today {
					want.Missed = deadline
				}
			}
		}
		f := book.Fields("").With(map[string]string{
			"start": start.String(), "term_months": strconv.Itoa(first), "renews_months": strconv.Itoa(renewal), "notice": notice.String(),
		})
		if got := ContractOf(f, today); describe(got) != describe(want) {
			t.Fatalf("%v on %s:\n got %s\nwant %s", f.Map(), today, describe(got), describe(want))
		}
		// Notice on the last day ends it as promised, and a day later costs another term.
		for late := range value.Date(2) {
			got := ContractOf(f.With(map[string]string{"cancelled": (want.Notice + late).String()}), today)
			if got.Ends < want.NoticeEnds || (got.Ends == want.NoticeEnds) != (late == 0) {
				t.Fatalf("%v, cancelled %d days after %s, ends %s", f.Map(), late, want.Notice, got.Ends)
			}
		}
		// The end of the first term says as much as its length.
		end := LastDay(start, value.Period{Months: first})
		if got := ContractOf(f.With(map[string]string{"term_months": "", "expires": end.String()}), today); describe(got) != describe(want) {
			t.Fatalf("%v by its end %s:\n got %s\nwant %s", f.Map(), end, describe(got), describe(want))
		}
	}
}

func TestAnExtraFieldThatSaysRenewalMakesTheDeadlineUnknown(t *testing.T) {
	today, _ := value.ParseDate("2027-01-15")
	for text, renews := range map[string]bool{"yes": true, "Tacit": true, "no": false} {
		c := ContractOf(book.Fields("").With(map[string]string{"start": "2025-01-01", "term_months": "12", "Auto renew": text}), today)
		if c.Renews != renews || (len(c.Missing) > 0) != renews {
			t.Errorf("with %q: %+v", text, c)
		}
	}
}

func TestARenewalIsUnknownUnlessAFieldTells(t *testing.T) {
	for _, c := range []struct {
		key, text string
		unknown   bool
	}{
		{"name", "Fibre", true},
		{"renews_months", "0", false},
		{"renews_months", "12", false},
		{"Auto renew", "no", false},
		{"notice", "3 months", false},
		{"cancelled", "2026-01-01", false},
	} {
		fields := book.Fields("").With(map[string]string{"expires": "2027-03-31", c.key: c.text})
		if got := ContractOf(fields, fields.Date("expires")); got.RenewalUnknown != c.unknown {
			t.Errorf("%s=%s gives %+v", c.key, c.text, got)
		}
	}
}
