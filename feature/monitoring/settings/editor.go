package settings

import (
	"context"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/documents"
	"warren/node/host"
)

// Editor reads and changes the alert settings. Its Client has to be set before the first call.
type Editor struct{ *documents.Client }

// ReceiversKind returns the functions with which DocumentService reads, replaces and deletes the
// receivers file.
func (e *Editor) ReceiversKind() host.DocumentKind {
	return host.DocumentKind{
		Get: e.Receivers,
		Put: func(ctx context.Context, text []byte, ifRevision *uint64, dryRun bool) (*fleetv1.PutDocumentResponse, error) {
			customer, err := e.resolveFileOwner(ctx, "")
			if err != nil {
				return nil, err
			}
			file, err := e.putFile(ctx, customer, text, nil, ifRevision, dryRun)
			return &fleetv1.PutDocumentResponse{
				Revision: file.GetRevision(), Warnings: file.GetWarnings(), Before: file.GetBefore(), Text: file.GetText(), Unchanged: file.GetUnchanged(),
			}, err
		},
		Delete: e.DeleteReceivers,
	}
}

// Left lists the alert settings that remain of a customer who is being offboarded. Ending the first
// item removes them all.
func (e *Editor) Left(ctx context.Context, customer host.Customer) ([]host.Item, error) {
	found, err := e.dropCustomer(ctx, customer.Code, true)
	if err != nil || found.thresholds+found.documents+found.routes+len(found.receivers) == 0 {
		return nil, err
	}

	items := []host.Item{{
		Shown: &customerv1.OffboardingItem{Kind: "alerts", Name: customer.Code},
		End: func(ctx context.Context) error {
			_, err := e.dropCustomer(ctx, customer.Code, false)
			return err
		},
	}}
	for _, name := range found.receivers {
		items = append(items, host.Item{
			Shown: &customerv1.OffboardingItem{Kind: "receiver", Name: name},
			End:   func(context.Context) error { return nil }, // the first item removes the receivers too
		})
	}
	return items, nil
}
