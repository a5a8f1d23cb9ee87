package book

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unicode"

	"warren/node/fault"
)

// Scope chooses rows by their customer. The zero Scope includes all customers and the provider.
type Scope struct {
	// OneCustomer limits the scope to the customer whose code is Customer.
	OneCustomer bool
	Customer    string
}

// ScopeOf returns the Scope of one customer. The code "" stands for the provider.
func ScopeOf(customer string) Scope { return Scope{true, customer} }

// Has reports whether the scope includes a customer's rows.
func (s Scope) Has(customer string) bool { return !s.OneCustomer || customer == s.Customer }

// RowsIn returns the rows of a table that are within a scope. The table "" means all tables.
func (b *Book) RowsIn(s Scope, table string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		for r := range b.Rows(table) {
			if s.Has(r.Customer) && !yield(r) {
				return
			}
		}
	}
}

// Find returns the only row that name identifies. It tries name as an ID, then as an asset tag,
// serial number or e-mail address, then as the name of a row or of its device. It ignores letter
// case and white space. The table "" means all tables.
func (b *Book) Find(s Scope, table, name string) (*Row, error) {
	if id, ok := ParseID(name); ok {
		if r := b.Row(id); r != nil && s.Has(r.Customer) && (table == "" || r.Table == table) {
			return r, nil
		}
	}
	return FindAmong(b.Candidates(s, table, name), table, name)
}

// nameHashes are the hashes of the five texts by which Find can identify a row. Comparing them is
// much faster than reading the rows' fields, which are scattered in memory.
type nameHashes [5]uint16

func hashNames(r *Row) nameHashes {
	return nameHashes{
		hashFolded(r.Get("name")), hashFolded(r.Get("tag")), hashFolded(r.Get("serial")), hashFolded(r.Get("email")),
		hashFolded(r.Facts.GetName()),
	}
}

// hashFolded returns the same hash for all texts that Fold makes equal.
func hashFolded(text string) (hash uint16) {
	for _, r := range text {
		if !unicode.IsSpace(r) {
			hash = hash*31 + uint16(unicode.ToLower(r))
		}
	}
	return hash
}

func (b *Book) hashAllNames() []nameHashes {
	all := make([]nameHashes, len(b.rows))
	for i := range b.rows {
		all[i] = hashNames(&b.rows[i])
	}
	return all
}

// Candidates returns the rows of a table and scope whose name, asset tag, serial number, e-mail
// address or device name equals name. It compares only hashes, so it may return a few other rows
// too.
func (b *Book) Candidates(s Scope, table, name string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		hash := hashFolded(Clean(name))
		for i, hashes := range b.nameHashes() {
			if !slices.Contains(hashes[:], hash) {
				continue
			}
			if r := &b.rows[i]; (table == "" || r.Table == table) && s.Has(r.Customer) && !yield(r) {
				return
			}
		}
	}
}

// FindAmong returns the only candidate that name identifies. It matches as Find does, except that
// it does not match IDs. table is used only in the error message.
func FindAmong(candidates iter.Seq[*Row], table, name string) (*Row, error) {
	var byIdentifier, byName []*Row
	if folded := Fold(Clean(name)); folded != "" {
		for r := range candidates {
			hasIdentifier := false
			hasName := r.Facts != nil && foldsTo(r.Facts.GetName(), folded)
			for key, text := range r.All() {
				switch key {
				case "name":
					hasName = hasName || foldsTo(text, folded)
				case "tag", "serial", "email":
					hasIdentifier = hasIdentifier || foldsTo(text, folded)
				}
			}
			if hasIdentifier {
				byIdentifier = append(byIdentifier, r)
			} else if hasName {
				byName = append(byName, r)
			}
		}
	}

	found := byIdentifier
	if len(found) == 0 {
		found = byName
	}
	switch len(found) {
	case 0:
		return nil, fault.New(fault.NotFound, "there is no %.100q among the %s", name, cmp.Or(table, "rows of the register")).
			Try("warren register search WORD").Says(fault.NoSuchName, name)
	case 1:
		return found[0], nil
	}

	var choices []string
	for _, r := range found[:min(len(found), 5)] {
		details := []string{r.Table, r.Customer, r.Get("tag"), r.Get("email")}
		details = slices.DeleteFunc(details, func(s string) bool { return s == "" })
		choices = append(choices, r.ID.String()+" ("+strings.Join(details, ", ")+")")
	}
	return nil, fault.New(fault.Invalid, "%.100q names %d rows", name, len(found)).Try("one of their IDs: %s", strings.Join(choices, ", ")).
		Says(fault.AmbiguousName, name)
}

// FindLink returns the row that name identifies as the target of the link field f in a customer's
// row. It looks among that customer's rows first, and then among the provider's.
func (b *Book) FindLink(customer string, f Field, name string) (*Row, error) {
	r, err := b.Find(ScopeOf(customer), f.To, name)
	if customer != "" && err != nil && fault.KindOf(err) == fault.NotFound {
		return b.Find(ScopeOf(""), f.To, name)
	}
	return r, err
}
