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

// format is what a number format says about the meaning of a number.
type format struct {
	date, clock, percent, scientific bool
	// elapsed says that the clock counts on beyond 24 hours, as with [h]:mm.
	elapsed bool
	// mask is a pattern of digits such as 000000 or "INV-"0000, with a zero byte for each digit.
	mask string
	// decimals is the number of decimal places that are shown even as zeros, as in the version
	// 17.10.
	decimals int
	// currency is a code or a sign, and unit the other words beside the number.
	currency, unit string
}

// builtInFormat returns a format code with the same meaning as a built-in format, which workbooks
// name only by its ID (ECMA-376, part 1, 18.8.30).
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

// parseFormat reads a format code. It looks only at the first section, which is for positive
// numbers.
func parseFormat(code string) *format {
	// symbols collects the placeholders, such as 0 and yyyy, and literal the text that is shown as it is.
	var symbols, literal, mask strings.Builder
	f := new(format)
	for rest := code[:min(len(code), 255)]; rest != "" && rest[0] != ';'; {
		c := rest[0]
		text := ""
		rest = rest[1:]
		switch {
		case c == '"':
			text, rest, _ = strings.Cut(rest, `"`)
		case c == '[': // a colour, a condition, hours that have passed, or [$€-407]
			text, rest, _ = strings.Cut(rest, "]")
			f.elapsed = f.elapsed || strings.Trim(text, "hHmMsS") == ""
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
			symbols.WriteByte(c)
			mask.WriteByte(0)
			literal.WriteByte(' ')
		case c >= 0x80 || strings.IndexByte("$-/() ", c) >= 0:
			text = string([]byte{c})
		default:
			symbols.WriteByte(c)
		}
		literal.WriteString(text)
		mask.WriteString(text)
	}
	pattern := strings.ToLower(symbols.String())
	// The zeros in ss.00 are fractions of a second, and do not make the format a number's.
	beforeFraction, _, _ := strings.Cut(pattern, "s.")
	isNumber := strings.ContainsAny(beforeFraction, "0#?") || strings.Contains(pattern, "general") || pattern == "standard"
	if !isNumber {
		f.clock = strings.ContainsAny(pattern, "hs:")
		f.date = strings.ContainsAny(pattern, "yd") || !f.clock && strings.Contains(pattern, "m")
		return f
	}
	f.percent = strings.Contains(pattern, "%")
	f.scientific = strings.Contains(pattern, "e+")
	if !f.scientific {
		_, after, _ := strings.Cut(pattern, ".")
		f.decimals = min(len(after)-len(strings.TrimLeft(after, "0")), 15)
	}
	f.currency, f.unit = splitLiteral(strings.ToValidUTF8(literal.String(), ""))
	switch {
	case strings.HasSuffix(pattern, ","): // the format divides by 1,000, so a unit such as "k" does not apply to the stored number
		f.unit = ""
	case f.currency == "" && len(pattern) > 1 && strings.Trim(pattern, "0") == "" && strings.HasSuffix(mask.String(), "\x00"):
		f.mask = strings.ToValidUTF8(mask.String(), "")
		f.unit = ""
	}
	return f
}

// splitLiteral divides the text of a format into its currency and the other words.
func splitLiteral(text string) (currency, unit string) {
	var others []string
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, "/", " / ")) {
		bare := strings.Trim(word, "-()")
		code := value.Currency(bare)
		switch {
		case bare == "":
		case currency == "" && code != "" && (others == nil || bare == strings.ToUpper(bare)):
			currency = code
		case currency == "" && slices.Contains([]string{"$", "¥", "￥", "kr", "kr.", "Fr."}, bare):
			currency = bare
		default:
			others = append(others, word)
		}
	}
	if unit = strings.Join(others, " "); !strings.ContainsFunc(unit, unicode.IsLetter) {
		return currency, ""
	}
	return currency, unit
}

// numberCell returns the cell for a number that a workbook stores in this format. A nil format is
// the general one. ok is false if stored is not a finite number.
func (f *format) numberCell(stored string, epoch1904 bool) (_ Cell, ok bool) {
	n, err := strconv.ParseFloat(stored, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return Cell{}, false
	}
	if f == nil {
		f = new(format)
	}
	const secondsInDay = 24 * 60 * 60
	seconds := math.Round(n * secondsInDay) // 45351.99999999999 is the next day
	switch day := value.DateOfSerial(seconds/secondsInDay, epoch1904); {
	case f.date && day != 0 && math.Mod(seconds, secondsInDay) == 0:
		return Cell{Text: day.String(), Kind: Date}, true
	case f.date && day != 0:
		return Cell{Text: day.String() + " " + formatClock(math.Mod(seconds, secondsInDay)), Kind: Date}, true
	case f.clock && !f.date && n >= 0 && n < 1e6:
		if !f.elapsed {
			seconds = math.Mod(seconds, secondsInDay)
		}
		return Cell{Text: formatClock(seconds)}, true
	case f.percent && math.Abs(n) < 1e12:
		return Cell{Text: formatDecimal(n*100) + "%"}, true
	case math.Abs(n) >= 1e15, f.scientific && n >= 1e11 && len(strings.TrimRight(formatDecimal(n), "0")) <= 6:
		// The second case is 1.23E+11 from a CSV file, which a spreadsheet has filled up with
		// zeros.
		return Cell{Text: strconv.FormatFloat(n, 'E', -1, 64), Kind: Rounded}, true
	}
	c := Cell{Text: formatDecimal(n), Kind: Number, epoch1904: epoch1904, format: f}
	whole, fraction, _ := strings.Cut(c.Text, ".")
	if len(fraction) < f.decimals {
		c.Text = whole + "." + fraction + strings.Repeat("0", f.decimals-len(fraction))
	} else if f.mask != "" && allDigits(c.Text) {
		if c.Text = tidy(fillMask(f.mask, c.Text)); !allDigits(c.Text) {
			c.Kind = Text
		}
	}
	return c, true
}

// formatDecimal writes n with the 15 digits that a spreadsheet shows, so that 1188.8100000000002
// becomes 1188.81.
func formatDecimal(n float64) string {
	if math.Abs(n) < 1e-12 { // the rounding error of a sum that should be zero
		return "0"
	}
	if n != math.Trunc(n) {
		n, _ = strconv.ParseFloat(strconv.FormatFloat(n, 'e', 14, 64), 64)
	}
	return strconv.FormatFloat(n, 'f', -1, 64)
}

func formatClock(seconds float64) string {
	return fmt.Sprintf("%02d:%02d", int(seconds/3600), int(seconds/60)%60)
}

// fillMask writes digits into a mask. If there are too many, the mask's first place takes the
// surplus.
func fillMask(mask, digits string) string {
	places := strings.Count(mask, "\x00")
	digits = strings.Repeat("0", max(0, places-len(digits))) + digits
	var b strings.Builder
	for _, c := range []byte(mask) {
		if c != 0 {
			b.WriteByte(c)
			continue
		}
		places--
		b.WriteString(digits[:len(digits)-places])
		digits = digits[len(digits)-places:]
	}
	return b.String()
}
