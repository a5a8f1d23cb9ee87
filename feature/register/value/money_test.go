package value

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestAmountsAsPeopleWriteThem(t *testing.T) {
	for want, texts := range map[string]string{
		"EUR 27.83": "27,83 €|€27.83|eur 27,83|27.83EUR|27,83 Euro|+27.83 €|EUR 27.8300|€ 27,83 EUR",
		"EUR 1299.00": "1299 EUR|EUR 1,299.00|1.299,00 €|1 299,00 €|1\u00a0299\u00a0€|1\u202f299,00 €|EUR 1'299.00|EUR 1’299|1.299,- €|1299,-- €|" +
			"EUR 1299.0",
		"EUR 1234567.00":         "1.234.567 €|€1,234,567",
		"INR 1234567.50":         "₹12,34,567.50",
		"EUR -5.50":              "-5,50 €|€ -5.50|-€5.50|5,50- €|(€5.50)|€(5.50)|−5,5 €|EUR -5.50",
		"EUR 0.00":               "- €| -   € |€ -|0 €|– €",
		"EUR 0.50":               "€.50|,5 €",
		"USD 2400.00":            "USD 2,400.00|US$2400|$2,400.00 USD",
		"CHF 50.00":              "SFr.50|CHF 50.–",
		"JPY 1200":               "JPY 1,200|1.200 JPY|JPY 1200.00|1200円",
		"KWD 1.250":              "KWD 1.250|KWD 1,25",
		"!thousands or decimals": "1.250 €|EUR 1,299|KWD 1,250",
		"!no currency":           "1299|27,83",
		"!several currencies":    "$5|¥500|50 kr|Fr. 20.-",
		"!not the sign":          "$5 EUR",
		"!decimals":              "EUR 0.125|JPY 1.5",
		"!too large":             "EUR 10000000000000|EUR 99999999999999999999",
		"!not an amount":         "|-|€|k.A.|XYZ 5|5 pcs|€5 GBP|5-10 €|1,2,3 €|12,34.5 €|1.23E+11 €|--5 €|ca. 5 €|5 €/month|1 2 €|5k €",
	} {
		for text := range strings.SplitSeq(texts, "|") {
			check(t, text, want, ParseMoney)
		}
	}
}

func TestAmountsOfAColumn(t *testing.T) {
	german, american := Notation{Decimal: ',', Currency: "EUR"}, Notation{Decimal: '.', Currency: "USD"}
	check(t, "1.250", "EUR 1250.00", german.Money)
	check(t, "249,9", "EUR 249.90", german.Money)
	check(t, "£1,255", "GBP 1.26", german.Money)
	check(t, "249.9", "!decimal sign", german.Money)
	check(t, "$240", "!not the sign of EUR", german.Money)
	check(t, "$1,250", "USD 1250.00", american.Money)
	check(t, "$ -", "USD 0.00", american.Money)
	check(t, "-9.995", "USD -10.00", american.Money)
	check(t, "1.200", "1200", german.Number)
	check(t, "25.00", "25", american.Number)
	check(t, "1.200", "!thousands or decimals", Notation{}.Number)
	for _, text := range []string{"", "two", "2.5", "-1", "5 €", "9999999999"} {
		check(t, text, "!whole number", Notation{}.Number)
	}
	for cells, want := range map[string]string{
		"1.250|249,9|k.A.":   "',' {0 [{1 249,9}]}",
		"$1,250|$1,250,000":  "'.' {0 [{1 $1,250,000}]}",
		"240|1 250|- €":      `'\x00' {0 []}`,
		"240|1.250":          `'\x00' {1 [{1 1.250}]}`,
		"1,5|1.250|EUR 2.50": `'\x00' {2 [{0 1,5} {2 EUR 2.50}]}`,
	} {
		if mark, f := DetectDecimal(column(cells)); fmt.Sprintf("%q %v", mark, f) != want {
			t.Errorf("%s: %q %v, want %s", cells, mark, f, want)
		}
	}
	for heading, want := range map[string]string{
		"Cost (EUR)": "EUR|Cost", "Preis in €": "EUR|Preis", "cost_usd": "USD|cost", "Price [SEK] net": "SEK|Price net", "Cost ($)": "|Cost ($)", "all costs": "|all costs",
	} {
		if currency, rest := CurrencyIn(heading); currency+"|"+rest != want {
			t.Errorf("%s: %s|%s, want %s", heading, currency, rest, want)
		}
	}
}

func TestAnAmountIsSavedUnchangedInEachLanguage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for currency := range strings.FieldsSeq(isoCodes) {
		for range 30 {
			m := Money{random.Int64N(maxMinor) >> random.IntN(50) * int64(1-2*random.IntN(2)), currency}
			if got, err := ParseMoney(m.String()); got != m {
				t.Fatalf("%s reads back as %v, %v", m, got, err)
			}
			if Decimals(currency) < 3 {
				check(t, strings.Replace(m.Amount(), ".", ",", 1)+" "+currency, m.String(), ParseMoney)
			}
		}
	}
}

func TestASumKeepsCurrenciesApart(t *testing.T) {
	var s Sum
	for _, m := range []Money{{100, "USD"}, {}, {250, "EUR"}, {-50, "USD"}, {7, "JPY"}, {math.MaxInt64, "JPY"}} {
		s.Add(m)
	}
	if want := "EUR 2.50, JPY 9223372036854775807, USD 0.50"; s.String() != want {
		t.Errorf("%s, want %s", s, want)
	}
}

func BenchmarkStoredForms(b *testing.B) {
	for b.Loop() {
		_, _ = ParseMoney("GBP 1299.00")
		_, _ = ParseDate("2026-04-03")
	}
}
