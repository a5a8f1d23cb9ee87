package secrets

import (
	"context"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/node/host"
)

// secretsOfCustomer lists the secrets of a customer who leaves, each with the step that deletes it.
func (k *keeper) secretsOfCustomer(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	versions, err := k.Host.Documents.List(ctx, document.Secret)
	if err != nil {
		return nil, err
	}
	for _, v := range versions {
		if v.GetCustomer() == customer.Code {
			shown := &customerv1.OffboardingItem{Kind: document.Secret, Name: v.GetName()}
			items = append(items, host.Item{Shown: shown, End: k.Host.Documents.Deleting(v)})
		}
	}
	return items, nil
}
