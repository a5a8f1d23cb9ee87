package value

import (
	"strings"
	"unicode"
)

// isoCodes lists the currency codes of ISO 4217, including withdrawn codes that old inventories
// still use.
const isoCodes = "AED AFN ALL AMD ANG AOA ARS ATS AUD AWG AZN BAM BBD BDT BGN BHD BIF BMD BND BOB BRL BSD BTN BWP BYN BZD " +
	"CAD CDF CHF CLP CNY COP CRC CUP CVE CZK DEM DJF DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GNF GTQ GYD " +
	"HKD HNL HRK HTG HUF IDR ILS INR IQD IRR ISK JMD JOD JPY KES KGS KHR KMF KPW KRW KWD KYD KZT LAK LBP LKR LRD LSL LYD " +
	"MAD MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MYR MZN NAD NGN NIO NOK NPR NZD OMR PAB PEN PGK PHP PKR PLN PYG QAR " +
	"RON RSD RUB RWF SAR SBD SCR SDG SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP SZL THB TJS TMT TND TOP TRY TTD TWD TZS " +
	"UAH UGX USD UYU UZS VED VES VND VUV WST XAF XCD XCG XOF XPF YER ZAR ZMW ZWG ZWL"

// Decimals returns the number of decimal places of a currency, by ISO 4217.
func Decimals(currency string) int {
	switch currency {
	case "BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "VND", "VUV", "XAF", "XOF", "XPF":
		return 0
	case "BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND":
		return 3
	}
	return 2
}

// Currency returns the ISO code of the currency that word names. The word may be a code in any
// letter case, or a symbol that only one currency uses, such as €. For any other word, such as $,
// Currency returns "".
func Currency(word string) string {
	switch word = strings.ToUpper(word); word {
	case "€", "EUR", "EURO", "EUROS":
		return "EUR"
	case "£":
		return "GBP"
	case "US$", "$US":
		return "USD"
	case "C$", "CA$", "CAN$":
		return "CAD"
	case "A$", "AU$":
		return "AUD"
	case "NZ$":
		return "NZD"
	case "HK$":
		return "HKD"
	case "S$":
		return "SGD"
	case "R$":
		return "BRL"
	case "SFR", "SFR.":
		return "CHF"
	case "ZŁ":
		return "PLN"
	case "KČ":
		return "CZK"
	case "₹":
		return "INR"
	case "₩":
		return "KRW"
	case "₪":
		return "ILS"
	case "₺":
		return "TRY"
	case "₴":
		return "UAH"
	case "₽":
		return "RUB"
	case "円", "JP¥":
		return "JPY"
	case "RMB", "CN¥":
		return "CNY"
	}

	// The offset must be the start of a code. A code and its space take four bytes.
	if i := strings.Index(isoCodes, word); len(word) == 3 && i%4 == 0 {
		return isoCodes[i : i+3]
	}
	return ""
}

// currenciesWithSymbol returns the space-separated codes of the currencies that share a symbol such
// as $. It returns "" for any other word.
func currenciesWithSymbol(symbol string) string {
	switch strings.ToLower(symbol) {
	case "$":
		return "USD CAD AUD NZD SGD HKD TWD MXN ARS CLP COP BRL UYU DOP CUP NIO BBD BMD BND BSD BZD FJD GYD JMD KYD LRD NAD SBD SRD TTD XCD"
	case "¥", "￥":
		return "JPY CNY"
	case "kr", "kr.":
		return "SEK NOK DKK ISK"
	case "fr", "fr.":
		return "CHF XAF XOF XPF"
	}
	return ""
}

// CurrencyIn returns the code of the currency in a heading such as "Cost (EUR)" or "Preis in €",
// and the heading without the currency. A code other than EUR, USD, GBP and CHF must be in
// capitals, because some codes, such as ALL and TOP, are also ordinary words.
func CurrencyIn(heading string) (currency, rest string) {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("()（）[]_/,:-", r) }
	words := strings.FieldsFunc(strings.NewReplacer("€", " € ", "£", " £ ").Replace(heading), isSeparator)

	for i, word := range words {
		code := Currency(word)
		codeNotInCapitals := word != code && strings.EqualFold(word, code)
		if code == "" || codeNotInCapitals && !OneOf(code, "EUR USD GBP CHF") {
			continue
		}

		before := words[:i:i]
		if i > 0 && strings.EqualFold(words[i-1], "in") {
			before = words[: i-1 : i-1]
		}
		return code, strings.Join(append(before, words[i+1:]...), " ")
	}
	return "", heading
}
