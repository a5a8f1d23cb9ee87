package editing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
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
	row, err := q.target(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(q.Rights, row.Customer); err != nil {
		return nil, err
	}
	values, err := q.stored(row, req)
	if err != nil {
		return nil, err
	}
	out := &registerv1.SetRowResponse{Added: req.GetName().GetRow() == ""}
	edit := row.Set(values)
	if req.Revision != nil && req.GetRevision() != row.Revision {
		edit = q.seen(row, req.GetRevision(), values).Set(values)
	}
	if err := q.check(row, row.With(values)); err != nil {
		return nil, err
	}
	written, err := q.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}})
	conflict, conflicts := errors.AsType[*store.Conflict](err)
	if conflicts = conflicts && len(conflict.Keys) > 0; err != nil && !conflicts {
		return nil, err
	}
	if written.Rows > 0 {
		out.Change = written.Change.String()
	}
	if conflicts {
		mine := &book.Row{Table: row.Table, Customer: row.Customer, Fields: edit.Fields}
		for _, key := range conflict.Keys {
			out.Conflicts = append(out.Conflicts, &registerv1.Conflict{
				Key: key, Mine: q.Shown(mine, key), Theirs: q.Shown(&conflict.Theirs, key), Author: conflict.Theirs.Batch.Author,
			})
		}
	}
	now := *row
	if written.Rows > 0 { // in case the copy could not be brought up to date
		now.Fields = row.With(values)
		now.Revision = row.Revision + 1
		now.Automatic = false
	}
	if signed := q.register.Newest(row.ID); signed != nil && !signed.Removed && signed.Revision >= now.Revision {
		now, now.Facts = *signed, row.Facts
	}
	out.Row = q.Message(&now)
	return out, nil
}

// target is the row that a word names, or a new one for no word.
func (q request) target(ctx context.Context, word string) (*book.Row, error) {
	if word != "" {
		return q.Find(q.scope, q.table.Name, word)
	}
	if q.table.Name == "" {
		return nil, fault.New(fault.Invalid, "a new row needs a table").Try("one of %s", strings.Join(book.TableNames(), ", "))
	}
	customer, err := q.register.Home(ctx, q.Book, q.scope)
	return book.NewRow(q.table.Name, customer), err
}

// seen is a row as it was at an earlier revision. Where that is no longer kept, every field
// that is to change counts as changed by somebody else.
func (q request) seen(row *book.Row, revision uint32, values map[string]string) *book.Row {
	for _, old := range q.History(row.ID) {
		if old.Revision == revision && !old.Removed {
			return &old
		}
	}
	if row.Facts != nil && revision == 0 {
		return new(book.Automatic(row.Facts))
	}
	old, unknown := *row, map[string]string{}
	for key := range values {
		unknown[key] = "\ufffd"
	}
	old.Revision, old.Fields = revision, row.With(unknown)
	return &old
}

// stored gives the typed values in their stored form.
func (q request) stored(row *book.Row, req *registerv1.SetRowRequest) (map[string]string, error) {
	table, values := q.Table(row.Table), map[string]string{}
	for _, typed := range slices.Sorted(maps.Keys(req.GetValues())) {
		key, text := book.Clean(typed), req.GetValues()[typed]
		f, known := table.Field(strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(key)))
		var err error
		switch {
		case !known:
			if err := checkExtra(table, key, req.GetExtra() || row.Get(key) != ""); err != nil {
				return nil, err
			}
			values[key] = text
		case f.IsLink():
			if values[f.Key], err = q.links(row, f, text); err != nil {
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

// checkExtra refuses a key that cannot be an extra field's, or is probably a misspelling.
func checkExtra(table book.Table, key string, meant bool) error {
	if key == "" || len(key) > maxKey || strings.ContainsAny(key, "\n\t") {
		return fault.New(fault.Invalid, "%.60q cannot name a field", key).Try("one line of up to %d letters", maxKey)
	}
	var keys []string
	for _, f := range table.Fields {
		keys = append(keys, f.Key)
	}
	if near := identity.Nearest(key, keys); near != "" && !meant {
		return fault.New(fault.Invalid, "%s have no field %q", table.Name, key).Try("%s, or --extra to keep it as an extra field", near)
	}
	return nil
}

// links finds the rows that text names. Links that row has already stay, even where their
// rows are hidden from this person.
func (q request) links(row *book.Row, f book.Field, text string) (string, error) {
	words := []string{book.Clean(text)}
	if _, err := q.FindLink(row.Customer, f, words[0]); err != nil && f.Type == book.Links {
		words = strings.Split(words[0], ",")
		if ids := strings.Fields(text); len(words) == 1 && !slices.ContainsFunc(ids, func(word string) bool {
			_, ok := book.ParseID(word)
			return !ok
		}) {
			words = ids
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

// check refuses an empty row, and a new value by which an import would take it for another row.
func (q request) check(row *book.Row, fields book.Fields) error {
	if fields == "" {
		return fault.New(fault.Invalid, "a row needs at least one field").Try("name=NAME, or warren register remove")
	}
	keys := map[string][]string{book.Components: {"tag", "serial"}, book.People: {"email"}}[row.Table]
	if row.Fields == "" && !slices.ContainsFunc(keys, func(key string) bool { return fields.Get(key) != "" }) {
		keys = []string{"name"} // nothing else tells a new row from its namesake
	}
	for _, key := range keys {
		text := fields.Get(key)
		if text == row.Get(key) || text == "" || key != "name" && book.SerialKey(text) == "" {
			continue
		}
		for other := range q.Candidates(book.Of(row.Customer), row.Table, text) {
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
