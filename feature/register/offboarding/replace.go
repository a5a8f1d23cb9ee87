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

// rowOfReplaced lists the component of a machine that is being replaced. Its End makes the row stand for
// the successor.
func (r rows) rowOfReplaced(ctx context.Context, old trust.Device, successor identity.NodeID) ([]host.Item, error) {
	b, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	row := findComponent(b, old)
	if row == nil {
		return nil, nil
	}

	shown := &customerv1.OffboardingItem{Kind: "register", Name: row.Name(), Id: row.ID.String(), Note: "stands for the new machine"}
	if own := b.OfDevice(successor.String()); own != nil && !own.Automatic && own.ID != row.ID {
		shown.Note = "stays as it is, since the new machine has the row " + own.ID.String()
		return []host.Item{{Shown: shown}}, nil
	}
	move := func(ctx context.Context) error {
		edit := row.Set(map[string]string{"device": successor.String()})
		_, err := r.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}})
		return err
	}
	return []host.Item{{Shown: shown, End: move}}, nil
}

// findComponent returns the typed row of a machine that may have been revoked, or else its automatic
// component if a row links to that. Otherwise it returns nil.
func findComponent(b *book.Book, d trust.Device) *book.Row {
	if row := b.OfDevice(d.ID.String()); row != nil && !row.Automatic {
		return row
	}

	automatic := book.Automatic(&registerv1.Facts{Device: d.ID.String(), Name: d.Name, Customer: identity.CustomerCode(d.Customer)})
	isLinked := false
	for row := range b.Rows("") {
		isStoredComponent := row.Table == book.Components && row.Customer == automatic.Customer && !row.Automatic
		if isStoredComponent && row.Get("device") == d.ID.String() {
			return row
		}
		isLinked = isLinked || strings.Contains(string(row.Fields), automatic.ID.String())
	}
	if isLinked && len(b.History(automatic.ID)) == 0 {
		return &automatic
	}
	return nil
}
