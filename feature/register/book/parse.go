package book

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"warren/feature/register/value"
)

// Parse returns the stored form of a text that somebody typed into the field, which must not be a
// link field. An error's text is a clause such as "it is not a whole number", for use in a longer
// message.
func (f Field) Parse(text string) (string, error) {
	if text = Clean(text); text == "" {
		return "", nil
	}

	switch f.Type {
	case Date:
		return storedForm(value.ParseDate(text))
	case Money:
		return storedForm(value.ParseMoney(text))
	case Period:
		return storedForm(value.ParsePeriod(text))
	case Number:
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return "", errors.New("it is not a whole number")
		}
		return strconv.FormatUint(n, 10), nil
	case Bool:
		switch word := Fold(text); {
		case slices.Contains([]string{"yes", "y", "true", "1", "ja", "wahr", "x"}, word):
			return "yes", nil
		case slices.Contains([]string{"no", "n", "false", "0", "nein", "falsch"}, word):
			return "no", nil
		}
		return "", errors.New("it is neither yes nor no")
	case Choice:
		normalise := strings.NewReplacer("-", "", "_", "", "ize", "ise", "license", "licence")
		for _, word := range f.Choices {
			if normalise.Replace(Fold(word)) == normalise.Replace(Fold(text)) {
				return word, nil
			}
		}
		return "", fmt.Errorf("it is none of %s", strings.Join(f.Choices, ", "))
	default:
		return text, nil
	}
}

// storedForm returns the string form of a parsed value, or passes the parser's error on.
func storedForm[T fmt.Stringer](v T, err error) (string, error) {
	if err != nil {
		return "", err
	}
	return v.String(), nil
}
