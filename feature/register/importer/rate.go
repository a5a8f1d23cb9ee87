package importer

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"warren/feature/register/sheet"
	"warren/feature/register/value"
)

// rate describes what an amount pays for, according to words such as "per user and month" in a
// heading or a cell.
type rate struct {
	// months is the period that the amount pays for, or 0 if the words name no period.
	months int
	// once is true for a one-time payment.
	once bool
	// perSeat is true if the amount is the price of one seat. isTotal is true if it is a sum.
	perSeat, isTotal bool
	// hasCostWord is true if the words include one such as "cost" or "fee".
	hasCostWord bool
	// hasUnknownWord is true if a word is not understood. isUnusable is true if the amount
	// certainly cannot be read as a bill, for example because it is per day, per gigabyte, or in
	// thousands.
	hasUnknownWord, isUnusable bool
}

func errUnclearRate() error {
	return errors.New("it is not clear what the amount is for; write it alone, or as that of a month, a quarter or a year")
}

// These are the English and German words that parseRate understands.
const (
	costWords = "cost costs price prices fee fees amount charge charges spend rent " +
		"kosten preis preise gebuehr gebuehren betrag beitrag miete entgelt"
	// weakCostWords mean a cost only together with a period, as in "annual value".
	weakCostWords          = "value rate total payment subscription wert summe gesamt"
	perWords               = "per pro je a"
	seatWords              = "user users seat seats person head employee mailbox benutzer nutzer anwender mitarbeiter platz arbeitsplatz postfach"
	itemWords              = "licence device item lizenz geraet"
	scaleWords             = "k t m tsd teur keur kusd thousand thousands tausend 000 000s 1000 mio million millions cent cents"
	unsupportedPeriodWords = "hour hourly daily weekly stunde taeglich woechentlich bi biennial"
	taxWords               = "vat tax taxes gst mwst ust"
	fillerWords            = "in of the and und net gross netto brutto excl incl ex inc exkl inkl zzgl ohne excluding including plus " +
		"approx ca est estimated current recurring running laufende purchase kauf anschaffung anschaffungs einkauf einkaufs " +
		"contract vertrags licence licences licensing lizenz abo service named invoice rechnungs"
)

// parseRate returns the rate that text describes. text is a heading, or the words after an amount.
func parseRate(text string) (r rate) {
	_, text = value.CurrencyIn(text)
	words := splitRateWords(text)

	// billedMonths is the period in a phrase such as "billed yearly". It applies only if the text
	// names no other period.
	var billedMonths int
	var hasWeakCostWord bool
	for i, word := range words {
		previous := wordAt(words, i-1)
		next := wordAt(words, i+1)
		followsPer := value.OneOf(previous, perWords)
		months := monthsInPeriod(word, previous)

		switch {
		case months != 0 && value.OneOf(previous, "billed paid"):
			billedMonths = months
		case months != 0:
			r.isUnusable = r.isUnusable || r.months != 0 && r.months != months
			r.months = months
		case value.OneOf(word, "once onetime oneoff einmalig einmalige einmaliger einmal"):
			r.once = true
		case value.OneOf(word, "unit each apiece seat stueck stk einzel"), followsPer && value.OneOf(word, seatWords+" "+itemWords), value.OneOf(word, seatWords) && value.OneOf(next, perWords):
			r.perSeat = true
		case value.OneOf(word, costWords):
			r.hasCostWord = true
		case value.OneOf(word, weakCostWords):
			hasWeakCostWord = true
			r.isTotal = r.isTotal || value.OneOf(word, "total gesamt summe")
		case value.OneOf(word, perWords), value.OneOf(word, fillerWords), value.OneOf(word, taxWords), value.OneOf(word, "billed paid half semi"):
			// These words do not affect the rate.
		case isDigits(word) && (value.OneOf(next, taxWords) || monthsInPeriod(next, word) != 0 || isYear(word)):
			// The number is a tax rate, the length of a period or a calendar year.
		default:
			r.hasUnknownWord = true
			r.isUnusable = r.isUnusable || followsPer || value.OneOf(word, scaleWords) || value.OneOf(word, unsupportedPeriodWords) || isTimeUnit(word)
		}
	}

	if r.months == 0 {
		r.months = billedMonths
	}
	r.hasCostWord = r.hasCostWord || hasWeakCostWord && r.months != 0
	r.isUnusable = r.isUnusable || r.once && r.months != 0
	return r
}

// splitRateWords is like splitWords, but also expands abbreviations such as "p.a." and splits
// German compound words.
func splitRateWords(text string) (expanded []string) {
	words := splitWords(strings.ReplaceAll(text, "/", " per "))
	for i := 0; i < len(words); i++ {
		word := words[i]
		if joined := word + wordAt(words, i+1); value.OneOf(joined, "pa pm onetime oneoff") {
			word = joined
			i++
		}

		switch word {
		case "pa":
			expanded = append(expanded, "yearly")
		case "pm", "pcm":
			expanded = append(expanded, "monthly")
		default:
			expanded = append(expanded, splitCompound(word)...)
		}
	}
	return expanded
}

// splitCompound splits a German compound word for a cost into its parts. For example,
// "jahreslizenzkosten" becomes "jahres", "lizenz" and "kosten". Any other word stays whole.
func splitCompound(word string) []string {
	const prefixes = "halbjahres jahres monats quartals einmal stueck einzel gesamt lizenz netto brutto vertrags abo kauf anschaffungs einkaufs rechnungs"
	for prefix := range strings.FieldsSeq(prefixes) {
		if rest, found := strings.CutPrefix(word, prefix); found && rest != "" {
			parts := splitCompound(rest)
			if value.OneOf(parts[len(parts)-1], costWords+" wert rate summe") {
				return append([]string{prefix}, parts...)
			}
		}
	}
	return []string{word}
}

// monthsInPeriod returns the number of months in the period that word names, or 0 if it names none.
// previous is the word before it, such as the "3" in "3 years", or "".
func monthsInPeriod(word, previous string) int {
	var months int
	switch {
	case value.OneOf(word, "month months monthly mo mth mthly monat monate monats monatl monatlich monatliche monatlicher mtl"), word == "m" && previous == "per":
		months = 1
	case value.OneOf(word, "quarter quarterly qtr quartal quartals vierteljaehrlich vierteljaehrliche"):
		months = 3
	case value.OneOf(word, "halbjahr halbjahres halbjaehrlich halbjaehrliche semiannual semiannually"):
		months = 6
	case value.OneOf(word, "year years yearly yr annual annually annum jahr jahre jahres jaehrl jaehrlich jaehrliche jaehrlicher"), value.OneOf(word, "y a") && previous == "per":
		months = 12
	}

	if months == 12 && value.OneOf(previous, "half semi") {
		return 6
	}
	if n, err := strconv.Atoi(previous); err == nil && n > 0 && n <= 120 {
		return n * months
	}
	return months
}

func isYear(word string) bool { return len(word) == 4 && strings.HasPrefix(word, "20") }

func wordAt(words []string, i int) string {
	if i < 0 || i >= len(words) {
		return ""
	}
	return words[i]
}

// cutRateSuffix divides a cell such as "€12 per user" into its amount and the words after the
// amount. For a number cell, the suffix is the unit in its number format.
func cutRateSuffix(cell sheet.Cell) (amount sheet.Cell, suffix string) {
	firstDigit := strings.IndexFunc(cell.Text, unicode.IsDigit)
	if cell.Kind != sheet.Text || firstDigit < 0 {
		return cell, cell.Unit()
	}

	// The suffix begins at the first slash, bracket or word that follows a digit and is not a
	// currency.
	inWord := false
	for i, r := range cell.Text[firstDigit:] {
		startsWord := r == '/' || r == '(' || unicode.IsLetter(r) && !inWord
		inWord = unicode.IsLetter(r)
		if !startsWord {
			continue
		}

		suffix = cell.Text[firstDigit+i:]
		word := suffix[:strings.IndexAny(suffix+" ", " /(),")]
		if word == "" || value.Currency(word) == "" && !slices.Contains([]string{"kr", "kr.", "fr", "fr."}, strings.ToLower(word)) {
			cell.Text = strings.TrimRight(cell.Text[:firstDigit+i], " ,\u00a0")
			// A currency within the suffix still belongs to the amount.
			if code, _ := value.CurrencyIn(suffix); code != "" {
				cell.Text += " " + code
			}
			return cell, suffix
		}
	}
	return cell, ""
}
