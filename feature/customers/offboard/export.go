package offboard

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	gatewayv1 "warren/api/warren/gateway/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
)

// export is an archive that is being written. It may go to the customer, so it has no secrets,
// and nothing of others.
type export struct {
	*customer
	zip    *zip.Writer
	now    time.Time
	report []byte
	// devices are the IDs of all that jobs can have run on.
	devices []string
	// present tells that there is a machine or device that is not revoked.
	present bool
}

// Export implements OffboardingService.
func (s service) Export(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.CustomerExport, error) {
	c, err := s.customer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	if began := c.profile.GetOffboarding(); began != 0 && c.profile.GetOffboarded() == 0 {
		return nil, fault.New(fault.Conflict, "the offboarding of %s began on %s, and its export was made then", c.code, time.UnixMilli(began).Format(time.DateOnly)).
			Try("warren report summary customer:%s, which still works", c.code)
	}
	var archive bytes.Buffer
	e := &export{customer: c, zip: zip.NewWriter(&archive), now: time.Now()}
	for _, part := range []func(context.Context) error{e.inventories, e.reports, e.settings, e.runs, e.scripts, e.declared, e.audit} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	if err := e.zip.Close(); err != nil {
		return nil, err
	}
	return &customerv1.CustomerExport{Name: c.code + "-offboarding-" + e.now.Format("2006-01-02-150405"), Archive: archive.Bytes(), Report: e.report}, nil
}

func (e *export) file(name string, content []byte) error {
	w, err := e.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: e.now})
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}

func (e *export) selector() []string { return []string{"customer:" + e.code} }

func (e *export) inventories(ctx context.Context) error {
	search := e.needs.Search
	found, err := search.Search(ctx, &fleetv1.SearchRequest{Selector: e.selector()})
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return err
	}
	missing := found.GetNoInventory() + found.GetNoAgentless()
	var records []*fleetv1.DeviceRecord
	for _, hit := range found.GetHits() {
		r := hit.GetRecord()
		records = append(records, r)
		e.present = true
		inventory := hit.GetSummary().GetInventory()
		if a := r.GetAgentless(); a == nil || a.GetSource() == r.GetName() { // the summary is all that a sensor has
			whole, err := search.Describe(ctx, &fleetv1.DescribeRequest{Device: r.GetId()})
			if err != nil {
				return err
			}
			inventory = whole.GetInventory()
			missing += whole.GetNoInventory()
			e.devices = append(e.devices, r.GetId())
		}
		if missing != "" {
			break
		}
		if inventory != nil {
			text := protojson.MarshalOptions{UseProtoNames: true, Multiline: true}.Format(inventory)
			if err := e.file("inventory-"+r.GetId()+".json", []byte(text)); err != nil {
				return err
			}
		}
	}
	if missing != "" {
		return fault.New(fault.Unavailable, "the export would lack inventories: %s", missing).Try("again once a controller answers; warren status")
	}
	return host.WriteJSON(e.file, "machines.json", records)
}

// reports are the summary of the month in progress, and the history as tables.
func (e *export) reports(ctx context.Context) error {
	all := map[string]*fleetv1.RenderReportRequest{
		"report.html":   {Report: "summary", Until: e.now.Format(time.RFC3339)},
		"incidents.csv": {Report: "summary", Month: "all", Format: "csv"},
	}
	if e.present {
		all["machines.csv"] = &fleetv1.RenderReportRequest{Report: "inventory", Format: "csv"}
		all["availability.csv"] = &fleetv1.RenderReportRequest{Report: "availability", Format: "csv"}
		all["changes.csv"] = &fleetv1.RenderReportRequest{Report: "changes", Format: "csv"}
	}
	for name, req := range all {
		req.Selector = e.selector()
		r, err := e.needs.Reports.Render(ctx, req)
		if fault.KindOf(err) == fault.NotFound && !e.present {
			continue
		}
		if err != nil {
			return fmt.Errorf("make %s: %w", name, err)
		}
		if name == "report.html" {
			e.report = r.GetContent()
		}
		if err := e.file(name, r.GetContent()); err != nil {
			return err
		}
	}
	return nil
}

func (e *export) settings(ctx context.Context) error {
	all, err := e.needs.Sites.List(ctx, &gatewayv1.ListSitesRequest{RecordsOnly: true})
	if err != nil {
		return err
	}
	sites := slices.DeleteFunc(all.GetSites(), func(s *gatewayv1.Site) bool { return !e.hasSite(s.GetName()) })
	for _, site := range sites {
		for _, route := range site.GetRoutes() {
			route.SharedWith = nil
		}
	}
	for _, source := range e.sources {
		source.Secret = nil
	}
	return errors.Join(host.WriteJSON(e.file, "customer.json", []*customerv1.Profile{e.profile}), host.WriteJSON(e.file, "sites.json", sites), host.WriteJSON(e.file, "sources.json", e.sources))
}

// runs are the jobs that concern their devices, and what became of them there. Reasons,
// scopes and counts are left out, since they may tell of others, and so are a job's work and
// output, which may hold passwords.
func (e *export) runs(ctx context.Context) error {
	var jobs []*jobv1.Job
	var runs []*jobv1.Result
	listed := map[string]bool{}
	for _, id := range e.devices {
		r, err := e.needs.Jobs.List(ctx, &jobv1.ListJobsRequest{Device: id, Customer: e.code, Limit: job.MaxListed})
		if err != nil {
			return err
		}
		runs = append(runs, r.GetResults()...)
		for _, j := range r.GetJobs() {
			if !listed[j.GetId()] {
				listed[j.GetId()] = true
				jobs = append(jobs, j)
			}
		}
	}
	for i, j := range jobs {
		terms := j.GetTerms()
		jobs[i] = &jobv1.Job{
			Id: j.GetId(), Author: j.GetAuthor(), Created: j.GetCreated(), User: j.GetUser(),
			Terms: &jobv1.Terms{Name: terms.GetName(), Schedule: terms.GetSchedule(), Check: terms.GetCheck(), Trigger: terms.GetTrigger()},
		}
	}
	return errors.Join(host.WriteJSON(e.file, "jobs.json", jobs), host.WriteJSON(e.file, "job-runs.json", runs))
}

func (e *export) scripts(ctx context.Context) error {
	scripts, err := e.own(ctx, fleet.ScriptDocument)
	if err != nil {
		return err
	}
	for _, v := range scripts {
		var script jobv1.StoredScript
		if err := proto.Unmarshal(v.GetBody(), &script); err != nil {
			return fmt.Errorf("read script %s: %w", v.GetName(), err)
		}
		extension := script.GetExtension()
		if !identity.ValidName(strings.TrimPrefix(extension, ".")) {
			extension = ""
		}
		if err := e.file("script-"+v.GetName()+extension, script.GetText()); err != nil {
			return err
		}
	}
	searches, err := e.needs.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
	if err != nil {
		return err
	}
	return host.WriteJSON(e.file, "searches.json", slices.DeleteFunc(searches.GetSearches(), func(s *fleetv1.SavedSearch) bool { return !e.searches[s.GetName()] }))
}

func (e *export) audit(ctx context.Context) error {
	r, err := e.needs.Audit.List(ctx, &warrenv1.ListAuditRequest{Customer: e.code})
	if err != nil {
		return err
	}
	for _, record := range r.GetRecords() { // a shared job's reason, or a move, may name another customer
		record.Before = nil
		record.After = nil
		record.Reason = ""
		record.Note = nil
	}
	return host.WriteJSON(e.file, "audit.json", r.GetRecords())
}
