package value

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Money is an amount in one currency. The zero Money means that there is no amount, which differs
// from EUR 0.00.
type Money struct {
	// Minor is in the currency's smallest unit.
	Minor int64
	// Currency is a code of ISO 4217.
	Currency string
}

// Amount returns the number alone, with a decimal point if the currency has decimals.
func (m Money) Amount() string {
	text, negative := strings.CutPrefix(strconv.FormatInt(m.Minor, 10), "-")
	if n := Decimals(m.Currency); n > 0 {
		text = strings.Repeat("0", max(0, n+1-len(text))) + text
		text = text[:len(text)-n] + "." + text[len(text)-n:]
	}
	if negative {
		return "-" + text
	}
	return text
}

// String returns the stored form, such as EUR 1299.00, or "" for the zero Money.
func (m Money) String() string {
	if m.Currency == "" {
		return ""
	}
	return m.Currency + " " + m.Amount()
}

// Sum has one amount for each currency, in the order of their codes.
type Sum []Money

// Add adds m to the total of its currency. The zero Money adds nothing. A total that would overflow
// stays at the limit of int64.
func (s *Sum) Add(m Money) {
	if m.Currency == "" {
		return
	}
	i, found := slices.BinarySearchFunc(*s, m, func(a, b Money) int { return cmp.Compare(a.Currency, b.Currency) })
	if !found {
		*s = slices.Insert(*s, i, Money{0, m.Currency})
	}
	total := &(*s)[i].Minor
	switch {
	case m.Minor > 0 && *total > math.MaxInt64-m.Minor:
		*total = math.MaxInt64
	case m.Minor < 0 && *total < math.MinInt64-m.Minor:
		*total = math.MinInt64
	default:
		*total += m.Minor
	}
}

// String returns a text such as "EUR 1158.00, GBP 3588.00", or "" if nothing was added.
func (s Sum) String() string {
	parts := make([]string, len(s))
	for i, m := range s {
		parts[i] = m.String()
	}
	return strings.Join(parts, ", ")
}

// ParseMoney reads an amount with its currency, such as EUR 1299.00 or 27,83 €.
func ParseMoney(text string) (Money, error) { return Notation{}.Money(text) }

// Money is like ParseMoney, for a cell of a column in this notation.
func (n Notation) Money(text string) (Money, error) {
	written, ok := splitAmount(text)
	if !ok {
		return Money{}, errNotAmount()
	}
	currency := cmp.Or(written.currency, n.Currency)
	switch {
	case written.sign != "" && currency == "":
		return Money{}, fmt.Errorf("several currencies have the sign %s; write a code, such as %s", written.sign, currenciesWithSign(written.sign)[:3])
	case written.sign != "" && !OneOf(currency, currenciesWithSign(written.sign)):
		return Money{}, fmt.Errorf("%s is not the sign of %s; write a code, such as %s", written.sign, currency, currenciesWithSign(written.sign)[:3])
	case currency == "":
		return Money{}, errors.New("it names no currency; write one, as in EUR 1299.00")
	}
	decimals := Decimals(currency)
	whole, fraction, err := written.split(n.Decimal, decimals)
	if err != nil {
		return Money{}, err
	}
	if n.Decimal == 0 && len(strings.TrimRight(fraction, "0")) > decimals {
		return Money{}, fmt.Errorf("%s has %d decimals", currency, decimals)
	}
	fraction += "0000"
	minor, err := strconv.ParseInt("0"+whole+fraction[:decimals], 10, 64)
	if fraction[decimals] >= '5' && minor < maxMinor {
		minor++
	}
	if err != nil || minor >= maxMinor {
		return Money{}, errors.New("the amount is too large")
	}
	if written.negative {
		minor = -minor
	}
	return Money{minor, currency}, nil
}

// maxMinor keeps amounts within the 15 digits that a spreadsheet holds.
const maxMinor = 1e15

func errNotAmount() error { return errors.New("it is not an amount such as EUR 1299.00") }

// ParseNumber reads a whole number that is not negative, such as 25 or 1 200.
func ParseNumber(text string) (int, error) { return Notation{}.Number(text) }

// Number is like ParseNumber, for a cell of a column in this notation, where 25 may be written as
// 25.00.
func (n Notation) Number(text string) (int, error) {
	if written, ok := splitAmount(text); ok && !written.negative && !written.dash && written.currency == "" && written.sign == "" {
		whole, fraction, err := written.split(n.Decimal, 2)
		if err != nil && written.ambiguous() && n.Decimal == 0 {
			return 0, err
		}
		if number := parseDigits(whole); err == nil && number >= 0 && strings.Trim(fraction, "0") == "" {
			return number, nil
		}
	}
	return 0, errors.New("it is not a whole number")
}

// DecimalOf finds the decimal sign, '.' or ',', from the amounts or numbers of a column.
func DecimalOf(cells iter.Seq2[int, string]) (byte, Finding) {
	return decide(cells, func(text string) (byte, bool) {
		written, ok := splitAmount(text)
		if !ok {
			return 0, false
		}
		if written.ambiguous() {
			_, _, err := written.split(0, Decimals(written.currency))
			return 0, err != nil
		}
		_, _, fitsPoint := written.splitAt('.')
		_, _, fitsComma := written.splitAt(',')
		switch {
		case fitsPoint == fitsComma:
			return 0, false
		case fitsPoint:
			return '.', false
		}
		return ',', false
	})
}

// CurrencyOf finds the currency for those amounts of a column that name none. It is the only
// currency that the other amounts name. If every amount names its own currency, several currencies
// are no contradiction.
func CurrencyOf(cells iter.Seq2[int, string]) (string, Finding) {
	// bare has the first amount without a currency for each of signs. The sign "" stands for none.
	var bare []Example
	var signs []string
	// recording passes the cells on, and goes on to fill bare and signs after decide has stopped.
	recording := func(yield func(int, string) bool) {
		more := true
		for line, text := range cells {
			if written, ok := splitAmount(text); ok && written.currency == "" && !slices.Contains(signs, written.sign) {
				bare = append(bare, Example{line, text})
				signs = append(signs, written.sign)
			}
			if more {
				more = yield(line, text)
			}
		}
	}
	currency, finding := decide(recording, func(text string) (string, bool) {
		written, _ := splitAmount(text)
		return written.currency, false
	})
	if bare == nil && finding.Verdict == Contradictory {
		return "", Finding{}
	}
	for i, sign := range signs {
		fits := currency != "" && (sign == "" || OneOf(currency, currenciesWithSign(sign)))
		if finding.Verdict == Decided && !fits {
			return "", Finding{Undecided, bare[i : i+1]}
		}
	}
	return currency, finding
}

// amount is an amount as it is written in a cell, before the separators in its number are
// understood.
type amount struct {
	number   string
	currency string
	// sign is a currency sign that several currencies share, such as $.
	sign     string
	negative bool
	// dash says that the number was a dash, as the accounting format writes zero.
	dash bool
}

// splitAmount divides a text into its number, its currency and its minus sign or parentheses. ok is
// false if the text has anything else.
func splitAmount(text string) (a amount, ok bool) {
	text = strings.TrimSpace(text)
	isDigit := func(r rune) bool { return r >= '0' && r <= '9' }
	first := strings.IndexFunc(text, isDigit)
	last := strings.LastIndexFunc(text, isDigit)
	before := text
	after := ""
	if first >= 0 {
		before = text[:first]
		a.number = text[first : last+1]
		after = text[last+1:]
	}
	if n := len(before); first > 0 && isDecimalSign(before[n-1]) && !strings.HasSuffix(strings.ToLower(before), "r.") { // .50, but not Fr.50
		a.number = "0" + before[n-1:] + a.number
		before = before[:n-1]
	}
	if len(after) > 1 && isDecimalSign(after[0]) { // 1.299,- has no cents
		if rest := strings.TrimLeft(after[1:], "-–—"); len(rest) < len(after)-1 {
			a.number += after[:1] + "0"
			after = rest
		}
	}
	minusSigns := 0
	if strings.Contains(before, "(") && strings.Contains(after, ")") {
		before = strings.Replace(before, "(", " ", 1)
		after = strings.Replace(after, ")", " ", 1)
		minusSigns = 1
	}
	for _, side := range [...]string{strings.TrimPrefix(before, "+"), after} {
		word := strings.TrimFunc(side, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("-−–", r) })
		minusSigns += strings.Count(side, "-") + strings.Count(side, "−") + strings.Count(side, "–")
		if word == "" {
			continue
		}
		if code := Currency(word); code != "" && (a.currency == "" || a.currency == code) {
			a.currency = code
		} else if currenciesWithSign(word) != "" && a.sign == "" {
			a.sign = word
		} else {
			return amount{}, false
		}
	}
	if first < 0 {
		a.number = "0"
		a.dash = true
		return a, minusSigns == 1 && (a.currency != "" || a.sign != "")
	}
	a.negative = minusSigns == 1
	return a, minusSigns <= 1 && !strings.ContainsFunc(a.number, func(r rune) bool { return !isDigit(r) && !isDigitSeparator(r) })
}

func isDecimalSign(c byte) bool { return c == '.' || c == ',' }

func isDigitSeparator(r rune) bool { return strings.ContainsRune(".,'’ \u00a0\u202f\u2009", r) }

// ambiguous reports whether the separator in the number could mark thousands or decimals, as in
// 1.250.
func (a amount) ambiguous() bool {
	n := len(a.number)
	hasSignBeforeThreeDigits := n >= 5 && n <= 7 && isDecimalSign(a.number[n-4])
	return hasSignBeforeThreeDigits && a.number[0] != '0' && allDigits(a.number[:n-4]) && allDigits(a.number[n-3:])
}

// split returns the digits before and after the decimal sign. decimal is that sign, or 0 if it is
// unknown. decimals is the number of decimal places that the currency has.
func (a amount) split(decimal byte, decimals int) (whole, fraction string, err error) {
	if decimal == 0 && a.ambiguous() {
		whole = a.number[:len(a.number)-4]
		fraction = a.number[len(a.number)-3:]
		switch {
		case decimals == 0:
			return whole + fraction, "", nil
		case decimals == 3 && a.number[len(whole)] == '.': // the stored form
			return whole, fraction, nil
		}
		return "", "", fmt.Errorf("the %c in it could mark thousands or decimals; write %s, or %s.%s", a.number[len(whole)], whole+fraction, whole, fraction[:2])
	}
	for _, mark := range [...]byte{'.', ','} {
		whole, fraction, ok := a.splitAt(mark)
		if ok && (decimal == 0 || decimal == mark) {
			return whole, fraction, nil
		} else if ok {
			err = fmt.Errorf("its decimal sign is not the %c of its column", decimal)
		}
	}
	return "", "", cmp.Or(err, errNotAmount())
}

// splitAt returns the digits before and after the given decimal sign, and whether the number can be
// read that way. The digits before the sign may be grouped in threes, or as in India (12,34,567).
func (a amount) splitAt(decimal byte) (whole, fraction string, ok bool) {
	whole, fraction, _ = strings.Cut(a.number, string(decimal))
	if !allDigits(fraction) || allDigits(whole) {
		return whole, fraction, allDigits(fraction)
	}
	separator := []rune(strings.TrimLeft(whole, "0123456789"))[0]
	groups := strings.Split(whole, string(separator))
	for i, group := range groups {
		fits := len(group) == 3
		if i == 0 {
			fits = len(group) >= 1 && len(group) <= 3 && group[0] != '0'
		} else if i < len(groups)-1 && separator == ',' && len(groups[0]) <= 2 {
			fits = fits || len(group) == 2
		}
		if !fits || !allDigits(group) {
			return "", "", false
		}
	}
	return strings.Join(groups, ""), fraction, true
}
