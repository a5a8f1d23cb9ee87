package book

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"warren/feature/register/value"
)

// Fields are the keys and values of a row, as they are signed: sorted by key, without empty
// values, and with a control character after each key and each value. Equal fields are equal
// strings.
type Fields string

// keyEnd and valueEnd are the ASCII unit and record separators.
const keyEnd, valueEnd = "\x1f", "\x1e"

// Get returns the value of a field, or "" if there is no such field.
func (f Fields) Get(key string) string {
	rest, isFirst := strings.CutPrefix(string(f), key+keyEnd)
	if !isFirst {
		_, rest, _ = strings.Cut(string(f), valueEnd+key+keyEnd)
	}
	text, _, _ := strings.Cut(rest, valueEnd)
	return text
}

// All returns the keys and values, in the order of the keys.
func (f Fields) All() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for rest := string(f); rest != ""; {
			var field string
			field, rest, _ = strings.Cut(rest, valueEnd)
			if key, text, ok := strings.Cut(field, keyEnd); ok && !yield(key, text) {
				return
			}
		}
	}
}

// Map returns the fields in a new map.
func (f Fields) Map() map[string]string { return maps.Collect(f.All()) }

// With returns a copy of f with the given values set. The values have to be in their stored form.
// An empty value clears its field.
func (f Fields) With(values map[string]string) Fields {
	all := f.Map()
	for key, text := range values {
		all[Clean(key)] = Clean(text)
	}

	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if key != "" && all[key] != "" {
			b.WriteString(key + keyEnd + all[key] + valueEnd)
		}
	}
	return Fields(b.String())
}

// Date returns the date in a field, or zero if the field is empty or holds no date.
func (f Fields) Date(key string) (d value.Date) {
	if text := f.Get(key); text != "" {
		d, _ = value.ParseDate(text)
	}
	return d
}

// Money returns the amount in a field, or zero if the field is empty or holds no amount.
func (f Fields) Money(key string) (m value.Money) {
	if text := f.Get(key); text != "" {
		m, _ = value.ParseMoney(text)
	}
	return m
}

// Number returns the number in a field. ok is false if the field is empty or holds no number.
func (f Fields) Number(key string) (n int, ok bool) {
	n, err := strconv.Atoi(f.Get(key))
	return n, err == nil
}

// IDs returns the IDs of the rows that a field links to.
func (f Fields) IDs(key string) []ID { return parseIDs(f.Get(key)) }

func parseIDs(text string) (ids []ID) {
	for word := range strings.FieldsSeq(text) {
		if id, ok := ParseID(word); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// JoinIDs returns the stored form of links: the IDs sorted, each once, with spaces between them.
func JoinIDs(ids ...ID) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = id.String()
	}
	slices.Sort(words)
	return strings.Join(slices.Compact(words), " ")
}

// DifferingKeys returns the sorted keys whose values differ between a and b.
func DifferingKeys(a, b Fields) (keys []string) {
	if a == b {
		return nil
	}

	both := a.Map()
	maps.Insert(both, b.All())
	for _, key := range slices.Sorted(maps.Keys(both)) {
		if a.Get(key) != b.Get(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Merge is a three-way merge: it applies the changes from base to mine onto theirs. If mine and
// theirs have changed a field to different values, the value in theirs stays, and the field's key
// is listed in conflicts.
func Merge(base, mine, theirs Fields) (merged Fields, conflicts []string) {
	values := map[string]string{}
	for _, key := range DifferingKeys(base, mine) {
		if theirValue := theirs.Get(key); theirValue == base.Get(key) || theirValue == mine.Get(key) {
			values[key] = mine.Get(key)
		} else {
			conflicts = append(conflicts, key)
		}
	}
	return theirs.With(values), conflicts
}
