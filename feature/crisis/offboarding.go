package crisis

import (
	"context"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/node/host"
)

// offboardingItems lists the crisis of a customer who is leaving. Offboarding ends the crisis only
// after the customer's jobs, because the crisis may be holding them back.
func (c *crises) offboardingItems(ctx context.Context, customer host.Customer) (items []host.Item, _ error) {
	all, err := c.documents.List(ctx, document.Crisis)
	if err != nil {
		return nil, err
	}

	for _, v := range all {
		if v.GetCustomer() == customer.Code {
			shown := &customerv1.OffboardingItem{Kind: document.Crisis, Name: customer.Code}
			items = append(items, host.Item{Shown: shown, End: c.documents.Deleting(v)})
		}
	}
	return items, nil
}
