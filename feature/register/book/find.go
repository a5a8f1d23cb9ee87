package book

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unicode"

	"warren/node/fault"
)

// Scope chooses rows by their customer. The zero value has all.
type Scope struct {
	// Only says that one customer was chosen, whose code is Customer.
	Only     bool
	Customer string
}

// Of is the Scope of one customer, where "" is the provider.
func Of(customer string) Scope { return Scope{true, customer} }

// Has tells whether a customer's rows are in it.
func (s Scope) Has(customer string) bool { return !s.Only || customer == s.Customer }

// In gives the rows of a table, or of all tables, in a scope.
func (b *Book) In(s Scope, table string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		for r := range b.Rows(table) {
			if s.Has(r.Customer) && !yield(r) {
				return
			}
		}
	}
}

// Find gives the one row that a word names: its ID, else its asset tag, serial number or
// e-mail address, else its name or its device's. Letter case and spacing do not count. An
// empty table is any.
func (b *Book) Find(s Scope, table, word string) (*Row, error) {
	if id, ok := ParseID(word); ok {
		if r := b.Row(id); r != nil && s.Has(r.Customer) && (table == "" || r.Table == table) {
			return r, nil
		}
	}
	return One(b.Candidates(s, table, word), table, word)
}

// wordHashes are those of the words by which Find knows a row. Comparing them is much faster
// than reading each row's text, which lies all over the memory.
type wordHashes [5]uint16

func wordsOf(r *Row) wordHashes {
	return wordHashes{hashOf(r.Get("name")), hashOf(r.Get("tag")), hashOf(r.Get("serial")), hashOf(r.Get("email")), hashOf(r.Facts.GetName())}
}

// hashOf is equal for texts that Fold makes equal.
func hashOf(text string) (hash uint16) {
	for _, r := range text {
		if !unicode.IsSpace(r) {
			hash = hash*31 + uint16(unicode.ToLower(r))
		}
	}
	return hash
}

func (b *Book) hashWords() []wordHashes {
	all := make([]wordHashes, len(b.rows))
	for i := range b.rows {
		all[i] = wordsOf(&b.rows[i])
	}
	return all
}

// Candidates gives the rows of In that have a word as their name, asset tag, serial number or
// e-mail address, and perhaps a few others.
func (b *Book) Candidates(s Scope, table, word string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		hash := hashOf(Clean(word))
		for i, words := range b.words() {
			if r := &b.rows[i]; slices.Contains(words[:], hash) && (table == "" || r.Table == table) && s.Has(r.Customer) && !yield(r) {
				return
			}
		}
	}
}

// One is Find among some rows, without IDs.
func One(among iter.Seq[*Row], table, word string) (*Row, error) {
	var byKey, byName []*Row
	if folded := Fold(Clean(word)); folded != "" {
		for r := range among {
			key, name := false, r.Facts != nil && sameFolded(r.Facts.GetName(), folded)
			for k, text := range r.All() {
				if (k == "name" || k == "tag" || k == "serial" || k == "email") && sameFolded(text, folded) {
					key = key || k != "name"
					name = true
				}
			}
			if key {
				byKey = append(byKey, r)
			} else if name {
				byName = append(byName, r)
			}
		}
	}
	found := byKey
	if len(found) == 0 {
		found = byName
	}
	switch len(found) {
	case 0:
		return nil, fault.New(fault.NotFound, "there is no %.100q among the %s", word, cmp.Or(table, "rows of the register")).
			Try("warren register search WORD")
	case 1:
		return found[0], nil
	}
	var choices []string
	for _, r := range found[:min(len(found), 5)] {
		about := []string{r.Table, r.Customer, r.Get("tag"), r.Get("email")}
		choices = append(choices, r.ID.String()+" ("+strings.Join(slices.DeleteFunc(about, func(s string) bool { return s == "" }), ", ")+")")
	}
	return nil, fault.New(fault.Invalid, "%.100q names %d rows", word, len(found)).Try("one of their IDs: %s", strings.Join(choices, ", "))
}

// FindLink is Find for a link from a row of a customer. That customer's rows come before the
// provider's.
func (b *Book) FindLink(customer string, f Field, word string) (*Row, error) {
	r, err := b.Find(Of(customer), f.To, word)
	if customer != "" && err != nil && fault.KindOf(err) == fault.NotFound {
		return b.Find(Of(""), f.To, word)
	}
	return r, err
}
