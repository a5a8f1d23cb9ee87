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
	// Minor is the amount in the currency's smallest unit, such as cents.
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

// Sum holds one total for each currency, sorted by currency code.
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

// Money is like ParseMoney, but reads a cell of a column that uses notation n.
func (n Notation) Money(text string) (Money, error) {
	amount, ok := splitAmount(text)
	if !ok {
		return Money{}, errNotAmount()
	}

	currency := cmp.Or(amount.currency, n.Currency)
	switch {
	case amount.symbol != "" && currency == "":
		return Money{}, fmt.Errorf("several currencies have the sign %s; write a code, such as %s", amount.symbol, currenciesWithSymbol(amount.symbol)[:3])
	case amount.symbol != "" && !OneOf(currency, currenciesWithSymbol(amount.symbol)):
		return Money{}, fmt.Errorf("%s is not the sign of %s; write a code, such as %s", amount.symbol, currency, currenciesWithSymbol(amount.symbol)[:3])
	case currency == "":
		return Money{}, errors.New("it names no currency; write one, as in EUR 1299.00")
	}

	decimals := Decimals(currency)
	whole, fraction, err := amount.splitNumber(n.Decimal, decimals)
	if err != nil {
		return Money{}, err
	}

	// Surplus decimals are rounded only if the column's decimal sign is known. Otherwise they are
	// refused.
	if n.Decimal == 0 && len(strings.TrimRight(fraction, "0")) > decimals {
		return Money{}, fmt.Errorf("%s has %d decimals", currency, decimals)
	}

	// Round half up to whole minor units. The padding ensures that the fraction has enough digits.
	fraction += "0000"
	minor, err := strconv.ParseInt("0"+whole+fraction[:decimals], 10, 64)
	if fraction[decimals] >= '5' && minor < maxMinor {
		minor++
	}
	if err != nil || minor >= maxMinor {
		return Money{}, errors.New("the amount is too large")
	}
	if amount.negative {
		minor = -minor
	}
	return Money{minor, currency}, nil
}

// maxMinor keeps amounts within the 15 digits that a spreadsheet holds.
const maxMinor = 1e15

func errNotAmount() error { return errors.New("it is not an amount such as EUR 1299.00") }

// Number reads a whole number that is not negative, such as 25 or 1 200, from a cell of a column
// that uses notation n. It also accepts 25.00 for 25.
func (n Notation) Number(text string) (int, error) {
	if amount, ok := splitAmount(text); ok && !amount.negative && !amount.isDash && amount.currency == "" && amount.symbol == "" {
		whole, fraction, err := amount.splitNumber(n.Decimal, 2)
		if err != nil && amount.isAmbiguous() && n.Decimal == 0 {
			return 0, err
		}
		if number := parseDigits(whole); err == nil && number >= 0 && strings.Trim(fraction, "0") == "" {
			return number, nil
		}
	}
	return 0, errors.New("it is not a whole number")
}

// DetectDecimal works out the decimal sign, '.' or ',', from the amounts or numbers of a column.
// cells yields the line number and the text of each cell.
func DetectDecimal(cells iter.Seq2[int, string]) (byte, Finding) {
	return inferAnswer(cells, func(text string) (byte, bool) {
		amount, ok := splitAmount(text)
		if !ok {
			return 0, false
		}
		// A number such as 1.250 proves nothing. It needs the answer unless its currency settles
		// the reading.
		if amount.isAmbiguous() {
			_, _, err := amount.splitNumber(0, Decimals(amount.currency))
			return 0, err != nil
		}

		_, _, fitsPoint := amount.splitAt('.')
		_, _, fitsComma := amount.splitAt(',')
		switch {
		case fitsPoint == fitsComma:
			return 0, false
		case fitsPoint:
			return '.', false
		}
		return ',', false
	})
}

// rawAmount is an amount as it is written in a cell. The separators in its number have not been
// interpreted yet.
type rawAmount struct {
	number   string
	currency string
	// symbol is a currency symbol that several currencies share, such as $.
	symbol   string
	negative bool
	// isDash is true if the cell has a dash in place of the number, which is how the accounting
	// format shows zero.
	isDash bool
}

// splitAmount divides a text into its number, its currency, and the minus sign or parentheses that
// make it negative. ok is false if the text contains anything else.
func splitAmount(text string) (a rawAmount, ok bool) {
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

	// A leading decimal sign belongs to the number, as in ".50". The dot in "Fr.50" does not.
	if n := len(before); first > 0 && isDecimalSign(before[n-1]) && !strings.HasSuffix(strings.ToLower(before), "r.") {
		a.number = "0" + before[n-1:] + a.number
		before = before[:n-1]
	}
	// Dashes after the decimal sign stand for zero cents, as in "1.299,-".
	if len(after) > 1 && isDecimalSign(after[0]) {
		if rest := strings.TrimLeft(after[1:], "-–—"); len(rest) < len(after)-1 {
			a.number += after[:1] + "0"
			after = rest
		}
	}

	// Read the text on both sides of the number. Enclosing parentheses count as a minus sign.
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
		} else if currenciesWithSymbol(word) != "" && a.symbol == "" {
			a.symbol = word
		} else {
			return rawAmount{}, false
		}
	}

	// A text without digits is an amount only if it is a dash with a currency, which means zero.
	if first < 0 {
		a.number = "0"
		a.isDash = true
		return a, minusSigns == 1 && (a.currency != "" || a.symbol != "")
	}
	a.negative = minusSigns == 1
	return a, minusSigns <= 1 && !strings.ContainsFunc(a.number, func(r rune) bool { return !isDigit(r) && !isDigitSeparator(r) })
}

func isDecimalSign(c byte) bool { return c == '.' || c == ',' }

func isDigitSeparator(r rune) bool { return strings.ContainsRune(".,'’ \u00a0\u202f\u2009", r) }

// isAmbiguous reports whether the separator in the number could mark thousands or decimals, as in
// 1.250.
func (a rawAmount) isAmbiguous() bool {
	n := len(a.number)
	hasSignBeforeThreeDigits := n >= 5 && n <= 7 && isDecimalSign(a.number[n-4])
	return hasSignBeforeThreeDigits && a.number[0] != '0' && allDigits(a.number[:n-4]) && allDigits(a.number[n-3:])
}

// splitNumber returns the digits before and after the decimal sign. decimalSign is 0 if the sign is
// unknown. decimalPlaces is the number of decimal places that the currency has.
func (a rawAmount) splitNumber(decimalSign byte, decimalPlaces int) (whole, fraction string, err error) {
	if decimalSign == 0 && a.isAmbiguous() {
		whole = a.number[:len(a.number)-4]
		fraction = a.number[len(a.number)-3:]
		switch {
		case decimalPlaces == 0:
			return whole + fraction, "", nil
		case decimalPlaces == 3 && a.number[len(whole)] == '.': // the stored form
			return whole, fraction, nil
		}
		return "", "", fmt.Errorf("the %c in it could mark thousands or decimals; write %s, or %s.%s", a.number[len(whole)], whole+fraction, whole, fraction[:2])
	}

	for _, mark := range [...]byte{'.', ','} {
		whole, fraction, ok := a.splitAt(mark)
		if ok && (decimalSign == 0 || decimalSign == mark) {
			return whole, fraction, nil
		} else if ok {
			err = fmt.Errorf("its decimal sign is not the %c of its column", decimalSign)
		}
	}
	return "", "", cmp.Or(err, errNotAmount())
}

// splitAt returns the digits before and after the given decimal sign, and whether the number can be
// read that way. The digits before the sign may be grouped in threes, or as in India (12,34,567).
func (a rawAmount) splitAt(decimalSign byte) (whole, fraction string, ok bool) {
	whole, fraction, _ = strings.Cut(a.number, string(decimalSign))
	if !allDigits(fraction) || allDigits(whole) {
		return whole, fraction, allDigits(fraction)
	}

	// The whole part has group separators. Check the size of each group.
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
