package value

import (
	"errors"
	"iter"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Date is a calendar day. It is a count of days, so that dates can be compared and subtracted. The
// zero Date means that there is no date.
type Date int32

// unixEpoch is the Date of 1970-01-01. Dates are counted so that 0001-01-01 is Date 1.
const unixEpoch, secondsInDay = 719163, 24 * 60 * 60

// DateOf returns the day of t in t's own time zone.
func DateOf(t time.Time) Date {
	year, month, day := t.Date()
	return Date(time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix()/secondsInDay + unixEpoch)
}

// Time returns the start of the day in UTC.
func (d Date) Time() time.Time { return time.Unix(int64(d-unixEpoch)*secondsInDay, 0).UTC() }

// String returns the stored form, such as 2026-04-03, or "" for the zero Date.
func (d Date) String() string {
	if d == 0 {
		return ""
	}
	return d.Time().Format(time.DateOnly)
}

// Spreadsheets store a date as a serial number of days.
const (
	// serialZero is 1899-12-30, from which the serial numbers count.
	serialZero = unixEpoch - 25569
	// firstSerial is 1900-03-01. Spreadsheets disagree about earlier days, because Excel has a 29
	// February 1900.
	firstSerial = 61
	// lastSerial is 9999-12-31.
	lastSerial = 2958465
	// daysTo1904 is added to the serial numbers of a workbook that counts its days from 1904.
	daysTo1904 = 1462
)

// Serial returns the day's serial number in a spreadsheet. ok is false for days before 1900-03-01,
// because spreadsheets disagree about their numbers.
func (d Date) Serial() (n int, ok bool) { return int(d - serialZero), d-serialZero >= firstSerial }

// DateOfSerial returns the day that a spreadsheet's serial number stands for, or zero if the number
// is out of range. epoch1904 is true if the workbook counts its days from 1904.
func DateOfSerial(n float64, epoch1904 bool) Date {
	if epoch1904 && n >= 1 {
		n += daysTo1904
	}
	if n >= firstSerial && n < lastSerial+1 {
		return serialZero + Date(n)
	}
	return 0
}

// ParseDate reads a date such as 2026-04-03, 3.4.2026 or 3 April 2026, and drops a time of day.
func ParseDate(text string) (Date, error) { return parseDate(text, "") }

// Date is like ParseDate, but reads a cell of a file that uses notation n. It also accepts a
// five-digit serial number, which is how a date appears once it has lost its format.
func (n Notation) Date(text string) (Date, error) {
	whole, fraction, _ := strings.Cut(strings.Replace(text, ",", ".", 1), ".")
	if serial := parseDigits(whole); len(whole) == 5 && serial >= 20_000 && serial < 80_000 && allDigits(fraction) {
		return DateOfSerial(float64(serial), n.Epoch1904), nil
	}
	return parseDate(text, n.Order)
}

// DetectOrder works out from the dates of a whole file whether the day or the month comes first.
// cells yields the line number and the text of each date.
func DetectOrder(cells iter.Seq2[int, string]) (Order, Finding) {
	return inferAnswer(cells, func(text string) (Order, bool) {
		dmy, _ := parseDate(text, DMY)
		mdy, _ := parseDate(text, MDY)
		switch {
		// The text reads the same in both orders, or is no date, so it proves nothing.
		case dmy == mdy:
			return "", false
		case mdy == 0:
			return DMY, false
		case dmy == 0:
			return MDY, false
		}
		return "", true
	})
}

// parseDate reads a date in any supported form. order applies only to dates such as 03/04/2026 and
// 03-04-2026. If order is empty, such a date is an error unless it has just one possible meaning.
func parseDate(text string, order Order) (Date, error) {
	if len(text) == len(time.DateOnly) && text[4] == '-' && text[7] == '-' { // the stored form
		return makeDate(parseDigits(text[:4]), parseDigits(text[5:7]), parseDigits(text[8:]))
	}

	text = withoutTime(strings.ToLower(strings.TrimSpace(text)))
	// The compact form YYYYMMDD is accepted for years before 2200.
	if len(text) == len("20260403") && allDigits(text) && text < "22" {
		return makeDate(parseDigits(text[:4]), parseDigits(text[4:6]), parseDigits(text[6:]))
	}

	// Read a date with the name of a month, such as 3 April 2026.
	numbers, month, ok := splitDate(text)
	switch {
	case !ok:
		return 0, errNotDate()
	case month != 0 && len(numbers) == 2 && len(numbers[0]) == 4:
		return makeDate(parseDigits(numbers[0]), month, parseDigits(numbers[1]))
	case month != 0 && len(numbers) == 2:
		return makeDate(parseYear(numbers[1]), month, parseDigits(numbers[0]))
	case month != 0 || len(numbers) != 3:
		return 0, errNotDate()
	}

	// The date consists of three numbers. Their order is clear if the first is a four-digit year,
	// or if dots separate them, which means that the day comes first.
	first := parseDigits(numbers[0])
	second := parseDigits(numbers[1])
	hasSlashes := strings.Count(text, "/") == 2
	// With hyphens the year needs four digits, since 26-04-03 may begin with its year.
	hasHyphens := strings.Count(text, "-") == 2 && len(numbers[2]) == 4

	switch {
	case len(numbers[0]) == 4:
		return makeDate(first, second, parseDigits(numbers[2]))
	case strings.Count(text, ".") >= 2:
		return makeDate(parseYear(numbers[2]), second, first)
	case !hasSlashes && !hasHyphens:
		return 0, errNotDate()
	}

	// The day or the month may come first, so try both orders.
	dmy, err := makeDate(parseYear(numbers[2]), second, first)
	mdy, _ := makeDate(parseYear(numbers[2]), first, second)
	switch {
	case order == MDY && mdy == 0 && dmy != 0:
		return 0, errors.New("it has the day first, where the month is expected")
	case order == DMY && dmy == 0 && mdy != 0:
		return 0, errors.New("it has the month first, where the day is expected")
	case order == DMY || mdy == 0:
		return dmy, err
	case order == MDY || dmy == 0 || dmy == mdy:
		return mdy, nil
	}
	return 0, errors.New("it could be " + dmy.String() + " or " + mdy.String() + "; write one of these")
}

func errNotDate() error { return errors.New("it is not a date such as 2026-04-03") }

// makeDate returns the Date of a day. It returns an error if the day is before 1900 or does not
// exist.
func makeDate(year, month, day int) (Date, error) {
	if year < 1900 || month < 0 || day < 0 {
		return 0, errNotDate()
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if t.Day() != day || int(t.Month()) != month {
		return 0, errors.New("the calendar has no such day")
	}
	return Date(t.Unix()/secondsInDay + unixEpoch), nil
}

// parseYear reads a year. A two-digit year falls between 1969 and 2068, as in POSIX strptime.
func parseYear(text string) int {
	switch n := parseDigits(text); {
	case len(text) != 2:
		return n
	case n <= 68:
		return 2000 + n
	default:
		return 1900 + n
	}
}

// withoutTime removes a time of day and its zone from the end of text, which must be in lower case.
func withoutTime(text string) string {
	before, after, found := strings.Cut(text, ":")
	date := strings.TrimRight(before, "0123456789")
	if hourDigits := len(before) - len(date); !found || hourDigits < 1 || hourDigits > 2 {
		return text
	}

	// Keep the text whole if another date follows the time, as in "9:00 to 4 May".
	for word := range strings.FieldsSeq(after) {
		if numbers, month, ok := splitDate(word); ok && (month != 0 || len(numbers) == 3) {
			return text
		}
	}

	if n := len(date); n > 1 && date[n-1] == 't' && allDigits(date[n-2:n-1]) { // the T of ISO 8601
		return date[:n-1]
	}
	return strings.TrimSuffix(strings.TrimSuffix(strings.TrimRightFunc(date, isDateSeparator), " at"), " um")
}

func isDateSeparator(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("./-,", r) }

// splitDate splits a date into its numbers and the month that it names. month is 0 if the text
// names no month. ok is false if the text has a word that is not a month, a weekday or an ordinal
// suffix such as "th".
func splitDate(text string) (numbers []string, month int, ok bool) {
	for rest := text; ; {
		if rest = strings.TrimLeftFunc(rest, isDateSeparator); rest == "" {
			return numbers, month, !strings.HasPrefix(text, "-")
		}

		after := strings.TrimLeft(rest, "0123456789")
		if number := rest[:len(rest)-len(after)]; number != "" {
			// A date has at most three numbers, each of one, two or four digits.
			if len(number) > 4 || len(number) == 3 || len(numbers) == 3 {
				return nil, 0, false
			}
			numbers = append(numbers, number)
			rest = after
			continue
		}

		after = strings.TrimLeftFunc(rest, unicode.IsLetter)
		switch word := rest[:len(rest)-len(after)]; {
		case month == 0 && parseMonth(word) != 0:
			month = parseMonth(word)
		// Skip an ordinal suffix or "of".
		case len(numbers) > 0 && OneOf(word, "st nd rd th of"):
		// Skip a leading weekday.
		case len(numbers) == 0 && len(word) >= 2 && strings.Contains(weekdays, " "+word):
		default:
			return nil, 0, false
		}
		rest = after
	}
}

// weekdays has a space before each name, so that a search for " "+word matches the start of a name.
const weekdays = " monday tuesday wednesday thursday friday saturday sunday montag dienstag mittwoch donnerstag freitag samstag sonntag"

// parseMonth returns the number of a month from its English or German name, or from the first three
// or more letters of that name. It returns 0 for any other word.
func parseMonth(word string) int {
	for i, names := range [...]string{
		" january januar jänner", " february februar", " march märz maerz mrz", " april", " may mai", " june juni",
		" july juli", " august", " september", " october oktober", " november", " december dezember",
	} {
		if len(word) >= 3 && strings.Contains(names, " "+word) {
			return i + 1
		}
	}
	return 0
}

// OneOf reports whether word occurs in words, a list that is separated by white space.
func OneOf(word, words string) bool {
	for w := range strings.FieldsSeq(words) {
		if w == word {
			return true
		}
	}
	return false
}

func allDigits(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

// parseDigits returns the value of one to nine digits, or -1 for any other text.
func parseDigits(text string) int {
	if n, err := strconv.Atoi(text); err == nil && len(text) <= 9 && allDigits(text) {
		return n
	}
	return -1
}
