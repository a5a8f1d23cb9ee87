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

// CustomerFor returns the customer that a document's next version belongs to. old is the current
// version, or nil. requested is a customer's code, document.EveryCustomer, or empty for none. If it
// is nil, an existing document keeps its customer, and a new document belongs to its author's
// customer if the author sees only one.
func (c *Client) CustomerFor(ctx context.Context, requested *string, old *fleetv1.DocumentVersion) (string, error) {
	visible := c.Caller.Visible(ctx)
	rules := c.View.Now().Policy
	switch {
	case requested == nil && old == nil && len(visible.Customers) == 1:
		return visible.Customers[0], nil
	case requested == nil || *requested == old.GetCustomer():
		return old.GetCustomer(), nil
	case *requested == "":
		return "", nil
	case !rules.HasBoundaries():
		return "", fault.New(fault.Invalid, "this mesh has no customers yet, so all technicians see everything").Try("again without --customer and --shared, or warren customers add")
	case *requested == document.EveryCustomer:
		return *requested, nil
	}

	code := identity.CustomerCode(*requested)
	if !rules.Declares(code) || !visible.Customer(code) {
		return "", fault.New(fault.NotFound, "there is no customer %.70q", *requested).Try("warren customers")
	}
	return code, nil
}

// isHiddenFrom reports whether a version is hidden from a reader who sees only some customers. A
// document without a customer may mention any customer, so only its author sees it. The exceptions
// are silences, whose visibility depends on what they cover, and the provider's name and logo,
// which everybody sees.
func isHiddenFrom(v *document.Version, reader fleet.Scope) bool {
	switch kind, _ := document.KindOf(v.Kind); {
	case kind.Of != "": // it is visible if the job that it belongs to is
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

// takesManagedName reports whether a version is a source whose name ends in the code of a customer
// that the reader manages.
func takesManagedName(v *document.Version, reader fleet.Scope) bool {
	return v.Kind == document.Source && slices.ContainsFunc(reader.Manages, func(code string) bool { return strings.HasSuffix(v.Name, "-"+code) })
}
