package recordings

import (
	"context"
	"strconv"

	customerv1 "warren/api/warren/customer/v1"
	recordingv1 "warren/api/warren/recording/v1"
	"warren/node/host"
)

// left counts a customer's recordings in one item, whose Id changes when a new one is made. They are
// not exported with the customer's other things, since they may show secrets: Archive saves them apart.
func (r *Recordings) left(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	p, err := r.find(ctx, &recordingv1.FindRequest{Customers: []string{customer.Code}})
	if err != nil || len(p.recordings) == 0 {
		return nil, err
	}
	shown := &customerv1.OffboardingItem{Kind: "recordings", Name: strconv.Itoa(p.total), Id: p.recordings[0][0].GetId()}
	return []host.Item{{Shown: shown, End: customer.Erase}}, nil
}
