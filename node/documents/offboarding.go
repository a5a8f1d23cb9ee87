package documents

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/fault"
)

// These helpers serve offboarding, which deletes or takes over the signed documents (settings) of a
// departing customer or technician.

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

// SigningWith returns a function that is SignAnew for a document with another body.
func (c *Client) SigningWith(v *fleetv1.DocumentVersion, body proto.Message) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		changed := proto.CloneOf(v)
		if changed.Body, err = proto.Marshal(body); err != nil {
			return err
		}
		return c.SignAnew(ctx, changed)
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

// IsByAdmin reports whether the author of a version is an admin today. Only then can another admin sign it
// again without making it count for more than it does.
func (c *Client) IsByAdmin(v *fleetv1.DocumentVersion) bool {
	author, _ := c.View.Now().Log.Technician(v.GetAuthorKey())
	return author.Admin && !author.Revoked && !author.Ended(time.Now())
}
