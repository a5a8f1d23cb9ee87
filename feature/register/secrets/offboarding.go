package secrets

import (
	"context"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/node/host"
)

// secretsOfCustomer returns one item for each secret of a customer who is being offboarded. An
// item's End function deletes the secret.
func (v *vault) secretsOfCustomer(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	versions, err := v.Host.Documents.List(ctx, document.Secret)
	if err != nil {
		return nil, err
	}
	for _, version := range versions {
		if version.GetCustomer() == customer.Code {
			shown := &customerv1.OffboardingItem{Kind: document.Secret, Name: version.GetName()}
			items = append(items, host.Item{Shown: shown, End: v.Host.Documents.Deleting(version)})
		}
	}
	return items, nil
}
