package customers

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
)

// These are the limits of a profile's texts, in bytes.
const (
	maxNameLength    = 200
	maxContactLength = 1000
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
	// HasBoundaries is false until the policy declares its first customer.
	if !c.view.Now().Policy.HasBoundaries() {
		return nil, fault.New(fault.NotFound, "%s is only a label so far", code).Try("warren customers add %s", code).Says(fault.OnlyALabel, code)
	}

	profiles, err := c.records.Profiles(ctx)
	if err != nil {
		return nil, err
	}
	return c.editProfile(ctx, code, false, func(p *customerv1.Profile) error {
		p.Name = cmp.Or(p.GetName(), code)
		if seen := req.GetSeen(); seen != nil && overwritesNewerChange(req, seen, p) {
			return documents.Overtaken("somebody else has changed the same setting of the customer %s meanwhile", code)
		}
		setGivenFields(p, req)
		if err := normalizeProfile(p); err != nil {
			return err
		}
		return checkNameIsFree(code, p.GetName(), profiles)
	})
}

func setGivenFields(p *customerv1.Profile, req *customerv1.SetCustomerRequest) {
	setIfGiven(&p.Name, req.Name)
	setIfGiven(&p.Contact, req.Contact)
	setIfGiven(&p.Language, req.Language)
	setIfGiven(&p.Timezone, req.Timezone)
	setIfGiven(&p.AvailabilityTarget, req.AvailabilityTarget)
	setIfGiven(&p.AnswerHours, req.AnswerHours)
	setIfGiven(&p.CriticalAnswerHours, req.CriticalAnswerHours)
}

// overwritesNewerChange reports whether a request sets a field that somebody else has changed
// meanwhile. seen is the profile that the client had read, and inForce is the current one. The
// request's fields have the same names as the profile's.
func overwritesNewerChange(req *customerv1.SetCustomerRequest, seen, inForce *customerv1.Profile) bool {
	for given := range req.ProtoReflect().Range {
		field := seen.ProtoReflect().Descriptor().Fields().ByName(given.Name())
		if field != nil && !seen.ProtoReflect().Get(field).Equal(inForce.ProtoReflect().Get(field)) {
			return true
		}
	}
	return false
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
	case p.GetName() == "":
		return fault.New(fault.Invalid, "a customer's name has to be one line of 1 to %d bytes", maxNameLength).Try("--name 'Acme Ltd'").Says(fault.TextMissing)
	case !identity.ValidText(p.GetName(), maxNameLength):
		return fault.New(fault.Invalid, "a customer's name has to be one line of 1 to %d bytes", maxNameLength).Try("--name 'Acme Ltd'").
			Says(fault.TextTooLong, strconv.Itoa(maxNameLength))
	case !identity.ValidText(p.GetContact(), maxContactLength):
		return fault.New(fault.Invalid, "a contact has to be one line of at most %d bytes", maxContactLength).Try("a shorter one").
			Says(fault.TextTooLong, strconv.Itoa(maxContactLength))
	case p.GetLanguage() != "" && p.GetLanguage() != "en" && p.GetLanguage() != "de":
		return fault.New(fault.Invalid, "reports cannot be written in the language %.20q", p.GetLanguage()).Try("--language en or de")
	case zoneErr != nil || p.GetTimezone() == "Local":
		return fault.New(fault.Invalid, "there is no time zone %.60q", p.GetTimezone()).Try("one like Europe/Berlin").Says(fault.BadTimeZone, p.GetTimezone())
	case target != 0 && !(target > 1 && target <= 100):
		return fault.New(fault.Invalid, "the availability target is a percentage above 1 and up to 100, not %v", target).Try("--availability 99.5").
			Says(fault.BadAvailability)
	}
	return checkDeadlines(p)
}

// checkDeadlines refuses deadlines for tickets that are too long, or that give critical tickets
// more time than others.
func checkDeadlines(p *customerv1.Profile) error {
	if longest := max(p.GetAnswerHours(), p.GetCriticalAnswerHours()); longest > maxAnswerHours {
		return fault.New(fault.Invalid, "an answer can be due within at most %d hours, not %d", maxAnswerHours, longest).Try("fewer hours, or 0 for the default").
			Says(fault.BadAnswerHours, strconv.Itoa(maxAnswerHours))
	}

	usual := uint32(fleet.AnswerTime(p, false, false).Hours())
	if p.GetCriticalAnswerHours() > usual {
		return fault.New(fault.Invalid, "critical tickets would have %d hours for an answer, and the others only %d", p.GetCriticalAnswerHours(), usual).
			Try("a lower --critical-answer-hours, or a higher --answer-hours").Says(fault.CriticalSlower)
	}
	return nil
}

// checkNameIsFree refuses a name that another current customer has. It also refuses a name that
// equals another customer's code, and the reverse, since users may type a name in place of a code.
func checkNameIsFree(code, name string, profiles map[string]*customerv1.Profile) error {
	for otherCode, p := range profiles {
		switch {
		// The customer's own profile and those of former customers cannot conflict.
		case otherCode == code || p.GetOffboarded() != 0:
		case strings.EqualFold(p.GetName(), name):
			return fault.New(fault.Conflict, "the customer %s is called %q already", otherCode, p.GetName()).Try("another name, or warren customers show %s", otherCode).
				Says(fault.NameInUse, p.GetName())
		case otherCode == name:
			return fault.New(fault.Conflict, "%q is the code of another customer", name).Try("another name").Says(fault.NameInUse, name)
		case p.GetName() == code:
			return fault.New(fault.Conflict, "%q is the name of the customer %s", code, otherCode).Try("another code, or warren customers set %s --name NAME", otherCode).
				Says(fault.NameInUse, code)
		}
	}
	return nil
}

// editProfile passes a customer's profile to edit, and signs and returns the result. If the
// customer has no profile yet, edit gets an empty one.
func (c *customers) editProfile(ctx context.Context, code string, dryRun bool, edit func(*customerv1.Profile) error) (*customerv1.Profile, error) {
	w, err := c.documents.NewWriter(ctx, document.Draft{Kind: document.Customer, Name: code, Customer: code})
	if err != nil {
		return nil, err
	}
	w.DryRun = dryRun
	p := &customerv1.Profile{}
	return p, w.EditMessage(ctx, p, func() error { return edit(p) })
}
