package documents

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/fault"
)

// These helpers serve offboarding, which deletes or takes over the signed documents (settings) of a
// departing customer or technician.

// ListIfSupported returns the current documents of a kind. It returns nothing while any controller
// is too old for the kind, since no such document can have been stored then.
func (c *Client) ListIfSupported(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	rules, _ := document.KindOf(kind)
	tooOld := c.View.ControllersBefore(rules.Since)
	if len(tooOld) > 0 {
		return nil, nil
	}
	return c.List(ctx, kind)
}

// Deleting returns a function that deletes a document, and that succeeds if it is already gone.
func (c *Client) Deleting(v *fleetv1.DocumentVersion) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.Delete(ctx, v.GetKind(), v.GetName())
		if fault.KindOf(err) == fault.NotFound { // it has expired meanwhile
			return nil
		}
		return err
	}
}

// SignAnew signs a document again, which makes the local caller its author. It fails if the
// document has changed since it was read.
func (c *Client) SignAnew(ctx context.Context, v *fleetv1.DocumentVersion) error {
	d := document.Draft{Kind: v.GetKind(), Name: v.GetName(), Customer: v.GetCustomer(), Body: v.GetBody()}
	if v.GetExpires() != 0 {
		d.Expires = time.UnixMilli(v.GetExpires())
	}

	_, err := c.Write(ctx, d, &v.Revision)
	return err
}
