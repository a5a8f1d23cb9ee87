package documents

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/fault"
)

// ListIfSupported is List, but gives nothing while a controller is too old for the kind, since no
// such document can have been stored then.
func (c *Client) ListIfSupported(ctx context.Context, kind string) ([]*fleetv1.DocumentVersion, error) {
	rules, _ := document.KindOf(kind)
	if len(c.View.ControllersBefore(rules.Since)) > 0 {
		return nil, nil
	}
	return c.List(ctx, kind)
}

// Deleting gives a function that deletes a document, unless that is gone by then.
func (c *Client) Deleting(v *fleetv1.DocumentVersion) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := c.Delete(ctx, v.GetKind(), v.GetName())
		if fault.KindOf(err) == fault.NotFound { // it has expired meanwhile
			return nil
		}
		return err
	}
}

// SignAnew makes the local caller the author of a document, unless it has changed since it was read.
func (c *Client) SignAnew(ctx context.Context, v *fleetv1.DocumentVersion) error {
	d := document.Draft{Kind: v.GetKind(), Name: v.GetName(), Customer: v.GetCustomer(), Body: v.GetBody()}
	if v.GetExpires() != 0 {
		d.Expires = time.UnixMilli(v.GetExpires())
	}
	w, err := c.NewWriter(ctx, d)
	if err != nil {
		return err
	}
	w.IfRevision = &v.Revision
	_, err = w.Write(ctx)
	return err
}
