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

// export is a zip archive of a customer's data that is being written. The archive may be given to
// the customer, so it must hold no secrets, and nothing about other customers.
type export struct {
	*customer
	zip *zip.Writer
	now time.Time
	// report is the content of report.html, which addReports sets.
	report []byte
	// jobTargets has the IDs of the customer's devices on which jobs may have run. hasDevices is
	// true if the customer has a device that is not revoked. addInventories sets both.
	jobTargets []string
	hasDevices bool
}

// Export implements OffboardingService.
func (s service) Export(ctx context.Context, req *customerv1.OffboardRequest) (*customerv1.CustomerExport, error) {
	c, err := s.findCustomer(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	if c.isBeingOffboarded() {
		began := time.UnixMilli(c.profile.GetOffboarding())
		return nil, fault.New(fault.Conflict, "the offboarding of %s began on %s, and its export was made then", c.code, began.Format(time.DateOnly)).
			Try("warren report summary customer:%s, which still works", c.code).Says(fault.DoneAlready)
	}

	var archive bytes.Buffer
	e := &export{customer: c, zip: zip.NewWriter(&archive), now: time.Now()}
	parts := []func(context.Context) error{e.addInventories, e.addReports, e.addSettings, e.addJobs, e.addLibrary, e.addFeatureFiles, e.addAudit}
	for _, addPart := range parts {
		if err := addPart(ctx); err != nil {
			return nil, err
		}
	}

	if err := e.zip.Close(); err != nil {
		return nil, err
	}
	return &customerv1.CustomerExport{Name: c.code + "-offboarding-" + e.now.Format("2006-01-02-150405"), Archive: archive.Bytes(), Report: e.report}, nil
}

// addFile implements host.Archive.
func (e *export) addFile(name string, content []byte) error {
	w, err := e.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: e.now})
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	return err
}

func (e *export) selector() []string { return []string{"customer:" + e.code} }

// addInventories adds the list of devices, and a file with each device's inventory. It fails if the
// controllers cannot give all inventories.
func (e *export) addInventories(ctx context.Context) error {
	found, err := e.needs.Search.Search(ctx, &fleetv1.SearchRequest{Selector: e.selector()})
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return err
	}

	// NoInventory and NoAgentless are sentences that say why inventories or devices without an
	// agent are missing. Both are empty if nothing is.
	missingReason := found.GetNoInventory() + found.GetNoAgentless()
	var records []*fleetv1.DeviceRecord
	for _, hit := range found.GetHits() {
		record := hit.GetRecord()
		records = append(records, record)
		e.hasDevices = true
		inventory := hit.GetSummary().GetInventory()
		// A device in a device set has no more inventory than its summary.
		inDeviceSet := record.GetAgentless() != nil && record.GetAgentless().GetSource() != record.GetName()
		if !inDeviceSet {
			described, err := e.needs.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: record.GetId()})
			if err != nil {
				return err
			}
			inventory = described.GetInventory()
			missingReason += described.GetNoInventory()
			e.jobTargets = append(e.jobTargets, record.GetId())
		}

		if missingReason != "" {
			break
		}
		if inventory != nil {
			text := protojson.MarshalOptions{UseProtoNames: true, Multiline: true}.Format(inventory)
			if err := e.addFile("inventory-"+record.GetId()+".json", []byte(text)); err != nil {
				return err
			}
		}
	}

	if missingReason != "" {
		return fault.New(fault.Unavailable, "the export would lack inventories: %s", missingReason).Try("again once a controller answers; warren status").
			Says(fault.NoController)
	}
	return host.WriteJSON(e.addFile, "machines.json", records)
}

// addReports adds the summary of the month in progress, and the history as tables.
func (e *export) addReports(ctx context.Context) error {
	requestByFile := map[string]*fleetv1.RenderReportRequest{
		"report.html":   {Report: "summary", Until: e.now.Format(time.RFC3339)},
		"incidents.csv": {Report: "summary", Month: "all", Format: "csv"},
	}
	if e.hasDevices {
		requestByFile["machines.csv"] = &fleetv1.RenderReportRequest{Report: "inventory", Format: "csv"}
		requestByFile["availability.csv"] = &fleetv1.RenderReportRequest{Report: "availability", Format: "csv"}
		requestByFile["changes.csv"] = &fleetv1.RenderReportRequest{Report: "changes", Format: "csv"}
	}

	for name, req := range requestByFile {
		req.Selector = e.selector()
		rendered, err := e.needs.Reports.Render(ctx, req)
		if fault.KindOf(err) == fault.NotFound && !e.hasDevices {
			continue
		}
		if err != nil {
			return fmt.Errorf("make %s: %w", name, err)
		}

		if name == "report.html" {
			e.report = rendered.GetContent()
		}
		if err := e.addFile(name, rendered.GetContent()); err != nil {
			return err
		}
	}
	return nil
}

// addSettings adds the profile, the sites and the sources. It leaves out the secrets of sources,
// and the lists of customers with whom routes are shared.
func (e *export) addSettings(ctx context.Context) error {
	all, err := e.needs.Sites.List(ctx, &gatewayv1.ListSitesRequest{RecordsOnly: true})
	if err != nil {
		return err
	}
	sites := slices.DeleteFunc(all.GetSites(), func(s *gatewayv1.Site) bool { return !e.ownsSite(s.GetName()) })
	for _, site := range sites {
		for _, route := range site.GetRoutes() {
			route.SharedWith = nil
		}
	}

	for _, source := range e.sources {
		source.Secret = nil
	}
	return errors.Join(
		host.WriteJSON(e.addFile, "customer.json", []*customerv1.Profile{e.profile}),
		host.WriteJSON(e.addFile, "sites.json", sites),
		host.WriteJSON(e.addFile, "sources.json", e.sources),
	)
}

// addJobs adds the jobs that concern the customer's devices, and their results on those devices.
func (e *export) addJobs(ctx context.Context) error {
	var jobs []*jobv1.Job
	var results []*jobv1.Result
	listed := map[string]bool{}
	for _, id := range e.jobTargets {
		list, err := e.listAllJobs(ctx, id, e.code)
		if err != nil {
			return err
		}
		results = append(results, list.GetResults()...)
		for _, j := range list.GetJobs() {
			if !listed[j.GetId()] {
				listed[j.GetId()] = true
				jobs = append(jobs, redactedJob(j))
			}
		}
	}

	return errors.Join(host.WriteJSON(e.addFile, "jobs.json", jobs), host.WriteJSON(e.addFile, "job-runs.json", results))
}

// redactedJob returns the fields of a job that the customer may see. The job's reason, scope and
// counts may reveal other customers, and its work and output may hold passwords.
func redactedJob(j *jobv1.Job) *jobv1.Job {
	terms := j.GetTerms()
	return &jobv1.Job{
		Id: j.GetId(), Author: j.GetAuthor(), Created: j.GetCreated(), User: j.GetUser(),
		Terms: &jobv1.Terms{Name: terms.GetName(), Schedule: terms.GetSchedule(), Check: terms.GetCheck(), Trigger: terms.GetTrigger()},
	}
}

// addLibrary adds the customer's scripts and saved searches.
func (e *export) addLibrary(ctx context.Context) error {
	scripts, err := e.ownDocuments(ctx, fleet.ScriptDocument)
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
		if err := e.addFile("script-"+v.GetName()+extension, script.GetText()); err != nil {
			return err
		}
	}

	searches, err := e.needs.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
	if err != nil {
		return err
	}
	ownSearches := slices.DeleteFunc(searches.GetSearches(), func(s *fleetv1.SavedSearch) bool { return !e.searchNames[s.GetName()] })
	return host.WriteJSON(e.addFile, "searches.json", ownSearches)
}

// addAudit adds the customer's records of the audit log.
func (e *export) addAudit(ctx context.Context) error {
	list, err := e.needs.Audit.List(ctx, &warrenv1.ListAuditRequest{Customer: e.code})
	if err != nil {
		return err
	}

	for _, record := range list.GetRecords() {
		values := map[string]string{}
		for _, v := range record.GetAfter() {
			values[v.GetName()] = v.GetValue()
		}

		// A machine's note that names the customer is about the customer's secret, backup or polled
		// device. The record's target is the machine that signed the note, which may belong to
		// another customer.
		namesCustomer := record.GetNote() != nil && values["customer"] != ""
		record.Note = nil
		if namesCustomer {
			record.Target = nil
		}
		// Such a note keeps its details, unless it is about a job.
		if namesCustomer && values["verb"] != job.Verb {
			continue
		}

		// The remaining details may name another customer, as in the reason of a shared job or in
		// the move of a machine.
		record.Before = nil
		record.After = nil
		record.Reason = ""
	}
	return host.WriteJSON(e.addFile, "audit.json", list.GetRecords())
}
