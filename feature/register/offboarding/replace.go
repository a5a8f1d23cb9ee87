package offboarding

import (
	"context"
	"strings"

	customerv1 "warren/api/warren/customer/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/trust"
	"warren/feature/register/book"
	"warren/feature/register/store"
	"warren/mesh/identity"
	"warren/node/host"
)

// listReplacedRow returns at most one item: the component row of the machine old, which is being
// replaced. The item's End function points the row at the successor. If the successor has a stored
// row of its own, the item has no End function.
func (h hooks) listReplacedRow(ctx context.Context, old trust.Device, successor identity.NodeID) ([]host.Item, error) {
	b, err := h.openCurrent(ctx)
	if err != nil {
		return nil, err
	}
	row := findComponent(b, old)
	if row == nil {
		return nil, nil
	}

	shown := &customerv1.OffboardingItem{Kind: "register", Name: row.Name(), Id: row.ID.String(), Note: "stands for the new machine"}
	if successorRow := b.ComponentOfDevice(successor.String()); successorRow != nil && !successorRow.Automatic && successorRow.ID != row.ID {
		shown.Note = "stays as it is, since the new machine has the row " + successorRow.ID.String()
		return []host.Item{{Shown: shown}}, nil
	}

	move := func(ctx context.Context) error {
		edit := row.Set(map[string]string{"device": successor.String()})
		_, err := h.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}})
		return err
	}
	return []host.Item{{Shown: shown, End: move}}, nil
}

// findComponent returns the component of machine d, which may have been revoked. It prefers a row
// that somebody has stored. Otherwise it returns the automatic component, which is derived from the
// device, but only if some row links to that component. It returns nil if there is neither.
func findComponent(b *book.Book, d trust.Device) *book.Row {
	if row := b.ComponentOfDevice(d.ID.String()); row != nil && !row.Automatic {
		return row
	}

	// The Book does not index a revoked machine by its device ID, so search all rows.
	automatic := book.AutomaticRow(&registerv1.Facts{Device: d.ID.String(), Name: d.Name, Customer: identity.CustomerCode(d.Customer)})
	isLinked := false
	for row := range b.Rows("") {
		isStoredComponent := row.Table == book.Components && row.Customer == automatic.Customer && !row.Automatic
		if isStoredComponent && row.Get("device") == d.ID.String() {
			return row
		}
		isLinked = isLinked || strings.Contains(string(row.Fields), automatic.ID.String())
	}

	// An automatic component that has a history was stored once and has since been removed or
	// changed, so it is not brought back.
	if isLinked && len(b.History(automatic.ID)) == 0 {
		return &automatic
	}
	return nil
}
