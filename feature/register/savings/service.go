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

// Feature serves SavingsService.
func Feature(r *store.Register) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterSavingsServiceHandler).Handler(service{r}, l.Options()))}
	}}
}

func (s service) open(ctx context.Context, customer string) (*survey, error) {
	b, scope, err := s.register.OpenFor(ctx, customer)
	return newSurvey(&s.register.Host, b, scope, time.Now()), err
}

func (s service) Savings(ctx context.Context, req *registerv1.SavingsRequest) (*registerv1.SavingsResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	v, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	v.Language = language
	v.findMachines(ctx)
	v.measure(ctx)
	idle, oversized := v.underused()
	unused, tooFew := v.seatFindings(v.countSeats(ctx, v.licences()))
	groups := []*group{idle, oversized, unused, tooFew, v.overlaps(), v.virtualisable(), v.desktops(), v.repeated(ctx)}
	return v.answer(groups, req)
}

func (s service) Seats(ctx context.Context, req *registerv1.RowName) (*registerv1.LicenceSeats, error) {
	v, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	row, err := v.Find(v.scope, book.Contracts, req.GetRow())
	if err != nil {
		return nil, err
	}
	out := &registerv1.LicenceSeats{Licence: impact.IsLicence(row)}
	switch {
	case !out.GetLicence():
	case !v.holds(row):
		out.Programs = programsOf(row)
		out.Seats = seatsOf(row)
		out.Lapsed = true
	default:
		v.scope = book.ScopeOf(row.Customer)
		v.findMachines(ctx)
		var same []*book.Row
		for _, l := range v.licences() {
			if poolOf(l) == poolOf(row) {
				same = append(same, l)
			}
		}
		out = v.countSeats(ctx, same)[row]
	}
	out.Freshness = v.Freshness
	return out, nil
}
