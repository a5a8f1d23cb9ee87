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

// rate is what a heading or a cell says that an amount pays for, as in "per user and month".
type rate struct {
	// months is the time that the amount pays for, or 0 if that is not said.
	months int
	once   bool
	// perSeat says that the amount is the price of one seat, and total that it is a sum.
	perSeat, total bool
	// namesCost says that a word such as "cost" or "fee" is among the words.
	namesCost bool
	// unknown says that a word is not understood. unusable says that the amount is certainly no
	// bill as it stands, for example because it is for a day, for a gigabyte, or in thousands.
	unknown, unusable bool
}

func errUnclearRate() error {
	return errors.New("it is not clear what the amount is for; write it alone, or as that of a month, a quarter or a year")
}

// The words of a rate.
const (
	costWords = "cost costs price prices fee fees amount charge charges spend rent " +
		"kosten preis preise gebuehr gebuehren betrag beitrag miete entgelt"
	// weakCostWords name a cost only together with a period, as in "annual value".
	weakCostWords  = "value rate total payment subscription wert summe gesamt"
	perWords       = "per pro je a"
	seatWords      = "user users seat seats person head employee mailbox benutzer nutzer anwender mitarbeiter platz arbeitsplatz postfach"
	itemWords      = "licence device item lizenz geraet"
	scaleWords     = "k t m tsd teur keur kusd thousand thousands tausend 000 000s 1000 mio million millions cent cents"
	oddPeriodWords = "hour hourly daily weekly stunde taeglich woechentlich bi biennial"
	taxWords       = "vat tax taxes gst mwst ust"
	fillerWords    = "in of the and und net gross netto brutto excl incl ex inc exkl inkl zzgl ohne excluding including plus " +
		"approx ca est estimated current recurring running laufende purchase kauf anschaffung anschaffungs einkauf einkaufs " +
		"contract vertrags licence licences licensing lizenz abo service named invoice rechnungs"
)

// rateOf returns the rate that a heading, or the words after an amount, describe.
func rateOf(text string) (r rate) {
	_, text = value.CurrencyIn(text)
	words := rateWords(text)
	var billedMonths int
	var hasWeakCostWord bool
	for i, word := range words {
		before := wordAt(words, i-1)
		after := wordAt(words, i+1)
		afterPer := value.OneOf(before, perWords)
		months := monthsOf(word, before)
		switch {
		case months != 0 && value.OneOf(before, "billed paid"):
			billedMonths = months
		case months != 0:
			r.unusable = r.unusable || r.months != 0 && r.months != months
			r.months = months
		case value.OneOf(word, "once onetime oneoff einmalig einmalige einmaliger einmal"):
			r.once = true
		case value.OneOf(word, "unit each apiece seat stueck stk einzel"), afterPer && value.OneOf(word, seatWords+" "+itemWords), value.OneOf(word, seatWords) && value.OneOf(after, perWords):
			r.perSeat = true
		case value.OneOf(word, costWords):
			r.namesCost = true
		case value.OneOf(word, weakCostWords):
			hasWeakCostWord = true
			r.total = r.total || value.OneOf(word, "total gesamt summe")
		case value.OneOf(word, perWords), value.OneOf(word, fillerWords), value.OneOf(word, taxWords), value.OneOf(word, "billed paid half semi"): // these words change nothing
		case isDigits(word) && (value.OneOf(after, taxWords) || monthsOf(after, word) != 0 || isYear(word)): // a tax rate, a number of months or a year
		default:
			r.unknown = true
			r.unusable = r.unusable || afterPer || value.OneOf(word, scaleWords) || value.OneOf(word, oddPeriodWords) || isTimeUnit(word)
		}
	}
	if r.months == 0 {
		r.months = billedMonths
	}
	r.namesCost = r.namesCost || hasWeakCostWord && r.months != 0
	r.unusable = r.unusable || r.once && r.months != 0
	return r
}

// rateWords is like splitWords, but also spells out abbreviations and takes German compounds apart.
func rateWords(text string) (expanded []string) {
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

// splitCompound splits a German word for a cost, such as "jahreslizenzkosten" into "jahres",
// "lizenz" and "kosten". Any other word stays whole.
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

// monthsOf returns the number of months that a word stands for, or 0. before is the word before it,
// such as the 3 of "3 years", or "".
func monthsOf(word, before string) int {
	var months int
	switch {
	case value.OneOf(word, "month months monthly mo mth mthly monat monate monats monatl monatlich monatliche monatlicher mtl"), word == "m" && before == "per":
		months = 1
	case value.OneOf(word, "quarter quarterly qtr quartal quartals vierteljaehrlich vierteljaehrliche"):
		months = 3
	case value.OneOf(word, "halbjahr halbjahres halbjaehrlich halbjaehrliche semiannual semiannually"):
		months = 6
	case value.OneOf(word, "year years yearly yr annual annually annum jahr jahre jahres jaehrl jaehrlich jaehrliche jaehrlicher"), value.OneOf(word, "y a") && before == "per":
		months = 12
	}
	if months == 12 && value.OneOf(before, "half semi") {
		return 6
	}
	if n, err := strconv.Atoi(before); err == nil && n > 0 && n <= 120 {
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

// splitRate divides a cell such as "€12 per user" into its amount and the words after it.
func splitRate(cell sheet.Cell) (amount sheet.Cell, tail string) {
	firstDigit := strings.IndexFunc(cell.Text, unicode.IsDigit)
	if cell.Kind != sheet.Text || firstDigit < 0 {
		return cell, cell.Unit()
	}
	inWord := false
	for i, r := range cell.Text[firstDigit:] {
		startsWord := r == '/' || r == '(' || unicode.IsLetter(r) && !inWord
		inWord = unicode.IsLetter(r)
		if !startsWord {
			continue
		}
		tail = cell.Text[firstDigit+i:]
		word := tail[:strings.IndexAny(tail+" ", " /(),")]
		if word == "" || value.Currency(word) == "" && !slices.Contains([]string{"kr", "kr.", "fr", "fr."}, strings.ToLower(word)) {
			cell.Text = strings.TrimRight(cell.Text[:firstDigit+i], " ,\u00a0")
			if code, _ := value.CurrencyIn(tail); code != "" {
				cell.Text += " " + code
			}
			return cell, tail
		}
	}
	return cell, ""
}
