package customers

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Bounds of a profile's texts, in bytes.
const maxName, maxContact = 200, 1000

// Set implements CustomerService.
func (s service) Set(ctx context.Context, req *customerv1.SetCustomerRequest) (*customerv1.Profile, error) {
	c := s.customers
	if _, err := c.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	code, err := c.records.Customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	if !c.view.Now().Policy.HasBoundaries() {
		return nil, fault.New(fault.NotFound, "%s is only a label so far", code).Try("warren customers add %s", code)
	}
	profiles, err := c.records.Profiles(ctx)
	if err != nil {
		return nil, err
	}
	p := cmp.Or(profiles[code], &customerv1.Profile{Name: code})
	p.Name, p.Contact = *cmp.Or(req.Name, &p.Name), *cmp.Or(req.Contact, &p.Contact)
	p.Language, p.Timezone = *cmp.Or(req.Language, &p.Language), *cmp.Or(req.Timezone, &p.Timezone)
	p.AvailabilityTarget = *cmp.Or(req.AvailabilityTarget, &p.AvailabilityTarget)
	if err := cmp.Or(tidy(p), unique(code, p.GetName(), profiles)); err != nil {
		return nil, err
	}
	return p, c.save(ctx, code, p)
}

// tidy trims a profile's texts, and refuses what cannot be signed.
func tidy(p *customerv1.Profile) error {
	p.Name = strings.TrimSpace(p.GetName())
	p.Contact = strings.TrimSpace(p.GetContact())
	p.Language = strings.ToLower(p.GetLanguage())
	_, noZone := time.LoadLocation(p.GetTimezone())
	switch target := p.GetAvailabilityTarget(); {
	case p.GetName() == "" || !identity.ValidText(p.GetName(), maxName):
		return fault.New(fault.Invalid, "a customer's name has to be one line of 1 to %d bytes", maxName).Try("--name 'Acme Ltd'")
	case !identity.ValidText(p.GetContact(), maxContact):
		return fault.New(fault.Invalid, "a contact has to be one line of at most %d bytes", maxContact).Try("a shorter one")
	case p.GetLanguage() != "" && p.GetLanguage() != "en" && p.GetLanguage() != "de":
		return fault.New(fault.Invalid, "reports cannot be written in the language %.20q", p.GetLanguage()).Try("--language en or de")
	case noZone != nil || p.GetTimezone() == "Local":
		return fault.New(fault.Invalid, "there is no time zone %.60q", p.GetTimezone()).Try("one like Europe/Berlin")
	case target != 0 && !(target > 1 && target <= 100):
		return fault.New(fault.Invalid, "the availability target is a percentage above 1 and up to 100, not %v", target).Try("--availability 99.5")
	}
	return nil
}

// unique refuses a name that another customer has, since people may type it for the code.
func unique(code, name string, profiles map[string]*customerv1.Profile) error {
	for other, p := range profiles {
		if other != code && p.GetOffboarded() == 0 && strings.EqualFold(p.GetName(), name) {
			return fault.New(fault.Conflict, "the customer %s is called %q already", other, p.GetName()).Try("another name, or warren customers show %s", other)
		}
	}
	return nil
}

// save keeps the erasure of a former customer with that code, since a controller that has been down
// may have yet to carry it out.
func (c *customers) save(ctx context.Context, code string, p *customerv1.Profile) error {
	stored, err := c.documents.Read(ctx, document.Customer, &code)
	if err != nil {
		return err
	}
	var former customerv1.Profile
	_ = proto.Unmarshal(stored.InForce().GetBody(), &former) // one that cannot be read erases nothing
	p.Erased = former.GetErased()
	body, err := proto.Marshal(p)
	if err != nil {
		return err
	}
	_, err = c.documents.Write(ctx, document.Draft{Kind: document.Customer, Name: code, Customer: code, Body: body})
	return err
}
