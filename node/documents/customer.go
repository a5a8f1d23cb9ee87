package documents

import (
	"context"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// CustomerFor is the Customer of the draft that follows old, which may be nil. asked is a code,
// document.EveryCustomer, or empty for none. Where it is nil, a document stays whose it is, and a
// new one belongs to its author's customer if they see only one.
func (c *Client) CustomerFor(ctx context.Context, asked *string, old *fleetv1.DocumentVersion) (string, error) {
	visible := c.Caller.Visible(ctx)
	rules := c.View.Now().Policy
	switch {
	case asked == nil && old == nil && len(visible.Customers) == 1:
		return visible.Customers[0], nil
	case asked == nil || *asked == old.GetCustomer():
		return old.GetCustomer(), nil
	case *asked == "":
		return "", nil
	case !rules.HasBoundaries():
		return "", fault.New(fault.Invalid, "this mesh has no customers yet, so all technicians see everything").Try("again without --customer and --shared, or warren customers add")
	case *asked == document.EveryCustomer:
		return *asked, nil
	}
	code := identity.CustomerCode(*asked)
	if !rules.Declares(code) || !visible.Customer(code) {
		return "", fault.New(fault.NotFound, "there is no customer %.70q", *asked).Try("warren customers")
	}
	return code, nil
}

// hidden tells that a version is kept from a reader who sees only some customers. Whatever its
// kind, what bears no customer may name any, so only its author is shown it. Silences go by what
// they cover instead, and the provider's name and logo are for all.
func hidden(v *document.Version, reader fleet.Scope) bool {
	switch kind, _ := document.KindOf(v.Kind); {
	case kind.Of != "": // it goes with its job
		return false
	case kind.Delegable && reader.Name != "" && !reader.Admin:
		return !slices.Contains(reader.Manages, v.Customer)
	case !reader.Confined(), v.Author == reader.Name, v.Customer == document.EveryCustomer, forEveryTechnician(v.Kind), v.Kind == fleet.SilenceDocument:
		return false
	case v.Kind == document.Customer:
		return !reader.HasCustomer(v.Name)
	}
	return v.Customer == "" || !reader.HasCustomer(v.Customer)
}

// takesManagedName tells that a version is a source whose name ends in the code of a customer that
// the reader manages.
func takesManagedName(v *document.Version, reader fleet.Scope) bool {
	return v.Kind == document.Source && slices.ContainsFunc(reader.Manages, func(code string) bool { return strings.HasSuffix(v.Name, "-"+code) })
}
