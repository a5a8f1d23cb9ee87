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

// Money is an amount in one currency. The zero Money is none, which differs from EUR 0.00.
type Money struct {
	// Minor is in the currency's smallest unit.
	Minor int64
	// Currency is a code of ISO 4217.
	Currency string
}

// Amount is the number alone, with a decimal point if its currency has decimals.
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

// String is empty for the zero Money.
func (m Money) String() string {
	if m.Currency == "" {
		return ""
	}
	return m.Currency + " " + m.Amount()
}

// Sum has one amount for each currency, in the order of their codes.
type Sum []Money

// Add adds an amount to that of its currency. The zero Money adds nothing.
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

// String is such as "EUR 1158.00, GBP 3588.00", and empty where nothing was added.
func (s Sum) String() string {
	parts := make([]string, len(s))
	for i, m := range s {
		parts[i] = m.String()
	}
	return strings.Join(parts, ", ")
}

// ParseMoney reads an amount with its currency, such as EUR 1299.00 or 27,83 €.
func ParseMoney(text string) (Money, error) { return Notation{}.Money(text) }

// Money is ParseMoney for a cell of a column.
func (n Notation) Money(text string) (Money, error) {
	a, ok := splitAmount(text)
	if !ok {
		return Money{}, notAmount()
	}
	currency := cmp.Or(a.currency, n.Currency)
	switch {
	case a.sign != "" && currency == "":
		return Money{}, fmt.Errorf("several currencies have the sign %s; write a code, such as %s", a.sign, sharing(a.sign)[:3])
	case a.sign != "" && !OneOf(currency, sharing(a.sign)):
		return Money{}, fmt.Errorf("%s is not the sign of %s; write a code, such as %s", a.sign, currency, sharing(a.sign)[:3])
	case currency == "":
		return Money{}, errors.New("it names no currency; write one, as in EUR 1299.00")
	}
	decimals := Decimals(currency)
	whole, fraction, err := a.digits(n.Decimal, decimals)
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
	if a.negative {
		minor = -minor
	}
	return Money{minor, currency}, nil
}

// maxMinor keeps amounts within the 15 digits that a spreadsheet holds.
const maxMinor = 1e15

func notAmount() error { return errors.New("it is not an amount such as EUR 1299.00") }

// ParseNumber reads a whole number that is not negative, such as 25 or 1 200.
func ParseNumber(text string) (int, error) { return Notation{}.Number(text) }

// Number is ParseNumber for a cell of a column, where 25 may be written as 25.00.
func (n Notation) Number(text string) (int, error) {
	if a, ok := splitAmount(text); ok && !a.negative && !a.dash && a.currency == "" && a.sign == "" {
		whole, fraction, err := a.digits(n.Decimal, 2)
		if err != nil && a.open() && n.Decimal == 0 {
			return 0, err
		}
		if number := digits(whole); err == nil && number >= 0 && strings.Trim(fraction, "0") == "" {
			return number, nil
		}
	}
	return 0, errors.New("it is not a whole number")
}

// DecimalOf finds the decimal sign, '.' or ',', from the amounts or numbers of a column.
func DecimalOf(cells iter.Seq2[int, string]) (byte, Finding) {
	return decide(cells, func(text string) (byte, bool) {
		a, ok := splitAmount(text)
		if !ok {
			return 0, false
		}
		if a.open() {
			_, _, err := a.digits(0, Decimals(a.currency))
			return 0, err != nil
		}
		_, _, point := a.read('.')
		_, _, comma := a.read(',')
		switch {
		case point == comma:
			return 0, false
		case point:
			return '.', false
		}
		return ',', false
	})
}

// CurrencyOf finds the currency of a column's amounts that name none: the only one that the
// others name. Where every amount names its own, several currencies are no contradiction.
func CurrencyOf(cells iter.Seq2[int, string]) (string, Finding) {
	var bare []Example
	var signs []string
	currency, f := decide(func(yield func(int, string) bool) {
		more := true
		for line, text := range cells {
			if a, ok := splitAmount(text); ok && a.currency == "" && !slices.Contains(signs, a.sign) {
				bare = append(bare, Example{line, text})
				signs = append(signs, a.sign)
			}
			more = more && yield(line, text)
		}
	}, func(text string) (string, bool) {
		a, _ := splitAmount(text)
		return a.currency, false
	})
	if bare == nil && f.Verdict == Contradictory {
		return "", Finding{}
	}
	for i, sign := range signs {
		if f.Verdict == Decided && (currency == "" || sign != "" && !OneOf(currency, sharing(sign))) {
			return "", Finding{Undecided, bare[i : i+1]}
		}
	}
	return currency, f
}

// amount is what is written in a cell, before its separators are understood.
type amount struct {
	number   string
	currency string
	// sign is one that several currencies share.
	sign     string
	negative bool
	// dash says that the number was a dash, as the accounting format writes zero.
	dash bool
}

func splitAmount(text string) (a amount, ok bool) {
	text = strings.TrimSpace(text)
	isDigit := func(r rune) bool { return r >= '0' && r <= '9' }
	first, last := strings.IndexFunc(text, isDigit), strings.LastIndexFunc(text, isDigit)
	before, after := text, ""
	if first >= 0 {
		before = text[:first]
		a.number = text[first : last+1]
		after = text[last+1:]
	}
	if n := len(before); first > 0 && isMark(before[n-1]) && !strings.HasSuffix(strings.ToLower(before), "r.") { // .50, but not Fr.50
		before, a.number = before[:n-1], "0"+before[n-1:]+a.number
	}
	if len(after) > 1 && isMark(after[0]) { // 1.299,- has no cents
		if rest := strings.TrimLeft(after[1:], "-–—"); len(rest) < len(after)-1 {
			a.number, after = a.number+after[:1]+"0", rest
		}
	}
	minus := 0
	if strings.Contains(before, "(") && strings.Contains(after, ")") {
		before = strings.Replace(before, "(", " ", 1)
		after = strings.Replace(after, ")", " ", 1)
		minus = 1
	}
	for _, side := range [...]string{strings.TrimPrefix(before, "+"), after} {
		word := strings.TrimFunc(side, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("-−–", r) })
		minus += strings.Count(side, "-") + strings.Count(side, "−") + strings.Count(side, "–")
		if word == "" {
			continue
		}
		if code := Currency(word); code != "" && (a.currency == "" || a.currency == code) {
			a.currency = code
		} else if sharing(word) != "" && a.sign == "" {
			a.sign = word
		} else {
			return amount{}, false
		}
	}
	if first < 0 {
		a.number, a.dash = "0", true
		return a, minus == 1 && (a.currency != "" || a.sign != "")
	}
	a.negative = minus == 1
	return a, minus <= 1 && !strings.ContainsFunc(a.number, func(r rune) bool { return !isDigit(r) && !isGrouping(r) })
}

func isMark(c byte) bool { return c == '.' || c == ',' }

func isGrouping(r rune) bool { return strings.ContainsRune(".,'’ \u00a0\u202f\u2009", r) }

// open tells whether the number can be read with either decimal sign, as 1.250 can.
func (a amount) open() bool {
	n := len(a.number)
	return n >= 5 && n <= 7 && isMark(a.number[n-4]) && a.number[0] != '0' && allDigits(a.number[:n-4]) && allDigits(a.number[n-3:])
}

// digits gives those before and after the decimal sign, which may be unknown.
func (a amount) digits(decimal byte, decimals int) (whole, fraction string, err error) {
	if decimal == 0 && a.open() {
		whole, fraction = a.number[:len(a.number)-4], a.number[len(a.number)-3:]
		switch {
		case decimals == 0:
			return whole + fraction, "", nil
		case decimals == 3 && a.number[len(whole)] == '.': // the stored form
			return whole, fraction, nil
		}
		return "", "", fmt.Errorf("the %c in it could mark thousands or decimals; write %s, or %s.%s", a.number[len(whole)], whole+fraction, whole, fraction[:2])
	}
	for _, mark := range [...]byte{'.', ','} {
		whole, fraction, ok := a.read(mark)
		if ok && (decimal == 0 || decimal == mark) {
			return whole, fraction, nil
		} else if ok {
			err = fmt.Errorf("its decimal sign is not the %c of its column", decimal)
		}
	}
	return "", "", cmp.Or(err, notAmount())
}

// read takes one decimal sign. Digits before it may be grouped in threes, or as in India.
func (a amount) read(decimal byte) (whole, fraction string, ok bool) {
	whole, fraction, _ = strings.Cut(a.number, string(decimal))
	if !allDigits(fraction) || allDigits(whole) {
		return whole, fraction, allDigits(fraction)
	}
	mark := []rune(strings.TrimLeft(whole, "0123456789"))[0]
	groups := strings.Split(whole, string(mark))
	for i, group := range groups {
		fits := len(group) == 3
		if i == 0 {
			fits = len(group) >= 1 && len(group) <= 3 && group[0] != '0'
		} else if i < len(groups)-1 && mark == ',' && len(groups[0]) <= 2 {
			fits = fits || len(group) == 2
		}
		if !fits || !allDigits(group) {
			return "", "", false
		}
	}
	return strings.Join(groups, ""), fraction, true
}
