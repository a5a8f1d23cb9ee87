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
	// renews is set if the contract renews or may renew. neverRenews is set if it does not renew.
	// At most one of the two is set.
	renews, neverRenews bool
	// mentioned says that some field points to a renewal, which shows that a licence is not
	// perpetual.
	mentioned bool
	// date is the day of the next renewal, or zero.
	date value.Date
}

// renewalFieldsOf interprets the fields of a contract whose keys mention a renewal.
func renewalFieldsOf(f book.Fields) (fields renewalFields) {
	// A flag such as "Auto renew" switches the renewal on or off. Other fields only suggest a
	// renewal, and a flag overrules them.
	var switchedOn, switchedOff, suggested bool
	for key, text := range f.All() {
		if !mentionsRenewal(key) {
			continue
		}

		renews, known := ParseRenewalFlag(text)
		isFlag := IsRenewalFlag(key)
		switch {
		case key == "renews_months": // if this field holds a number, ContractOf uses the number instead
			suggested = true
			continue
		// The value is blank, "n/a" or the German "k.A.".
		case slices.Contains([]string{"", "na", "ka"}, strings.Join(lowerWords(text), "")):
			continue
		// A yes under a key such as "Do not renew" switches the renewal off. A no there says
		// nothing.
		case isNegatedFlag(key):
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

	fields.neverRenews = switchedOff && !switchedOn
	fields.renews = switchedOn || suggested && !fields.neverRenews
	return fields
}

func mentionsRenewal(key string) bool {
	key = strings.ToLower(key)
	inGerman := strings.Contains(key, "verläng") || strings.Contains(key, "verlaeng")
	return strings.Contains(key, "renew") || inGerman || strings.Contains(key, "evergreen")
}

// These lists of English and German words classify the keys of extra fields:
//
//   - flagWords make up the keys that say whether a contract renews, such as "Auto renew".
//   - dateWords turn such a key into the key of a renewal date, such as "Next renewal".
//   - negations reverse the meaning of a key or of a value.
const (
	flagWords = "auto autom automatic automatically autorenew autorenews autorenewal renew renews renewal renewing evergreen tacit " +
		"contract subscription licence license type mode will do does is it enabled " +
		"automatisch automatische stillschweigend stillschweigende verlaengerung verlaengern vertragsverlaengerung autoverlaengerung verlaengerungsart art der sich"
	dateWords = "date next on by at due month year renewaldate datum termin naechste am zum faellig verlaengerungsdatum verlaengerungstermin"
	negations = "no not non never none off disabled without kein keine nein nicht nie niemals ohne aus deaktiviert"
)

// IsRenewalFlag reports whether an extra field with this key says whether its contract renews.
func IsRenewalFlag(key string) bool { return isRenewalKey(key, flagWords) }

// IsRenewalDate reports whether an extra field with this key holds the date of the next renewal.
func IsRenewalDate(key string) bool {
	return isRenewalKey(key, flagWords+" "+dateWords) && !IsRenewalFlag(key)
}

// isNegatedFlag reports whether a key is a negated flag, such as "Do not renew". A negation at the
// end, as in "Renewal no", does not count.
func isNegatedFlag(key string) bool {
	words := splitKey(key)
	return isRenewalKey(key, flagWords+" "+negations) && !IsRenewalFlag(key) && !value.OneOf(words[len(words)-1], negations)
}

// isRenewalKey reports whether a key mentions a renewal, and consists only of words from the
// space-separated list allowedWords.
func isRenewalKey(key, allowedWords string) bool {
	words := splitKey(key)
	// "Verlängert sich am" (renews on) is about the future, but "Verlängert am" (renewed on) is
	// about the past.
	if slices.Contains(words, "sich") {
		allowedWords += " verlaengert"
	}
	return slices.ContainsFunc(words, mentionsRenewal) && !slices.ContainsFunc(words, func(word string) bool { return !value.OneOf(word, allowedWords) })
}

// splitKey returns the words of a key, without a remark such as "(yes/no)".
func splitKey(key string) []string {
	key, _, _ = strings.Cut(key, "(")
	return lowerWords(strings.TrimSuffix(strings.TrimSuffix(key, "Y/N"), "J/N"))
}

// ParseRenewalFlag interprets a value that says whether a contract renews automatically. known is
// false if the value is not understood. The value "Express" comes from the asset manager GLPI, and
// means that both sides have to agree again.
func ParseRenewalFlag(text string) (renews, known bool) {
	if answer, _ := (book.Field{Type: book.Bool}).Parse(text); answer != "" {
		return answer == "yes", true
	}

	words := lowerWords(text)
	hasAny := func(list string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return value.OneOf(word, list) })
	}
	const (
		yesWords = "yes ja tacit stillschweigend evergreen rolling auto automatic automatically automatisch autorenew autorenewal enabled aktiviert"
		noWords  = negations + " manual manually manuell express ausdruecklich"
	)

	switch {
	case len(words) == 0:
		return false, false
	case value.OneOf(words[0], "yes ja"):
		return true, true
	// The value is a refusal with no other information, such as "no automatic renewal".
	case hasAny(noWords) && !slices.ContainsFunc(words, func(word string) bool { return !value.OneOf(word, noWords+" "+flagWords+" verlaengert") }):
		return false, true
	case hasAny(yesWords) && !hasAny(noWords), len(words) == 1 && value.OneOf(words[0], "on an j renews"):
		return true, true
	}
	return false, false
}

// lowerWords returns the runs of letters and digits in text, in lower case and with ä and ü written
// as ae and ue.
func lowerWords(text string) []string {
	text = strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(text), "ä", "ae"), "ü", "ue")
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}
