package editing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/loans"
	"warren/feature/register/store"
	"warren/mesh/identity"
	"warren/node/fault"
)

// maxKeyLen is the maximum length of an extra field's key, in bytes.
const maxKeyLen = 100

// Set implements RegisterService.
func (s service) Set(ctx context.Context, req *registerv1.SetRowRequest) (*registerv1.SetRowResponse, error) {
	q, err := s.openRequest(ctx, req.GetName().GetTable(), req.GetName().GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := q.rowToSet(ctx, req.GetName().GetRow())
	if err != nil {
		return nil, err
	}
	if err := store.CheckMayWrite(q.Rights, row.Customer); err != nil {
		return nil, err
	}

	values, err := q.parseValues(row, req)
	if err != nil {
		return nil, err
	}
	response := &registerv1.SetRowResponse{Added: req.GetName().GetRow() == ""}
	if response.GetAdded() && row.Table == book.Loans && values["person"] != "" && values["name"] == "" {
		values["name"] = loans.DefaultName(row.ID)
	}

	edit := row.Set(values)
	// If the caller has edited an older revision, base the edit on that revision, so that Write
	// merges it with the newer changes.
	if req.Revision != nil && req.GetRevision() != row.Revision {
		edit = q.rowAtRevision(row, req.GetRevision(), values).Set(values)
	}
	if err := q.checkFields(row, row.With(values)); err != nil {
		return nil, err
	}

	// Conflicts in single fields are reported in the response, not as an error.
	written, err := q.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}})
	conflict, isConflict := errors.AsType[*store.Conflict](err)
	hasFieldConflicts := isConflict && len(conflict.Keys) > 0
	if err != nil && !hasFieldConflicts {
		return nil, err
	}
	if written.Rows > 0 {
		response.Change = written.Change.String()
	}

	if hasFieldConflicts {
		mine := &book.Row{Table: row.Table, Customer: row.Customer, Fields: edit.Fields}
		for _, key := range conflict.Keys {
			response.Conflicts = append(response.Conflicts, &registerv1.Conflict{
				Key: key, Mine: q.DisplayValue(mine, key), Theirs: q.DisplayValue(&conflict.Theirs, key), Author: conflict.Theirs.Batch.Author,
			})
		}
	}

	// Return the row as it is after the write. Prefer the version in this machine's copy of the
	// register. In case the copy could not be brought up to date, derive the row from the edit
	// first.
	current := *row
	if written.Rows > 0 {
		current.Fields = row.With(values)
		current.Revision = row.Revision + 1
		current.Automatic = false
	}
	if signed := q.register.NewestRow(row.ID); signed != nil && !signed.Removed && signed.Revision >= current.Revision {
		current = *signed
		current.Facts = row.Facts
	}
	response.Row = q.Message(&current)
	return response, nil
}

// rowToSet returns the row that name identifies, or a new row if name is empty.
func (q request) rowToSet(ctx context.Context, name string) (*book.Row, error) {
	if name != "" {
		return q.Find(q.scope, q.table.Name, name)
	}
	if q.table.Name == "" {
		return nil, fault.New(fault.Invalid, "a new row needs a table").Try("one of %s", strings.Join(book.TableNames(), ", "))
	}
	customer, err := q.register.CustomerForNewRow(ctx, q.Book, q.scope)
	return book.NewRow(q.table.Name, customer), err
}

// rowAtRevision returns a row as it was at an earlier revision. If that version is no longer kept,
// it returns a substitute. In the substitute, every field that values sets holds a placeholder, so
// that a merge treats the field as changed by somebody else.
func (q request) rowAtRevision(row *book.Row, revision uint32, values map[string]string) *book.Row {
	for _, old := range q.History(row.ID) {
		if old.Revision == revision && !old.Removed {
			return &old
		}
	}
	// Revision 0 of a device's component is its automatic row, which is never stored.
	if row.Facts != nil && revision == 0 {
		return new(book.AutomaticRow(row.Facts))
	}

	old := *row
	placeholders := map[string]string{}
	for key := range values {
		placeholders[key] = "\ufffd"
	}
	old.Revision = revision
	old.Fields = row.With(placeholders)
	return &old
}

// parseValues converts the values of a request from the form that people type to their stored form.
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
				return nil, fault.New(fault.Invalid, "%.60q does not fit the field %s: %w", text, f.Key, err).Says(fault.BadValue, text)
			}
		}
	}
	return values, nil
}

// checkExtraKey refuses a key that cannot name an extra field. Unless intended is set, it also
// refuses a key that looks like a misspelling of one of the table's fields.
func checkExtraKey(table book.Table, key string, intended bool) error {
	if key == "" || len(key) > maxKeyLen || strings.ContainsAny(key, "\n\t") {
		return fault.New(fault.Invalid, "%.60q cannot name a field", key).Try("one line of up to %d letters", maxKeyLen).Says(fault.TextTooLong, strconv.Itoa(maxKeyLen))
	}

	var keys []string
	for _, f := range table.Fields {
		keys = append(keys, f.Key)
	}
	if similar := identity.Nearest(key, keys); similar != "" && !intended {
		return fault.New(fault.Invalid, "%s have no field %q", table.Name, key).Try("%s, or --extra to keep it as an extra field", similar)
	}
	return nil
}

// parseLinks returns the stored form of the links that text names. IDs that row already links to
// are accepted without a lookup, even if their rows are hidden from the caller.
func (q request) parseLinks(row *book.Row, f book.Field, text string) (string, error) {
	names := []string{book.Clean(text)}
	if _, err := q.FindLink(row.Customer, f, names[0]); err != nil && f.Type == book.Links {
		// The text is not the name of one row, so it is a list: either names separated by commas,
		// or IDs separated by spaces.
		names = strings.Split(names[0], ",")
		if spaced := strings.Fields(text); len(names) == 1 && areAllIDs(spaced) {
			names = spaced
		}
	}

	var ids []book.ID
	for _, name := range names {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if id, ok := book.ParseID(name); ok && slices.Contains(row.IDs(f.Key), id) {
			ids = append(ids, id)
			continue
		}

		target, err := q.FindLink(row.Customer, f, name)
		if err != nil {
			return "", err
		}
		if target.ID == row.ID {
			return "", fault.New(fault.Invalid, "%.100q cannot link to itself", row.Name()).Says(fault.LinksToItself, row.Name())
		}
		ids = append(ids, target.ID)
	}
	return book.JoinIDs(ids...), nil
}

func areAllIDs(words []string) bool {
	for _, word := range words {
		if _, ok := book.ParseID(word); !ok {
			return false
		}
	}
	return true
}

// checkFields checks the fields that row is about to get. It refuses an empty row, and any edit
// that book.CheckEdit refuses. It also refuses a new asset tag, serial number, e-mail address or
// name that another row has already, if an import would then confuse the two rows.
func (q request) checkFields(row *book.Row, fields book.Fields) error {
	if fields == "" {
		return fault.New(fault.Invalid, "a row needs at least one field").Try("name=NAME, or warren register remove").Says(fault.RowNameless)
	}
	if err := book.CheckEdit(q.Table(row.Table), book.Edit{Row: row, Fields: fields}); err != nil {
		return err
	}

	var uniqueKeys []string
	switch row.Table {
	case book.Components:
		uniqueKeys = []string{"tag", "serial"}
	case book.People:
		uniqueKeys = []string{"email"}
	}
	isNew := row.Fields == ""
	if isNew && !slices.ContainsFunc(uniqueKeys, func(key string) bool { return fields.Get(key) != "" }) {
		uniqueKeys = []string{"name"} // only its name tells the new row from others
	}

	for _, key := range uniqueKeys {
		text := fields.Get(key)
		isPlaceholder := key != "name" && book.SerialKey(text) == ""
		if text == row.Get(key) || text == "" || isPlaceholder {
			continue
		}
		for other := range q.Candidates(book.ScopeOf(row.Customer), row.Table, text) {
			if row.Table == book.Rules && book.Fold(other.Get("department")) != book.Fold(fields.Get("department")) {
				continue // a role may have a rule for each department
			}
			// A typed row may repeat the serial number of an automatic component, because it then
			// replaces that component. It may not repeat the name.
			if other.ID != row.ID && (!other.Automatic || key == "name") && strings.EqualFold(other.Get(key), text) {
				return fault.New(fault.Conflict, "the row %.100q has that %s already", other.Name(), key).
					Try("another %s, or warren register set %s %s FIELD=VALUE to change that row", key, row.Table, other.ID).Says(fault.RowHasValue, other.Name())
			}
		}
	}
	return nil
}
