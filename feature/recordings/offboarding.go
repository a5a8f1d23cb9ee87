package recordings

import (
	"context"
	"strconv"

	customerv1 "warren/api/warren/customer/v1"
	recordingv1 "warren/api/warren/recording/v1"
	"warren/node/host"
)

// remainingRecordings returns one offboarding item that stands for all of a customer's recordings,
// or no item if there are none. The item's Id changes when a new recording is made.
//
// Recordings are not part of the customer's export, because they may show secrets. Archive saves
// them separately.
func (r *Recordings) remainingRecordings(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	p, err := r.findRecordings(ctx, &recordingv1.FindRequest{Customers: []string{customer.Code}})
	if err != nil || len(p.recordings) == 0 {
		return nil, err
	}
	shown := &customerv1.OffboardingItem{Kind: "recordings", Name: strconv.Itoa(p.total), Id: p.recordings[0][0].GetId()}
	return []host.Item{{Shown: shown, End: customer.Erase}}, nil
}
