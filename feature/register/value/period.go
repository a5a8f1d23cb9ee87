package value

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Period is a length of time in calendar months or in days. At most one of the fields is set.
type Period struct{ Months, Days int }

// termEndPhrase matches a closing phrase such as "before the end of the term", which adds nothing
// to a notice period.
var termEndPhrase = regexp.MustCompile(` (` +
	`(before|prior to|to) (the )?(end of (the )?(current )?(term|contract)|(term|contract) end|expiry|expiration|renewal)( date)?|` +
	`(zum|vor)( dem)? (laufzeitende|vertragsende|vertragsablauf|(ablauf|ende)( der (vertrags)?laufzeit| des vertrage?s)?)` +
	`)\.?$`)

// ParsePeriod reads a number of days, weeks, months, quarters or years, in English or German. A
// phrase such as "before the end of the term" may follow. Other additions are refused, because a
// text such as "3 months to the end of a quarter" means a different deadline.
func ParsePeriod(text string) (Period, error) {
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	if strings.Count(text, " ") >= 2 {
		text = termEndPhrase.ReplaceAllString(text, "")
	}
	for _, suffix := range [...]string{" notice", "'", "’"} {
		text = strings.TrimSuffix(text, suffix)
	}

	// Split the text into the number, which may be spelled out, and the unit.
	unit := strings.TrimLeft(text, "0123456789")
	n := parseDigits(text[:len(text)-len(unit)])
	if n < 0 {
		word, rest, _ := strings.Cut(text, " ")
		n = parseNumberWord(word)
		unit = rest
	}

	var perUnit Period
	switch unit = strings.Trim(unit, " -."); {
	case OneOf(unit, "d day days day(s) t tag tage tagen tag(e)"):
		perUnit.Days = 1
	case OneOf(unit, "w wk wks week weeks week(s) wo woche wochen woche(n)"):
		perUnit.Days = 7
	case OneOf(unit, "m mo mos mon mth mths month months month(s) monat monate monaten monat(e)"):
		perUnit.Months = 1
	case OneOf(unit, "quarter quarters quartal quartale"):
		perUnit.Months = 3
	case OneOf(unit, "y yr yrs year years year(s) j jahr jahre jahren jahr(e)"):
		perUnit.Months = 12
	case unit == "" && n == 0:
		return Period{}, nil
	case unit == "" && n > 0 && allDigits(text):
		return Period{}, fmt.Errorf("it has no unit; write %d days or %d months", n, n)
	}

	isOutOfRange := n < 0 || n > 9999 || n*(perUnit.Months+perUnit.Days) > 9999
	if perUnit == (Period{}) || isOutOfRange {
		return Period{}, errors.New("it is not a period such as 3 months or 60 days")
	}

	return Period{n * perUnit.Months, n * perUnit.Days}, nil
}

// parseNumberWord returns the value of an English or German word for one to twelve, or -1.
func parseNumberWord(word string) int {
	for i, words := range [...]string{
		"a one ein eine einen", "two zwei", "three drei", "four vier", "five fünf", "six sechs",
		"seven sieben", "eight acht", "nine neun", "ten zehn", "eleven elf", "twelve zwölf",
	} {
		if OneOf(word, words) {
			return i + 1
		}
	}
	return -1
}

// String returns the stored form, such as "3 months" or "60 days".
func (p Period) String() string {
	n := p.Days
	unit := "day"
	if p.Months != 0 {
		n = p.Months
		unit = "month"
	}
	if n != 1 {
		unit += "s"
	}
	return fmt.Sprintf("%d %s", n, unit)
}
