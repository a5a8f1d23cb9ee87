package sheet

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"warren/feature/register/value"
)

// numberFormat is the part of a cell's number format that affects the meaning of the number.
type numberFormat struct {
	hasDate, hasTime, isPercent, isScientific bool
	// isDuration is true if the hours count on beyond 24, as with [h]:mm.
	isDuration bool
	// mask is set for a pattern of digits such as 000000 or "INV-"0000. It is the pattern's text
	// with a NUL byte in place of each digit.
	mask string
	// decimals is the number of decimal places that are shown even if they are zeros. This keeps a
	// version number such as 17.10 from becoming 17.1.
	decimals int
	// currency is the currency code or symbol that the format shows beside the number. unit holds
	// any other words that it shows, such as "years".
	currency, unit string
}

// builtInFormat returns a format code that is equivalent to the built-in format with the given ID.
// Workbooks refer to built-in formats only by their IDs (ECMA-376, part 1, 18.8.30).
func builtInFormat(id int) string {
	switch {
	case id == 2 || id == 4:
		return "0.00"
	case id == 9 || id == 10:
		return "0%"
	case id == 11 || id == 48:
		return "0.00E+00"
	case id == 46:
		return "[h]:mm"
	case id >= 18 && id <= 21, id == 32 || id == 33, id == 45 || id == 47:
		return "h:mm"
	case id >= 14 && id <= 22, id >= 27 && id <= 36, id >= 50 && id <= 58:
		return "yyyy-mm-dd"
	}
	return ""
}

// parseFormat reads a format code such as "#,##0.00 €". It looks only at the code's first section,
// which applies to positive numbers.
func parseFormat(code string) *numberFormat {
	// Separate the placeholders, such as 0 and yyyy, from the literal text, which is shown
	// unchanged.
	var placeholders, literal, mask strings.Builder
	f := new(numberFormat)
	for rest := code[:min(len(code), 255)]; rest != "" && rest[0] != ';'; {
		c := rest[0]
		text := ""
		rest = rest[1:]
		switch {
		case c == '"':
			text, rest, _ = strings.Cut(rest, `"`)
		case c == '[': // a colour, a condition, elapsed time such as [h], or a currency such as [$€-407]
			text, rest, _ = strings.Cut(rest, "]")
			f.isDuration = f.isDuration || strings.Trim(text, "hHmMsS") == ""
			if strings.HasPrefix(text, "$") {
				text, _, _ = strings.Cut(text[1:], "-")
			} else {
				text = ""
			}
		case c == '\\' && rest != "":
			text = rest[:1]
			rest = rest[1:]
		case (c == '_' || c == '*') && rest != "": // padding
			rest = strings.TrimPrefix(rest, string([]rune(rest)[0]))
		case c == '0':
			placeholders.WriteByte(c)
			mask.WriteByte(0)
			literal.WriteByte(' ')
		case c >= 0x80 || strings.IndexByte("$-/() ", c) >= 0:
			text = string([]byte{c})
		default:
			placeholders.WriteByte(c)
		}

		literal.WriteString(text)
		mask.WriteString(text)
	}

	pattern := strings.ToLower(placeholders.String())
	// The zeros in ss.00 are fractions of a second, so they do not make this a format for numbers.
	beforeFraction, _, _ := strings.Cut(pattern, "s.")
	isNumber := strings.ContainsAny(beforeFraction, "0#?") || strings.Contains(pattern, "general") || pattern == "standard"
	if !isNumber {
		f.hasTime = strings.ContainsAny(pattern, "hs:")
		f.hasDate = strings.ContainsAny(pattern, "yd") || !f.hasTime && strings.Contains(pattern, "m")
		return f
	}

	f.isPercent = strings.Contains(pattern, "%")
	f.isScientific = strings.Contains(pattern, "e+")
	if !f.isScientific {
		_, after, _ := strings.Cut(pattern, ".")
		f.decimals = min(len(after)-len(strings.TrimLeft(after, "0")), 15)
	}

	f.currency, f.unit = splitLiteral(strings.ToValidUTF8(literal.String(), ""))
	switch {
	case strings.HasSuffix(pattern, ","):
		// A trailing comma divides the shown number by 1,000, so a unit such as "k" does not apply
		// to the stored number.
		f.unit = ""
	case f.currency == "" && len(pattern) > 1 && strings.Trim(pattern, "0") == "" && strings.HasSuffix(mask.String(), "\x00"):
		// The only placeholders are zeros, and no text follows them, so this is a digit mask.
		f.mask = strings.ToValidUTF8(mask.String(), "")
		f.unit = ""
	}
	return f
}

// splitLiteral divides the literal text of a format into its currency and its unit, which consists
// of the other words.
func splitLiteral(text string) (currency, unit string) {
	var unitWords []string
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, "/", " / ")) {
		trimmed := strings.Trim(word, "-()")
		code := value.Currency(trimmed)
		switch {
		case trimmed == "":
		// A currency code after other words must be in capitals, because some codes are also
		// ordinary words.
		case currency == "" && code != "" && (unitWords == nil || trimmed == strings.ToUpper(trimmed)):
			currency = code
		case currency == "" && slices.Contains([]string{"$", "¥", "￥", "kr", "kr.", "Fr."}, trimmed):
			currency = trimmed
		default:
			unitWords = append(unitWords, word)
		}
	}

	if unit = strings.Join(unitWords, " "); !strings.ContainsFunc(unit, unicode.IsLetter) {
		return currency, ""
	}
	return currency, unit
}

// numberCell returns the cell for a number that a workbook stores in this format. A nil f stands
// for the format "General". ok is false if stored is not a finite number.
func (f *numberFormat) numberCell(stored string, epoch1904 bool) (_ Cell, ok bool) {
	n, err := strconv.ParseFloat(stored, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return Cell{}, false
	}
	if f == nil {
		f = new(numberFormat)
	}

	const secondsInDay = 24 * 60 * 60
	seconds := math.Round(n * secondsInDay) // rounding makes 45351.99999999999 the next day
	switch day := value.DateOfSerial(seconds/secondsInDay, epoch1904); {
	case f.hasDate && day != 0 && math.Mod(seconds, secondsInDay) == 0:
		return Cell{Text: day.String(), Kind: Date}, true
	case f.hasDate && day != 0:
		return Cell{Text: day.String() + " " + formatTime(math.Mod(seconds, secondsInDay)), Kind: Date}, true
	case f.hasTime && !f.hasDate && n >= 0 && n < 1e6:
		if !f.isDuration {
			seconds = math.Mod(seconds, secondsInDay)
		}
		return Cell{Text: formatTime(seconds)}, true
	case f.isPercent && math.Abs(n) < 1e12:
		return Cell{Text: formatDecimal(n*100) + "%"}, true
	case math.Abs(n) >= 1e15, f.isScientific && n >= 1e11 && len(strings.TrimRight(formatDecimal(n), "0")) <= 6:
		// Either the number has more than 15 digits, or it came from a text such as 1.23E+11 in a
		// CSV file, and a spreadsheet has filled in zeros for the lost digits.
		return Cell{Text: strconv.FormatFloat(n, 'E', -1, 64), Kind: Rounded}, true
	}

	// The cell is a plain number. Pad it with the zeros that the format shows.
	c := Cell{Text: formatDecimal(n), Kind: Number, epoch1904: epoch1904, format: f}
	whole, fraction, _ := strings.Cut(c.Text, ".")
	if len(fraction) < f.decimals {
		c.Text = whole + "." + fraction + strings.Repeat("0", f.decimals-len(fraction))
	} else if f.mask != "" && allDigits(c.Text) {
		if c.Text = normaliseText(fillMask(f.mask, c.Text)); !allDigits(c.Text) {
			c.Kind = Text
		}
	}
	return c, true
}

// formatDecimal formats n with the 15 significant digits that a spreadsheet shows, so that
// 1188.8100000000002 becomes 1188.81.
func formatDecimal(n float64) string {
	if math.Abs(n) < 1e-12 { // the rounding error of a sum that should be zero
		return "0"
	}
	if n != math.Trunc(n) {
		n, _ = strconv.ParseFloat(strconv.FormatFloat(n, 'e', 14, 64), 64)
	}
	return strconv.FormatFloat(n, 'f', -1, 64)
}

func formatTime(seconds float64) string {
	return fmt.Sprintf("%02d:%02d", int(seconds/3600), int(seconds/60)%60)
}

// fillMask replaces the NUL bytes of mask with digits, adding leading zeros if there are too few
// digits. If there are too many, the extra digits go in the first position.
func fillMask(mask, digits string) string {
	positionsLeft := strings.Count(mask, "\x00")
	digits = strings.Repeat("0", max(0, positionsLeft-len(digits))) + digits

	var b strings.Builder
	for _, c := range []byte(mask) {
		if c != 0 {
			b.WriteByte(c)
			continue
		}
		positionsLeft--
		b.WriteString(digits[:len(digits)-positionsLeft])
		digits = digits[len(digits)-positionsLeft:]
	}
	return b.String()
}
