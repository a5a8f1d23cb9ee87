package value

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
)

// check takes a want that begins with "!" as a part of the error.
func check[T any](t *testing.T, text, want string, parse func(string) (T, error)) {
	t.Helper()
	got, err := parse(text)
	if cause, refused := strings.CutPrefix(want, "!"); refused {
		if err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q is %v, %v; want an error with %q", text, got, err, cause)
		}
	} else if err != nil || fmt.Sprint(got) != want {
		t.Errorf("%q is %v, %v; want %s", text, got, err, want)
	}
}

func column(cells string) iter.Seq2[int, string] { return slices.All(strings.Split(cells, "|")) }

func TestDatesAsPeopleWriteThem(t *testing.T) {
	for want, texts := range map[string]string{
		"2026-04-03": "2026-04-03| 2026-4-3 |2026/04/03|2026.04.03|20260403|2026-04-03 09:15|2026-04-03T23:30:00Z|2026-04-03T23:30:00-08:00|" +
			"2026-04-03 14:18:38.0000000|2026-04-03 00:00:00 +0200 CEST|03.04.2026|3.4.26|3. 4. 2026|03.04.2026, 9:05 Uhr|3 Apr 2026|3-Apr-26|03APR2026|" +
			"April 3, 2026|Apr. 3rd, 2026|3rd of April 2026|Friday, April 3, 2026 at 9:15 AM|Fr., 3. April 2026|2026-Apr-03|3\u00a0April\u00a02026",
		"2023-01-23":                "1/23/23|23/1/2023|23-01-2023|01-23-2023|1/23/2023 1:05:00 PM|23. Jänner 2023",
		"2026-03-01":                "1. März 2026|1. Mrz 26|1 March 2026",
		"2026-05-05":                "05/05/2026|5. Mai 2026",
		"2068-12-31":                "31.12.68|31 Dez 68",
		"1969-01-01":                "1.1.69",
		"2024-02-29":                "29.02.2024",
		"!2026-04-03 or 2026-03-04": "03/04/2026|03-04-2026|3/4/26",
		"!no such day":              "31.02.2025|2025-02-29|13/13/2026|04.23.2026|00.01.1900|2026-00-10",
		"!not a date": "|k.A.|########|2026|46553|April 2026|04/2026|26-04-03|0000-00-00|0001-01-01|10.0.0.1|1.2.3|3 Ju 2026|about 3 April 2026|" +
			"3.4.2026 - 5.4.2026|3.4.2026 9:00 - 5.4.2026|2026-04-03?|2026-+4-03|-3.4.2026|9:15",
	} {
		for text := range strings.SplitSeq(texts, "|") {
			check(t, text, want, ParseDate)
		}
	}
}

func TestDatesOfAFile(t *testing.T) {
	check(t, "03/04/2026", "2026-04-03", Notation{Order: DMY}.Date)
	check(t, "03/04/2026", "2026-03-04", Notation{Order: MDY}.Date)
	check(t, "03.04.2026", "2026-04-03", Notation{Order: MDY}.Date)
	check(t, "13/04/2026", "!day first", Notation{Order: MDY}.Date)
	check(t, "04/13/2026", "!month first", Notation{Order: DMY}.Date)
	check(t, "46553", "2027-06-15", Notation{}.Date)
	check(t, "46553,98", "2027-06-15", Notation{}.Date)
	check(t, "45091", "2027-06-15", Notation{Epoch1904: true}.Date)
	check(t, "0", "!not a date", Notation{}.Date)
	check(t, "2024", "!not a date", Notation{}.Date)
	for cells, want := range map[string]string{
		"3/4/23|1/23/23|6/1/21":          "mdy {0 [{1 1/23/23}]}",
		"3/4/23|23-01-2023":              "dmy {0 [{1 23-01-2023}]}",
		"05/05/2026|23.01.2023|k.A.|":    " {0 []}",
		"31.12.2026|03/04/2026|13/13/26": " {1 [{1 03/04/2026}]}",
		"1/23/23|3/4/23|23/1/23":         " {2 [{0 1/23/23} {2 23/1/23}]}",
	} {
		if order, f := DetectOrder(column(cells)); fmt.Sprint(order, " ", f) != want {
			t.Errorf("%s: %v %v, want %s", cells, order, f, want)
		}
	}
}

func TestEveryDayReadsBack(t *testing.T) {
	first, _ := ParseDate("1969-01-01")
	last, _ := ParseDate("2068-12-31")
	for day := first; day <= last; day += 11 {
		for layout, order := range map[string]Order{
			"2006-01-02": "", "2.1.06": MDY, "02/01/2006": DMY, "1/2/06 3:04 PM": MDY, "2-Jan-06": "", "Monday, January 2, 2006": "",
		} {
			check(t, day.Time().Format(layout), day.String(), Notation{Order: order}.Date)
		}
		if n, ok := day.Serial(); !ok || DateOfSerial(float64(n), false) != day {
			t.Fatalf("%s has the serial number %d", day, n)
		}
	}
}

func TestPeriods(t *testing.T) {
	for want, texts := range map[string]string{
		"3 months":      "3 months|3 Monate|3M|3-month|drei Monate|three months' notice|1 Quartal|3\u00a0Mon.",
		"14 days":       "14 days|14d|2 Wochen|2 weeks|14 Tage",
		"12 months":     "1 year|ein Jahr|a year|12 months",
		"1 month":       "1 month|1 Monat",
		"0 days":        "0|0 months",
		"!no unit":      "3|90",
		"!not a period": "|months|1.5 years|-3 days|3 Monate zum Quartalsende|9999 years|3 months 2 days",
	} {
		for text := range strings.SplitSeq(texts, "|") {
			check(t, text, want, ParsePeriod)
		}
	}
}

// FuzzValues shows that whatever is read has a stored form that reads back the same.
func FuzzValues(f *testing.F) {
	for _, seed := range []string{"Fr., 3. April 2026 9:15", "1/2/06", "46553,5", "(€1.299,-)", "KWD 1.250", "¥1,200", "3 Monate", "1'200"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, n := range []Notation{{}, {DMY, true, ',', "JPY"}, {MDY, false, '.', "KWD"}} {
			if d, err := n.Date(text); err == nil {
				check(t, d.String(), d.String(), ParseDate)
			}
			if m, err := n.Money(text); err == nil {
				check(t, m.String(), m.String(), ParseMoney)
			}
			if number, err := n.Number(text); err == nil {
				check(t, fmt.Sprint(number), fmt.Sprint(number), Notation{}.Number)
			}
		}
		if p, err := ParsePeriod(text); err == nil {
			check(t, p.String(), p.String(), ParsePeriod)
		}
		DetectOrder(column(text))
		DetectDecimal(column(text))
		CurrencyIn(text)
	})
}
