package settings

import (
	"context"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/fleet/receivers"
	"warren/mesh/identity"
)

// prepareFile converts a valid receivers file into the form that controllers read. It normalises
// the spelling of values, resolves the names of sites and customers, and records since when each
// receiver gets tickets. customer is the code of the customer whose own file it is, or empty for
// the mesh's file.
func (e *Editor) prepareFile(ctx context.Context, file *receivers.File, customer string, old fileInForce) error {
	file.NormaliseValues()
	if file.HasPlaces() {
		places, err := e.listPlaces(ctx, customer)
		if err != nil {
			return err
		}
		file.ResolvePlaces(places)
	}
	file.SetTicketsSince(old.File, old.readAt)
	return nil
}

// listPlaces returns the sites and customers that the caller may see. If onlyCustomer is not empty,
// it returns only that customer and its sites.
func (e *Editor) listPlaces(ctx context.Context, onlyCustomer string) (*receivers.Places, error) {
	visible := e.Caller.Visible(ctx)
	isWanted := func(customer string) bool {
		return visible.Customer(customer) && (onlyCustomer == "" || identity.SameCustomer(customer, onlyCustomer))
	}

	places := receivers.NewPlaces()
	for d := range e.View.Now().Log.Devices() {
		if !d.Revoked && isWanted(d.Customer) {
			places.AddDevice(d.Site, d.Customer)
		}
	}

	sources, err := e.List(ctx, document.Source)
	if err != nil {
		return nil, err
	}
	for _, v := range sources {
		var source agentlessv1.Source
		if proto.Unmarshal(v.GetBody(), &source) == nil && isWanted(source.GetCustomer()) {
			places.AddDevice(source.GetSite(), source.GetCustomer())
		}
	}

	profiles, err := e.List(ctx, document.Customer)
	for _, v := range profiles {
		var profile customerv1.Profile
		if proto.Unmarshal(v.GetBody(), &profile) == nil && profile.GetOffboarded() == 0 && isWanted(v.GetName()) {
			places.AddCustomer(v.GetName(), profile.GetName())
		}
	}
	return places, err
}
