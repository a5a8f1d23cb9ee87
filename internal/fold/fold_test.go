package fold

import "testing"

func TestASearchFindsEverySpelling(t *testing.T) {
	for text, searches := range map[string][]string{
		"Bäckerei Müller":       {"müller", " MULLER  backerei ", "mueller", "Mu\u0308ller"},
		"Straße in Łódź":        {"STRASSE", "lodz"},
		"Cafe\u0301 Søren Æble": {"café", "soren aeble"},
		"ΟΔΌΣ":                  {"οδος"},
		"anything":              {"", "  "},
	} {
		for _, search := range searches {
			if !HasAll(text, Words(search)) {
				t.Errorf("%q does not find %q", search, text)
			}
		}
	}
}

func TestASearchNeedsEveryWordAndKeepsLettersApart(t *testing.T) {
	for text, search := range map[string]string{"Bäckerei Müller": "müller meier", "ガス": "カス"} {
		if HasAll(text, Words(search)) {
			t.Errorf("%q finds %q", search, text)
		}
	}
}
