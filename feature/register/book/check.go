package book

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"warren/feature/register/value"
	"warren/node/fault"
)

// MaxMonths is the length of the longest allowed term or period: a hundred years.
const MaxMonths = 1200

// CheckValue returns an error if a value, given in its stored form, is impossible for the field.
// The error's text is a clause such as "it is negative", for use in a longer message.
func (f Field) CheckValue(stored string) error {
	n, _ := strconv.Atoi(stored)
	if f.Type == Period {
		period, _ := value.ParsePeriod(stored)
		n = period.Months
	}

	switch {
	case f.Type == Money && strings.Contains(stored, "-"):
		return errors.New("it is negative")
	case (f.Type == Period || f.Type == Number && strings.HasSuffix(f.Key, "_months")) && n > MaxMonths:
		return fmt.Errorf("it is more than %d months", MaxMonths)
	case f.Type == Number && strings.HasSuffix(f.Key, "remote_days") && n > 7:
		return errors.New("it is more than 7 days a week")
	case f.Type == Date && slices.Contains([]string{"bought", "assessed", "reviewed"}, f.Key) && isInFuture(stored):
		return errors.New("it is in the future")
	}
	return nil
}

// isInFuture reports whether a stored date is later than tomorrow. The extra day allows for a
// person whose time zone is ahead of this machine's.
func isInFuture(stored string) bool {
	date, _ := value.ParseDate(stored)
	return date > value.DateOf(time.Now())+1
}

// CheckEdit refuses an edit that leaves a row without a name, sets an impossible value, or puts two
// dates in the wrong order. It checks only the fields that the edit changes, so that a stored row
// can be corrected field by field.
func CheckEdit(table Table, e Edit) *fault.Error {
	isNew := e.Row.Fields == ""
	if !hasName(e.Row, e.Fields) && (isNew || hasName(e.Row, e.Row.Fields)) {
		return fault.New(fault.Invalid, "a row needs a name").Try("name=NAME").Says(fault.RowNameless)
	}

	changed := DifferingKeys(e.Row.Fields, e.Fields)
	for _, key := range changed {
		f, _ := table.Field(key)
		if err := f.CheckValue(e.Fields.Get(key)); err != nil {
			return fault.New(fault.Invalid, "%.60q does not fit the field %s: %w", e.Fields.Get(key), key, err).
				Try("another value, or an empty one if it is not known").Says(fault.ValueImpossible, e.Fields.Get(key))
		}
	}

	for _, pair := range orderedDates(table.Name) {
		earlier := e.Fields.Date(pair[0])
		later := e.Fields.Date(pair[1])
		isChanged := slices.Contains(changed, pair[0]) || slices.Contains(changed, pair[1])
		if isChanged && later != 0 && later < earlier {
			return fault.New(fault.Invalid, "%s (%s) cannot be before %s (%s)", pair[1], later, pair[0], earlier).
				Try("again after correcting one of the two dates").Says(fault.DatesReversed, earlier.String(), later.String())
		}
	}
	return nil
}

// hasName reports whether row would have a name if it had the given fields. Some tables accept
// another field, such as a serial number, in place of the name.
func hasName(row *Row, fields Fields) bool {
	keys := []string{"name"}
	switch row.Table {
	case Components:
		keys = append(keys, "tag", "serial", "model")
	case People:
		keys = append(keys, "email")
	case Loans:
		keys = append(keys, "person")
	case Rules: // a rule without a name applies to every role
		return true
	}

	isVisible := func(r rune) bool { return unicode.IsGraphic(r) && !unicode.IsSpace(r) }
	return row.Facts.GetName() != "" || slices.ContainsFunc(keys, func(key string) bool { return strings.ContainsFunc(fields.Get(key), isVisible) })
}

// orderedDates returns the pairs of date fields in a table whose order is fixed: the second date
// must not be before the first.
func orderedDates(table string) [][2]string {
	switch table {
	case Contracts:
		return [][2]string{{"start", "expires"}}
	case Components:
		return [][2]string{{"bought", "warranty_ends"}}
	case Loans:
		return [][2]string{{"requested", "due"}, {"shipped", "due"}, {"shipped", "received"}, {"shipped", "returned"}}
	}
	return nil
}
