package documents

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// A service provider's mesh keeps its customers apart. A signed document, such as a saved search,
// belongs to one customer, is shared with every customer, or has no customer. A technician who may
// see only some customers is "confined", and one who administers a customer is its manager.

// CustomerFor returns the customer that a document's next version belongs to. old is the current
// version, or nil. requested is a customer's code, document.EveryCustomer, or empty for none. If it
// is nil, an existing document keeps its customer, and a new document belongs to its author's
// customer if the author sees only one.
func (c *Client) CustomerFor(ctx context.Context, requested *string, old *fleetv1.DocumentVersion) (string, error) {
	visible := c.Caller.Visible(ctx)
	meshPolicy := c.View.Now().Policy
	switch {
	case requested == nil && old == nil && len(visible.Customers) == 1:
		return visible.Customers[0], nil
	case requested == nil || *requested == old.GetCustomer():
		return old.GetCustomer(), nil
	case *requested == "":
		return "", nil
	case !meshPolicy.HasBoundaries(): // the policy declares no customers
		return "", fault.New(fault.Invalid, "this mesh has no customers yet, so all technicians see everything").Try("again without --customer and --shared, or warren customers add")
	case *requested == document.EveryCustomer:
		return *requested, nil
	}

	code := identity.CustomerCode(*requested)
	if !meshPolicy.Declares(code) || !visible.Customer(code) {
		return "", fault.New(fault.NotFound, "there is no customer %.70q", *requested).Try("warren customers").Says(fault.NoSuchName, *requested)
	}
	return code, nil
}

// OnlyCustomer returns the code of the customer that all labels stand for, or "" if there is no such
// customer. The audit log files a document under the customer that its draft names.
func OnlyCustomer(labels ...string) string {
	if len(labels) == 0 || slices.ContainsFunc(labels, func(label string) bool { return !identity.SameCustomer(label, labels[0]) }) {
		return ""
	}
	if code := identity.CustomerCode(labels[0]); identity.ValidName(code) {
		return code
	}
	return ""
}

// CustomerOfSite returns the code in a site's name, such as "acme/Main Office", or "".
func CustomerOfSite(site string) string {
	if code, _, ok := strings.Cut(site, "/"); ok {
		return code
	}
	return ""
}

// SourceDraft returns the draft of the document that holds a polling source.
func (c *Client) SourceDraft(source *agentlessv1.Source) (document.Draft, error) {
	body, err := proto.MarshalOptions{Deterministic: true}.Marshal(source)
	draft := document.Draft{Kind: document.Source, Name: source.GetName(), Body: body}
	// An older controller shows managers every source whose document names their customer.
	if source.GetDelegated() || len(c.View.ControllersBefore(command.FiledSourcesSince)) == 0 {
		draft.Customer = OnlyCustomer(source.GetCustomer())
	}
	return draft, err
}

// isAdminsSource reports whether v is a polling source that no manager has added.
func isAdminsSource(v *document.Version) bool {
	if v.Kind != document.Source || v.Deleted {
		return false
	}
	var source agentlessv1.Source
	return proto.Unmarshal(v.Body, &source) != nil || !source.GetDelegated()
}

// isHiddenFrom reports whether a version of a document is hidden from a reader.
func isHiddenFrom(v *document.Version, reader fleet.Scope) bool {
	switch kind, _ := document.KindOf(v.Kind); {
	case kind.Of != "": // an attachment is visible if the job that it belongs to is
		return false
	case kind.Delegable && kind.Readers == document.Admins && reader.Name != "" && !reader.Admin:
		// Of the kinds that admins delegate, a manager sees only the managed customers' documents.
		return !slices.Contains(reader.Manages, v.Customer) || isAdminsSource(v)
	case !reader.Confined(), v.Author == reader.Name, v.Customer == document.EveryCustomer:
		return false
	case forEveryTechnician(v.Kind): // such as the provider's name and logo
		return false
	case v.Kind == document.Job: // others read it through JobStoreService
		return true
	case v.Kind == fleet.SilenceDocument: // filtered separately, by the machines that it covers
		return false
	case v.Kind == document.Customer: // a customer's profile is named by the customer's code
		return !reader.HasCustomer(v.Name)
	}

	// A document without a customer may mention any customer, so it is hidden too.
	return v.Customer == "" || !reader.HasCustomer(v.Customer)
}

// mayKnowName reports whether the reader is told the name of a hidden version. That goes for a polling
// source whose name ends in the code of a customer that they manage, so that they know it is in use,
// and for the request of a customer that they see, whose alert has the name too.
func mayKnowName(v *document.Version, reader fleet.Scope) bool {
	if v.Kind == document.Request {
		return reader.HasCustomer(v.Customer)
	}
	return v.Kind == document.Source && slices.ContainsFunc(reader.Manages, func(code string) bool { return strings.HasSuffix(v.Name, "-"+code) })
}
