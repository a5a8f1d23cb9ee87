package editing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/loans"
	"warren/feature/register/store"
	"warren/mesh/identity"
	"warren/node/fault"
)

// maxKey bounds the key of an extra field, in bytes.
const maxKey = 100

func (s service) Set(ctx context.Context, req *registerv1.SetRowRequest) (*registerv1.SetRowResponse, error) {
	q, err := s.open(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.rowToSet(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(q.Rights, row.Customer); err != nil {
		return nil, err
	}
	values, err := q.parseValues(row, req)
	if err != nil {
		return nil, err
	}
	answer := &registerv1.SetRowResponse{Added: req.GetName().GetRow() == ""}
	if answer.GetAdded() && row.Table == book.Loans && values["person"] != "" && values["name"] == "" {
		values["name"] = loans.NameOf(row.ID)
	}
	edit := row.Set(values)
	if req.Revision != nil && req.GetRevision() != row.Revision {
		edit = q.rowAtRevision(row, req.GetRevision(), values).Set(values)
	}
	if err := q.checkFields(row, row.With(values)); err != nil {
		return nil, err
	}
	written, err := q.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}})
	conflict, isConflict := errors.AsType[*store.Conflict](err)
	fieldsConflict := isConflict && len(conflict.Keys) > 0
	if err != nil && !fieldsConflict {
		return nil, err
	}
	if written.Rows > 0 {
		answer.Change = written.Change.String()
	}
	if fieldsConflict {
		mine := &book.Row{Table: row.Table, Customer: row.Customer, Fields: edit.Fields}
		for _, key := range conflict.Keys {
			answer.Conflicts = append(answer.Conflicts, &registerv1.Conflict{
				Key: key, Mine: q.Shown(mine, key), Theirs: q.Shown(&conflict.Theirs, key), Author: conflict.Theirs.Batch.Author,
			})
		}
	}
	current := *row
	if written.Rows > 0 { // in case the copy could not be brought up to date
		current.Fields = row.With(values)
		current.Revision = row.Revision + 1
		current.Automatic = false
	}
	if signed := q.register.Newest(row.ID); signed != nil && !signed.Removed && signed.Revision >= current.Revision {
		current = *signed
		current.Facts = row.Facts
	}
	answer.Row = q.Message(&current)
	return answer, nil
}

// rowToSet returns the row that a word names, or a new row if word is empty.
func (q request) rowToSet(ctx context.Context, word string) (*book.Row, error) {
	if word != "" {
		return q.Find(q.scope, q.table.Name, word)
	}
	if q.table.Name == "" {
		return nil, fault.New(fault.Invalid, "a new row needs a table").Try("one of %s", strings.Join(book.TableNames(), ", "))
	}
	customer, err := q.register.CustomerForNewRow(ctx, q.Book, q.scope)
	return book.NewRow(q.table.Name, customer), err
}

// rowAtRevision returns a row as it was at an earlier revision. If that version is no longer kept,
// it makes one up in which the keys of values hold a placeholder, so that each of those fields
// counts as changed by somebody else.
func (q request) rowAtRevision(row *book.Row, revision uint32, values map[string]string) *book.Row {
	for _, old := range q.History(row.ID) {
		if old.Revision == revision && !old.Removed {
			return &old
		}
	}
	if row.Facts != nil && revision == 0 {
		return new(book.Automatic(row.Facts))
	}
	old := *row
	unknown := map[string]string{}
	for key := range values {
		unknown[key] = "\ufffd"
	}
	old.Revision = revision
	old.Fields = row.With(unknown)
	return &old
}

// parseValues converts the values of a request from what people type to their stored form.
func (q request) parseValues(row *book.Row, req *registerv1.SetRowRequest) (map[string]string, error) {
	table := q.Table(row.Table)
	values := map[string]string{}
	for _, typedKey := range slices.Sorted(maps.Keys(req.GetValues())) {
		key := book.Clean(typedKey)
		text := req.GetValues()[typedKey]
		f, known := table.Field(strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(key)))
		var err error
		switch {
		case !known:
			if err := checkExtraKey(table, key, req.GetExtra() || row.Get(key) != ""); err != nil {
				return nil, err
			}
			values[key] = text
		case f.IsLink():
			if values[f.Key], err = q.parseLinks(row, f, text); err != nil {
				return nil, err
			}
		default:
			if values[f.Key], err = f.Parse(text); err != nil {
				return nil, fault.New(fault.Invalid, "%.60q does not fit the field %s: %w", text, f.Key, err)
			}
		}
	}
	return values, nil
}

// checkExtraKey refuses a key that cannot name an extra field. Unless the key is known to be
// intended, it also refuses one that looks like a misspelling of a field of the table.
func checkExtraKey(table book.Table, key string, intended bool) error {
	if key == "" || len(key) > maxKey || strings.ContainsAny(key, "\n\t") {
		return fault.New(fault.Invalid, "%.60q cannot name a field", key).Try("one line of up to %d letters", maxKey)
	}
	var keys []string
	for _, f := range table.Fields {
		keys = append(keys, f.Key)
	}
	if near := identity.Nearest(key, keys); near != "" && !intended {
		return fault.New(fault.Invalid, "%s have no field %q", table.Name, key).Try("%s, or --extra to keep it as an extra field", near)
	}
	return nil
}

// parseLinks returns the stored form of the links that text names. The IDs that row links to
// already are accepted as they are, even if their rows are hidden from the caller.
func (q request) parseLinks(row *book.Row, f book.Field, text string) (string, error) {
	words := []string{book.Clean(text)}
	if _, err := q.FindLink(row.Customer, f, words[0]); err != nil && f.Type == book.Links {
		// The text is not the name of one row, so it is a list: of names with commas, or of IDs with spaces.
		words = strings.Split(words[0], ",")
		if spaced := strings.Fields(text); len(words) == 1 && allIDs(spaced) {
			words = spaced
		}
	}
	var ids []book.ID
	for _, word := range words {
		if word = strings.TrimSpace(word); word == "" {
			continue
		}
		if id, ok := book.ParseID(word); ok && slices.Contains(row.IDs(f.Key), id) {
			ids = append(ids, id)
			continue
		}
		to, err := q.FindLink(row.Customer, f, word)
		if err != nil {
			return "", err
		}
		if to.ID == row.ID {
			return "", fault.New(fault.Invalid, "%.100q cannot link to itself", row.Name())
		}
		ids = append(ids, to.ID)
	}
	return book.JoinIDs(ids...), nil
}

func allIDs(words []string) bool {
	for _, word := range words {
		if _, ok := book.ParseID(word); !ok {
			return false
		}
	}
	return true
}

// checkFields refuses to leave a row empty, and what book.CheckEdit refuses. It also refuses a new tag, serial number, e-mail
// address or name that another row has, where an import would then confuse the two rows.
func (q request) checkFields(row *book.Row, fields book.Fields) error {
	if fields == "" {
		return fault.New(fault.Invalid, "a row needs at least one field").Try("name=NAME, or warren register remove")
	}
	if err := book.CheckEdit(q.Table(row.Table), book.Edit{Row: row, Fields: fields}); err != nil {
		return err
	}

	var keys []string
	switch row.Table {
	case book.Components:
		keys = []string{"tag", "serial"}
	case book.People:
		keys = []string{"email"}
	}
	isNew := row.Fields == ""
	if isNew && !slices.ContainsFunc(keys, func(key string) bool { return fields.Get(key) != "" }) {
		keys = []string{"name"} // nothing else tells the new row from another of the same name
	}
	for _, key := range keys {
		text := fields.Get(key)
		isPlaceholder := key != "name" && book.SerialKey(text) == ""
		if text == row.Get(key) || text == "" || isPlaceholder {
			continue
		}
		for other := range q.Candidates(book.ScopeOf(row.Customer), row.Table, text) {
			if row.Table == book.Rules && book.Fold(other.Get("department")) != book.Fold(fields.Get("department")) {
				continue // a role may have a rule for each department
			}
			if other.ID != row.ID && (!other.Automatic || key == "name") && strings.EqualFold(other.Get(key), text) {
				return fault.New(fault.Conflict, "the row %.100q has that %s already", other.Name(), key).
					Try("another %s, or warren register set %s %s FIELD=VALUE to change that row", key, row.Table, other.ID)
			}
		}
	}
	return nil
}
