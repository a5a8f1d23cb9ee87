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

// rows exports and erases the register's rows, for the admin who offboards a customer.
type rows struct{ register *store.Register }

// Feature declares the register's part of offboarding.
func Feature(register *store.Register) host.Feature {
	r := rows{register}
	return host.Feature{Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: r.left, Export: r.export, Replaced: r.rowOfReplaced}}
}

// open returns a Book that the controllers have just confirmed.
func (r rows) open(ctx context.Context) (*book.Book, error) {
	b, err := r.register.Open(ctx)
	if err != nil {
		return nil, err
	}
	stale := b.Freshness.GetStale()
	if stale == "" {
		return b, nil
	}
	return nil, fault.New(fault.Unavailable, "the customer's rows of the register are not known: %s", stale).Try("%s", store.StaleHint(stale))
}

// export writes a CSV file for each table in which a customer has rows, as "warren register export" does.
func (r rows) export(ctx context.Context, customer host.Customer, write host.Archive) error {
	b, err := r.open(ctx)
	if err != nil {
		return err
	}
	tables := map[string][]*book.Row{}
	for row := range b.In(book.ScopeOf(customer.Code), "") {
		tables[row.Table] = append(tables[row.Table], row)
	}
	for name, rows := range tables {
		slices.SortStableFunc(rows, func(a, b *book.Row) int { return cmp.Compare(a.Name(), b.Name()) })
		content, err := export.File(b, rows, b.Table(name), "csv")
		if err != nil {
			return err
		}
		if err := write("register-"+name+".csv", content); err != nil {
			return err
		}
	}
	return nil
}

// left returns one item for all of a customer's rows that still have text in some version. The item's
// Name is their number, and its Id grows with each change to them. Its End erases the rows with their
// history.
func (r rows) left(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	b, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	var revision uint64
	change := store.Change{Cause: "erase"}
	for id, history := range b.Histories() {
		newest := history[0]
		hasText := !newest.Removed() || len(history) > 1
		if newest.Customer == customer.Code && hasText {
			change.Edits = append(change.Edits, book.Edit{Row: new(book.RowOf(id, newest)), Remove: true, Erase: true})
			revision = max(revision, newest.Batch.Sequence)
		}
	}
	if len(change.Edits) == 0 {
		return nil, nil
	}
	shown := &customerv1.OffboardingItem{Kind: "register", Name: strconv.Itoa(len(change.Edits)), Id: strconv.FormatUint(revision, 10)}
	erase := func(ctx context.Context) error {
		_, err := r.register.Write(ctx, change)
		return err
	}
	return []host.Item{{Shown: shown, End: erase}}, nil
}
