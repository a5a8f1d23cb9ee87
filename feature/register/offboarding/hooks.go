package offboarding

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	customerv1 "warren/api/warren/customer/v1"
	"warren/feature/register/book"
	"warren/feature/register/export"
	"warren/feature/register/store"
	"warren/node/fault"
	"warren/node/host"
)

// hooks implements the functions of host.Offboarding for the register's rows.
type hooks struct{ register *store.Register }

// Feature returns the feature that adds the register's rows to offboardings and to replacements of
// machines.
func Feature(register *store.Register) host.Feature {
	h := hooks{register}
	return host.Feature{Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: h.listRemainingRows, Export: h.exportRows, Replaced: h.listReplacedRow}}
}

// openCurrent returns a Book that the controllers have just confirmed. It fails if the copy is
// stale.
func (h hooks) openCurrent(ctx context.Context) (*book.Book, error) {
	b, err := h.register.Open(ctx)
	if err != nil {
		return nil, err
	}

	stale := b.Freshness.GetStale()
	if stale == "" {
		return b, nil
	}
	return nil, fault.New(fault.Unavailable, "the customer's rows of the register are not known: %s", stale).Try("%s", store.StaleHint(stale)).Says(fault.CopyOutdated)
}

// exportRows writes a CSV file for each table in which a customer has rows, as "warren register export" does.
func (h hooks) exportRows(ctx context.Context, customer host.Customer, write host.Archive) error {
	b, err := h.openCurrent(ctx)
	if err != nil {
		return err
	}

	tables := map[string][]*book.Row{}
	for row := range b.RowsIn(book.ScopeOf(customer.Code), "") {
		tables[row.Table] = append(tables[row.Table], row)
	}

	for name, rows := range tables {
		slices.SortStableFunc(rows, func(a, b *book.Row) int { return cmp.Compare(a.Name(), b.Name()) })
		content, err := export.Encode(b, rows, b.Table(name), "csv")
		if err != nil {
			return err
		}
		if err := write("register-"+name+".csv", content); err != nil {
			return err
		}
	}
	return nil
}

// listRemainingRows returns a single item that stands for all of a customer's rows that still have
// text in some version, or nothing if there are no such rows. The item's Name is the number of
// rows, and its Id grows with each change to them. Its End function erases the rows with their
// history.
func (h hooks) listRemainingRows(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	b, err := h.openCurrent(ctx)
	if err != nil {
		return nil, err
	}

	var newestSequence uint64
	change := store.Change{Cause: "erase"}
	for id, history := range b.Histories() {
		newest := history[0]
		hasText := !newest.Removed() || len(history) > 1
		if newest.Customer == customer.Code && hasText {
			change.Edits = append(change.Edits, book.Edit{Row: new(book.RowOf(id, newest)), Remove: true, Erase: true})
			newestSequence = max(newestSequence, newest.Batch.Sequence)
		}
	}

	if len(change.Edits) == 0 {
		return nil, nil
	}

	shown := &customerv1.OffboardingItem{Kind: "register", Name: strconv.Itoa(len(change.Edits)), Id: strconv.FormatUint(newestSequence, 10)}
	erase := func(ctx context.Context) error {
		_, err := h.register.Write(ctx, change)
		return err
	}
	return []host.Item{{Shown: shown, End: erase}}, nil
}
