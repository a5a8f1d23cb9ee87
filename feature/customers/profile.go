package customers

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// The longest texts of a profile, in bytes.
const (
	maxName    = 200
	maxContact = 1000
)

// maxAnswerHours is the longest deadline for the answer to a ticket, which is 30 days.
const maxAnswerHours = 720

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
	setIfGiven(&p.Name, req.Name)
	setIfGiven(&p.Contact, req.Contact)
	setIfGiven(&p.Language, req.Language)
	setIfGiven(&p.Timezone, req.Timezone)
	setIfGiven(&p.AvailabilityTarget, req.AvailabilityTarget)
	setIfGiven(&p.AnswerHours, req.AnswerHours)
	setIfGiven(&p.CriticalAnswerHours, req.CriticalAnswerHours)
	if err := normalizeProfile(p); err != nil {
		return nil, err
	}
	if err := checkNameIsFree(code, p.GetName(), profiles); err != nil {
		return nil, err
	}
	return p, c.saveProfile(ctx, code, p)
}

// setIfGiven copies an optional field of a request.
func setIfGiven[T any](field, given *T) {
	if given != nil {
		*field = *given
	}
}

// normalizeProfile trims a profile's texts and puts its language into lower case. It refuses a profile
// with an invalid field.
func normalizeProfile(p *customerv1.Profile) error {
	p.Name = strings.TrimSpace(p.GetName())
	p.Contact = strings.TrimSpace(p.GetContact())
	p.Language = strings.ToLower(p.GetLanguage())
	_, zoneErr := time.LoadLocation(p.GetTimezone())
	switch target := p.GetAvailabilityTarget(); {
	case p.GetName() == "" || !identity.ValidText(p.GetName(), maxName):
		return fault.New(fault.Invalid, "a customer's name has to be one line of 1 to %d bytes", maxName).Try("--name 'Acme Ltd'")
	case !identity.ValidText(p.GetContact(), maxContact):
		return fault.New(fault.Invalid, "a contact has to be one line of at most %d bytes", maxContact).Try("a shorter one")
	case p.GetLanguage() != "" && p.GetLanguage() != "en" && p.GetLanguage() != "de":
		return fault.New(fault.Invalid, "reports cannot be written in the language %.20q", p.GetLanguage()).Try("--language en or de")
	case zoneErr != nil || p.GetTimezone() == "Local":
		return fault.New(fault.Invalid, "there is no time zone %.60q", p.GetTimezone()).Try("one like Europe/Berlin")
	case target != 0 && !(target > 1 && target <= 100):
		return fault.New(fault.Invalid, "the availability target is a percentage above 1 and up to 100, not %v", target).Try("--availability 99.5")
	}
	return checkDeadlines(p)
}

// checkDeadlines refuses deadlines for tickets that are too long, or that let critical tickets wait longest.
func checkDeadlines(p *customerv1.Profile) error {
	if longest := max(p.GetAnswerHours(), p.GetCriticalAnswerHours()); longest > maxAnswerHours {
		return fault.New(fault.Invalid, "an answer can be due within at most %d hours, not %d", maxAnswerHours, longest).Try("fewer hours, or 0 for the default")
	}

	usual := uint32(fleet.AnswerTime(p, false, false).Hours())
	if p.GetCriticalAnswerHours() > usual {
		return fault.New(fault.Invalid, "critical tickets would have %d hours for an answer, and the others only %d", p.GetCriticalAnswerHours(), usual).
			Try("a lower --critical-answer-hours, or a higher --answer-hours")
	}
	return nil
}

// checkNameIsFree refuses a name that another current customer has, since people may type a name in
// place of a code.
func checkNameIsFree(code, name string, profiles map[string]*customerv1.Profile) error {
	for otherCode, p := range profiles {
		if otherCode != code && p.GetOffboarded() == 0 && strings.EqualFold(p.GetName(), name) {
			return fault.New(fault.Conflict, "the customer %s is called %q already", otherCode, p.GetName()).Try("another name, or warren customers show %s", otherCode)
		}
	}
	return nil
}

// saveProfile signs a customer's profile. It keeps the field Erased of a former customer with that code,
// since a controller that has been down may have yet to carry out that erasure.
func (c *customers) saveProfile(ctx context.Context, code string, p *customerv1.Profile) error {
	stored, err := c.documents.Read(ctx, document.Customer, &code)
	if err != nil {
		return err
	}
	var former customerv1.Profile
	_ = proto.Unmarshal(stored.InForce().GetBody(), &former) // a profile that cannot be read orders no erasure
	p.Erased = former.GetErased()
	body, err := proto.Marshal(p)
	if err != nil {
		return err
	}
	_, err = c.documents.Write(ctx, document.Draft{Kind: document.Customer, Name: code, Customer: code, Body: body})
	return err
}
