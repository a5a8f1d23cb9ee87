package continuity

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/api/warren/continuity/v1/continuityv1connect"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/store"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/recovery"
)

// crisesEvery is how often an idle machine asks the controllers for crises, and keepEvery how often
// it asks for all that it keeps.
const crisesEvery, keepEvery = time.Minute, 5 * time.Minute

// service implements ContinuityService.
type service struct {
	keeper *keeper
	needs  Needs
}

// Feature serves ContinuityService, and keeps the plan's inputs current on the machines of the
// register's readers.
func Feature(r *store.Register, needs Needs) host.Feature {
	k := &keeper{Register: r}
	return host.Feature{
		Parts: func() ([]host.Part, error) {
			return []host.Part{r.RefreshPart(keptFile, crisesEvery, func(ctx context.Context) bool {
				return k.refreshIfDue(ctx, k.fetchers(needs))
			})}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(continuityv1connect.RegisterContinuityServiceHandler).Handler(service{k, needs}, l.Options()))}
		},
	}
}

func (s service) Get(ctx context.Context, req *continuityv1.ContinuityRequest) (*continuityv1.ContinuityPlan, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	k := s.keeper
	person, err := k.Host.Caller.Who(ctx)
	if err == nil {
		_, err = k.Rights(ctx)
	}
	if err != nil {
		return nil, err
	}
	in := inputs{Language: language, now: time.Now(), site: req.GetSite(), admin: person.Admin, seesAll: k.Host.Caller.Visible(ctx).All}
	in.needsRecoveryKey = !recovery.AdminOutlivesControllers(k.Host.Machine.Trust())
	var secrets *continuityv1.ListSecretsResponse
	var secretsErr error
	var fetching sync.WaitGroup
	fetching.Go(func() { in.kept, in.parts = k.refresh(ctx, k.fetchers(s.needs), directory.OptionalWait) })
	fetching.Go(func() {
		secrets, secretsErr = s.needs.Secrets.List(ctx, &continuityv1.ListSecretsRequest{})
	})
	in.book, in.scope, err = k.OpenFor(ctx, req.GetCustomer())
	fetching.Wait()
	if err != nil {
		return nil, err
	}
	in.secrets = secrets.GetSecrets()
	in.parts[registerPart] = in.book.Freshness
	in.parts[secretsPart] = secrets.GetFreshness()
	if secretsErr != nil {
		in.parts[secretsPart] = &registerv1.Freshness{Stale: fault.Of(secretsErr).Message}
	}
	in.customers = k.Host.Records.Customers(ctx)

	answer, err := compose(in)
	if err != nil {
		return nil, err
	}
	document := in.document(answer)
	if req.GetFormat() == "text" {
		for i, section := range document.Sections {
			document.Sections[i] = narrow(section)
		}
	}
	answer.Report, err = document.Render(cmp.Or(req.GetFormat(), "csv"), language, k.Host.Machine.MeshName, in.now)
	if err == nil && req.GetFormat() == "" {
		answer.Report.Content = nil
	}
	return answer, err
}

// document lays the plan out as a report. The report's sheet, which is its CSV, has the gaps.
func (in inputs) document(plan *continuityv1.ContinuityPlan) report.Document {
	gaps := report.Section{Title: in.T("Gaps", "Lücken"), Heading: []string{in.T("What is missing", "Was fehlt"), in.T("What to do", "Was zu tun ist")}}
	namesCustomers := slices.ContainsFunc(plan.GetGaps(), func(g *continuityv1.Gap) bool { return g.GetCustomer() != "" })
	if namesCustomers {
		gaps.Heading = append([]string{in.T("Customer", "Kunde")}, gaps.Heading...)
	}
	for _, g := range plan.GetGaps() {
		row := []string{g.GetText(), g.GetRemedy()}
		if namesCustomers {
			row = append([]string{g.GetCustomer()}, row...)
		}
		gaps.Rows = append(gaps.Rows, row)
	}
	document := report.Document{
		Name: "continuity", Title: in.T("Continuity plan", "Notfallplan"), Warnings: plan.GetWarnings(), Sections: []report.Section{gaps}, Sheet: gaps,
		Summary: in.T("The plan has %s.", "Der Plan hat %s.", in.Count(len(plan.GetGaps()), "gap", "Lücke", "Lücken")), Selection: in.site,
	}
	if in.scope.Only {
		document.Selection = joinNonEmpty(" · ", in.customerName(in.scope.Customer), in.site)
	}
	for _, s := range plan.GetSections() {
		section := report.Section{Title: joinNonEmpty(": ", s.GetChapter(), s.GetTitle()), Heading: s.GetHeadings()}
		for _, line := range s.GetLines() {
			section.Rows = append(section.Rows, line.GetCells())
		}
		document.Sections = append(document.Sections, section)
	}
	return document
}
