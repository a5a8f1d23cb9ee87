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

// crisesInterval is how often an idle machine asks the controllers for crises. refreshInterval is
// how often it refreshes all cached answers.
const crisesInterval, refreshInterval = time.Minute, 5 * time.Minute

// service implements ContinuityService.
type service struct {
	cache *answerCache
	needs Needs
}

// Feature serves ContinuityService. On the machines of technicians who may read the register, it
// also keeps the plan's inputs current.
func Feature(r *store.Register, needs Needs) host.Feature {
	cache := &answerCache{Register: r}
	return host.Feature{
		Parts: func() ([]host.Part, error) {
			return []host.Part{r.RefreshPart(cacheFile, crisesInterval, func(ctx context.Context) bool {
				return cache.refreshIfDue(ctx, cache.newFetchers(needs))
			})}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(continuityv1connect.RegisterContinuityServiceHandler).Handler(service{cache, needs}, l.Options()))}
		},
	}
}

// Get implements ContinuityService.
func (s service) Get(ctx context.Context, req *continuityv1.ContinuityRequest) (*continuityv1.ContinuityPlan, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}

	cache := s.cache
	technician, err := cache.Host.Caller.Who(ctx)
	if err == nil {
		_, err = cache.Rights(ctx)
	}
	if err != nil {
		return nil, err
	}

	in := inputs{Language: language, now: time.Now(), site: req.GetSite(), isAdmin: technician.Admin, seesAllCustomers: cache.Host.Caller.Visible(ctx).All}
	in.needsRecoveryKey = !recovery.AdminOutlivesControllers(cache.Host.Machine.Trust())

	var secrets *continuityv1.ListSecretsResponse
	var secretsErr error
	var fetching sync.WaitGroup
	fetching.Go(func() {
		in.cached, in.freshness = cache.refresh(ctx, cache.newFetchers(s.needs), directory.OptionalWait)
	})
	fetching.Go(func() {
		secrets, secretsErr = s.needs.Secrets.List(ctx, &continuityv1.ListSecretsRequest{})
	})
	in.book, in.scope, err = cache.OpenFor(ctx, req.GetCustomer())
	fetching.Wait()
	if err != nil {
		return nil, err
	}

	in.secrets = secrets.GetSecrets()
	in.freshness[registerPart] = in.book.Freshness
	in.freshness[secretsPart] = secrets.GetFreshness()
	if secretsErr != nil {
		in.freshness[secretsPart] = &registerv1.Freshness{Stale: fault.Of(secretsErr).Message}
	}
	in.customers = cache.Host.Records.Customers(ctx)

	response, err := composePlan(in)
	if err != nil {
		return nil, err
	}

	document := in.buildDocument(response)
	if req.GetFormat() == "text" {
		for i, section := range document.Sections {
			document.Sections[i] = fitToTerminal(section)
		}
	}
	// Without a format, the caller wants only the report's summary, so its content is dropped.
	response.Report, err = document.Render(cmp.Or(req.GetFormat(), "csv"), language, cache.Host.Machine.MeshName, in.now)
	if err == nil && req.GetFormat() == "" {
		response.Report.Content = nil
	}
	return response, err
}

// buildDocument lays the plan out as a report. The report's sheet, which becomes its CSV, lists the
// gaps.
func (in inputs) buildDocument(plan *continuityv1.ContinuityPlan) report.Document {
	gaps := report.Section{Title: in.T("Gaps", "Lücken"), Heading: []string{in.T("What is missing", "Was fehlt"), in.T("What to do", "Was zu tun ist")}}
	hasCustomerColumn := slices.ContainsFunc(plan.GetGaps(), func(g *continuityv1.Gap) bool { return g.GetCustomer() != "" })
	if hasCustomerColumn {
		gaps.Heading = append([]string{in.T("Customer", "Kunde")}, gaps.Heading...)
	}
	for _, g := range plan.GetGaps() {
		row := []string{g.GetText(), g.GetRemedy()}
		if hasCustomerColumn {
			row = append([]string{g.GetCustomer()}, row...)
		}
		gaps.Rows = append(gaps.Rows, row)
	}

	document := report.Document{
		Name: "continuity", Title: in.T("Continuity plan", "Notfallplan"), Warnings: plan.GetWarnings(), Sections: []report.Section{gaps}, Sheet: gaps,
		Summary: in.T("The plan has %s.", "Der Plan hat %s.", in.Count(len(plan.GetGaps()), "gap", "Lücke", "Lücken")), Selection: in.site,
	}
	if in.scope.OneCustomer {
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
