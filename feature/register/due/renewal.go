package due

import (
	"slices"
	"strings"
	"unicode"

	"warren/feature/register/book"
	"warren/feature/register/value"
)

// renewalFields is what a contract's extra fields, such as "Auto renew", say about its renewal.
type renewalFields struct {
	// renews is set if the contract renews or may do so. never is set if it does not renew.
	// At most one of the two is set.
	renews, never bool
	// mentioned says that some field is about a renewal, so that a licence is not perpetual.
	mentioned bool
	// date is the day of the next renewal, or zero.
	date value.Date
}

func renewalFieldsOf(f book.Fields) (fields renewalFields) {
	// A field that is certainly the switch for renewals overrules the others.
	var switchedOn, switchedOff, suggested bool
	for key, text := range f.All() {
		if !mentionsRenewal(key) {
			continue
		}
		renews, known := SaysRenews(text)
		isFlag := IsRenewalFlag(key)
		switch {
		case key == "renews_months": // if the field holds a number, ContractOf goes by that
			suggested = true
			continue
		case slices.Contains([]string{"", "na", "ka"}, strings.Join(lowerWords(text), "")):
			continue
		case isNegated(key):
			switchedOff = switchedOff || known && renews
			continue
		case known && isFlag:
			switchedOn = switchedOn || renews
			switchedOff = switchedOff || !renews
		case known:
			suggested = suggested || renews
		case isFlag || IsRenewalDate(key):
			suggested = true
			if date, err := value.ParseDate(text); err == nil {
				fields.date = date
			}
		}
		fields.mentioned = fields.mentioned || renews || !known
	}
	fields.never = switchedOff && !switchedOn
	fields.renews = switchedOn || suggested && !fields.never
	return fields
}

func mentionsRenewal(key string) bool {
	key = strings.ToLower(key)
	inGerman := strings.Contains(key, "verläng") || strings.Contains(key, "verlaeng")
	return strings.Contains(key, "renew") || inGerman || strings.Contains(key, "evergreen")
}

// flagWords are the words of keys that say whether a contract renews. dateWords turn such a key
// into one for the day of the renewal, and negations reverse a key or an answer.
const (
	flagWords = "auto autom automatic automatically autorenew autorenews autorenewal renew renews renewal renewing evergreen tacit " +
		"contract subscription licence license type mode will do does is it enabled " +
		"automatisch automatische stillschweigend stillschweigende verlaengerung verlaengern vertragsverlaengerung autoverlaengerung verlaengerungsart art der sich"
	dateWords = "date next on by at due month year renewaldate datum termin naechste am zum faellig verlaengerungsdatum verlaengerungstermin"
	negations = "no not non never none off disabled without kein keine nein nicht nie niemals ohne aus deaktiviert"
)

// IsRenewalFlag reports whether an extra field with this key says whether its contract renews.
func IsRenewalFlag(key string) bool { return isRenewalKeyOf(key, flagWords) }

// IsRenewalDate reports whether an extra field with this key has the day of the next renewal.
func IsRenewalDate(key string) bool {
	return isRenewalKeyOf(key, flagWords+" "+dateWords) && !IsRenewalFlag(key)
}

// isNegated reports whether a key is a negated flag, such as "Do not renew". A negation
// at the end, as in "Renewal no", does not count.
func isNegated(key string) bool {
	words := keyWords(key)
	return isRenewalKeyOf(key, flagWords+" "+negations) && !IsRenewalFlag(key) && !value.OneOf(words[len(words)-1], negations)
}

// isRenewalKeyOf reports whether a key mentions a renewal, and has only words from the list
// allowed.
func isRenewalKeyOf(key, allowed string) bool {
	words := keyWords(key)
	// "Verlängert sich am" is about the future, and "Verlängert am" about the past.
	if slices.Contains(words, "sich") {
		allowed += " verlaengert"
	}
	return slices.ContainsFunc(words, mentionsRenewal) && !slices.ContainsFunc(words, func(word string) bool { return !value.OneOf(word, allowed) })
}

// keyWords returns the words of a key, without a remark such as "(yes/no)".
func keyWords(key string) []string {
	key, _, _ = strings.Cut(key, "(")
	return lowerWords(strings.TrimSuffix(strings.TrimSuffix(key, "Y/N"), "J/N"))
}

// SaysRenews reads an answer to whether a contract renews by itself. GLPI's "Express" means
// that both sides have to agree again.
func SaysRenews(text string) (renews, known bool) {
	if answer, _ := (book.Field{Type: book.Bool}).Parse(text); answer != "" {
		return answer == "yes", true
	}
	words := lowerWords(text)
	has := func(list string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return value.OneOf(word, list) })
	}
	const (
		yes = "yes ja tacit stillschweigend evergreen rolling auto automatic automatically automatisch autorenew autorenewal enabled aktiviert"
		no  = negations + " manual manually manuell express ausdruecklich"
	)
	switch {
	case len(words) == 0:
		return false, false
	case value.OneOf(words[0], "yes ja"):
		return true, true
	case has(no) && !slices.ContainsFunc(words, func(word string) bool { return !value.OneOf(word, no+" "+flagWords+" verlaengert") }):
		return false, true
	case has(yes) && !has(no), len(words) == 1 && value.OneOf(words[0], "on an j renews"):
		return true, true
	}
	return false, false
}

// lowerWords returns the runs of letters and digits in text, in lower case and with ä and ü spelled
// out.
func lowerWords(text string) []string {
	text = strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(text), "ä", "ae"), "ü", "ue")
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}
