package jobs

import (
	"context"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/patch"
	"warren/fleet/vulnerability"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/fault"
)

// maxCSVRows is about what a spreadsheet can hold.
const maxCSVRows = 1_000_000

// Vulnerabilities implements PatchService.
func (s patchService) Vulnerabilities(ctx context.Context, query *jobv1.VulnerabilityQuery) (*jobv1.KnownVulnerabilities, error) {
	catalog, err := controller.ClientFor(ctx, s.jobs.caller, s.jobs.controllers, fleetv1connect.NewCatalogServiceClient)
	if err != nil {
		return nil, err
	}

	req := &fleetv1.VulnerabilitiesRequest{Filter: query.GetFilter()}
	if cve := req.GetFilter().GetCve(); cve != "" {
		if req.Filter.Cve, err = vulnerability.ParseID(cve); err != nil {
			return nil, err
		}
	}

	out := &jobv1.KnownVulnerabilities{}
	if req.Nodes, out.Undecided, err = s.findManaged(ctx, query); err != nil {
		return nil, err
	}

	out.Report, err = catalog.Vulnerabilities(ctx, req)
	switch {
	case err != nil:
		return nil, err
	case !matchesRequest(out.GetReport(), req):
		return nil, fault.New(fault.Unavailable, "the controller has answered about machines that it was not asked for").Try("warren controllers").
			Says(fault.ControllerWrong)
	}

	out.NoAccess = uint32(len(req.GetNodes()) - len(out.GetReport().GetMachines()))
	out.Csv, err = vulnerabilitiesCSV(out.GetReport(), query.GetCsvBy())
	if out.GetCsv() != nil {
		out.Report.Findings = nil
	}
	return out, err
}

// findManaged returns the IDs of the managed members that a query selects, sorted by name.
// undecided counts the machines that were left out because a field of the search is unknown.
func (s patchService) findManaged(ctx context.Context, query *jobv1.VulnerabilityQuery) (ids []string, undecided uint32, _ error) {
	search := &fleetv1.SearchRequest{Selector: query.GetSelector(), RecordsOnly: true}
	if code := query.GetCustomer(); code != "" {
		search.Query = "customer:" + identity.CustomerCode(code)
	}

	found, err := s.jobs.devices.Search(ctx, search)
	for _, hit := range found.GetHits() {
		if r := hit.GetRecord(); !r.GetRevoked() && r.GetOwnership() != "byod" && r.GetRole() != client.RoleClient {
			ids = append(ids, r.GetId())
		}
	}
	return ids, found.GetUndecided(), err
}

// matchesRequest reports whether a report lists only machines that the request asked about, in the
// same order, and has findings only on those machines. The check keeps a controller from adding a
// machine to the job that fixes the findings.
func matchesRequest(report *fleetv1.VulnerabilityReport, req *fleetv1.VulnerabilitiesRequest) bool {
	rest := req.GetNodes()
	for _, m := range report.GetMachines() {
		at := slices.Index(rest, m.GetId())
		if at < 0 {
			return false
		}
		rest = rest[at+1:]
	}

	return !slices.ContainsFunc(report.GetFindings(), func(f *fleetv1.VulnerabilityFinding) bool {
		return len(f.GetMachines()) == 0 || int(slices.Max(f.GetMachines())) >= len(report.GetMachines())
	})
}

// vulnerabilitiesCSV returns the report as a spreadsheet. It has a row for each machine if rowKind
// is "machine", and otherwise a row for each finding on each machine. It returns nil if rowKind is
// empty.
func vulnerabilitiesCSV(report *fleetv1.VulnerabilityReport, rowKind string) ([]byte, error) {
	switch rowKind {
	case "":
		return nil, nil
	case "machine":
		return patch.MachinesCSV(report), nil
	}

	rows := 0
	for _, finding := range report.GetFindings() {
		rows += len(finding.GetMachines())
	}
	if rows > maxCSVRows {
		return nil, fault.New(fault.Invalid, "the spreadsheet would have %d rows, and may have at most %d", rows, maxCSVRows).Try("fewer machines, one customer, or --exploited").
			Says(fault.TableTooLarge)
	}
	return patch.FindingsCSV(report), nil
}

// PlanFix implements PatchService.
func (s patchService) PlanFix(ctx context.Context, query *jobv1.VulnerabilityQuery) (*jobv1.FixPlan, error) {
	// For a single CVE, ask for all findings, so that the plan also names the machines on which the
	// CVE has no fix.
	requested := query.GetFilter()
	filter := &fleetv1.VulnerabilityFilter{Cve: requested.GetCve(), Exploited: requested.GetExploited(), All: requested.GetCve() != ""}
	found, err := s.Vulnerabilities(ctx, &jobv1.VulnerabilityQuery{Selector: query.GetSelector(), Customer: query.GetCustomer(), Filter: filter})
	if err != nil {
		return nil, err
	}
	if len(found.GetReport().GetMachines()) == 0 && found.GetNoAccess() == 0 {
		return nil, fault.New(fault.NotFound, "no managed machine matches").Try("warren devices").Says(fault.NoMatch)
	}

	plan, err := patch.PlanFix(found.GetReport(), directory.MaxSelector)
	if err != nil {
		return nil, err
	}
	plan.NoAccess = found.GetNoAccess()
	return plan, nil
}
