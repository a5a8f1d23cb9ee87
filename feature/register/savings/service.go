package savings

import (
	"context"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/node/host"
)

// service implements SavingsService.
type service struct{ register *store.Register }

// Feature returns the feature that serves SavingsService in the local API.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterSavingsServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

// startSurvey opens the register for the local caller of ctx, and returns a survey without
// machines.
func (s service) startSurvey(ctx context.Context, customer string) (*survey, error) {
	b, scope, err := s.register.OpenFor(ctx, customer)
	return newSurvey(&s.register.Host, b, scope, time.Now()), err
}

// Savings implements SavingsService. It returns the savings report.
func (s service) Savings(ctx context.Context, req *registerv1.SavingsRequest) (*registerv1.SavingsResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	v, err := s.startSurvey(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	v.Language = language
	v.findMachines(ctx)
	v.measureLoads(ctx)

	idle, oversized := v.findUnderused()
	seats := v.countSeats(ctx, v.heldLicences())
	unused, tooFew := v.seatFindings(seats)
	repeated := v.findRepeatedCommands(ctx)
	groups := []*group{idle, oversized, unused, tooFew, v.findOverlaps(), v.findVirtualisable(), v.findReplaceableDesktops(), repeated}
	return v.buildResponse(groups, req)
}

// Seats implements SavingsService. It returns how the seats of one licence are used.
func (s service) Seats(ctx context.Context, req *registerv1.RowName) (*registerv1.LicenceSeats, error) {
	v, err := s.startSurvey(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := v.Find(v.scope, book.Contracts, req.GetRow())
	if err != nil {
		return nil, err
	}

	if !impact.IsLicence(row) {
		return &registerv1.LicenceSeats{Freshness: v.Freshness}, nil
	}
	if !v.holdsContract(row) {
		return &registerv1.LicenceSeats{Licence: true, Programs: programsOf(row), Seats: seatsOf(row), Lapsed: true, Freshness: v.Freshness}, nil
	}

	v.scope = book.ScopeOf(row.Customer)
	v.findMachines(ctx)

	// Licences for the same programs share the machines, so they are counted together.
	var samePool []*book.Row
	for _, licence := range v.heldLicences() {
		if poolKey(licence) == poolKey(row) {
			samePool = append(samePool, licence)
		}
	}

	seats := v.countSeats(ctx, samePool)[row]
	seats.Freshness = v.Freshness
	return seats, nil
}
