package directory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
)

// A saved search is a document with a query, which any technician may sign. If it raises alerts, an
// admin or a manager has signed a second document of the same name; see fleetv1.SearchAlert.

// SavedSearches implements SearchService.
func (s Service) SavedSearches(ctx context.Context, _ *fleetv1.SavedSearchesRequest) (*fleetv1.SavedSearchesResponse, error) {
	store := s.Devices(ctx).Documents
	searches, err := store.List(ctx, fleet.SearchDocument)
	if err != nil {
		return nil, err
	}
	alerts, err := store.List(ctx, fleet.SearchAlertDocument)
	if err != nil {
		return nil, err
	}

	out := &fleetv1.SavedSearchesResponse{}
	for _, v := range searches {
		out.Searches = append(out.Searches, savedSearch(v, versionNamed(alerts, v.GetName())))
	}
	for _, alert := range alerts {
		if versionNamed(searches, alert.GetName()) == nil { // an older version of warren has removed the search
			out.Searches = append(out.Searches, savedSearch(nil, alert))
		}
	}
	slices.SortFunc(out.Searches, func(a, b *fleetv1.SavedSearch) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out, nil
}

// SaveSearch implements SearchService.
func (s Service) SaveSearch(ctx context.Context, req *fleetv1.SaveSearchRequest) (*fleetv1.SavedSearch, error) {
	dir := s.Devices(ctx)
	name := req.GetName()
	query := strings.TrimSpace(req.GetQuery())
	if req.GetAlert() != "" && !slices.Contains(fleet.Severities(), req.GetAlert()) {
		return nil, fault.New(fault.Invalid, "an alert cannot have the severity %.40q", req.GetAlert()).Try("critical, warning or info")
	}
	if err := dir.checkSearch(ctx, name, query); err != nil {
		return nil, err
	}

	// Unless the request names a customer, an existing search keeps its own.
	search, alert, err := dir.readSearch(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := documents.CheckRevision(fleet.SearchDocument, name, search, req.IfRevision); err != nil {
		return nil, err
	}
	draft := document.Draft{Kind: fleet.SearchDocument, Name: name, Body: []byte(query)}
	if draft.Customer, err = dir.Documents.CustomerFor(ctx, req.Customer, search); err != nil {
		return nil, err
	}

	// Find out whether the alert may be changed before anything is written.
	severity := alertBody(alert).GetSeverity()
	if req.Alert != nil {
		severity = req.GetAlert()
	}
	if _, err := dir.newAlertWriter(ctx, draft, alert, severity); err != nil {
		return nil, err
	}

	// Leaving an unchanged search as it is lets a manager set the alert of a colleague's search.
	onlyAlertChanges := req.Alert != nil && string(search.GetBody()) == query && search.GetCustomer() == draft.Customer
	if !onlyAlertChanges {
		if _, err := dir.Documents.Write(ctx, draft, new(search.GetRevision())); err != nil {
			return nil, err
		}
	}

	search, alert, err = dir.settleAlert(ctx, name, req.Alert)
	if err == nil && search == nil {
		err = documents.Overtaken("the search %s has been removed meanwhile", name)
	}
	return savedSearch(search, alert), err
}

// settleAlert signs the alert of a search with the query and the customer of the search in force, or
// removes it if the search is gone. A severity of nil stays as it is. The two are separate documents, so it
// starts again if either has changed meanwhile. It returns both as they are then.
func (dir *Devices) settleAlert(ctx context.Context, name string, severity *string) (search, alert *fleetv1.DocumentVersion, err error) {
	if search, alert, err = dir.readSearch(ctx, name); err != nil {
		return nil, nil, err
	}

	for {
		draft := document.Draft{Name: name, Customer: search.GetCustomer(), Body: search.GetBody()}
		wanted := *cmp.Or(severity, new(alertBody(alert).GetSeverity()))
		if search == nil {
			draft.Customer = alert.GetCustomer()
			wanted = ""
		}
		w, err := dir.newAlertWriter(ctx, draft, alert, wanted)
		if err != nil || w == nil {
			return search, alert, err
		}
		w.IfRevision = new(alert.GetRevision())
		_, err = w.Write(ctx)
		wasOvertaken := documents.IsOvertaken(err)
		if err != nil && !wasOvertaken {
			return nil, nil, err
		}

		followed := search.GetRevision()
		search, alert, err = dir.readSearch(ctx, name)
		if err != nil || (!wasOvertaken && search.GetRevision() == followed) {
			return search, alert, err
		}
	}
}

// RemoveSearch implements SearchService.
func (s Service) RemoveSearch(ctx context.Context, req *fleetv1.RemoveSearchRequest) (*fleetv1.SavedSearch, error) {
	dir := s.Devices(ctx)
	name := req.GetName()
	search, alert, err := dir.readSearch(ctx, name)
	if err != nil {
		return nil, err
	}
	if search == nil && alert == nil {
		return nil, fault.New(fault.NotFound, "there is no search %.70q", name).Try("warren searches").Says(fault.NoSuchName, name)
	}

	_, err = dir.newAlertWriter(ctx, document.Draft{Name: name, Customer: alert.GetCustomer()}, alert, "")
	if err != nil || req.GetDryRun() {
		return savedSearch(search, alert), err
	}

	// The search goes first, since it may be somebody else's, and its alert then has to stay.
	if search != nil {
		_, err = dir.Documents.Delete(ctx, fleet.SearchDocument, name)
	}
	if err == nil {
		_, _, err = dir.settleAlert(ctx, name, nil)
	}
	return savedSearch(search, alert), err
}

// checkSearch returns an error unless a query can be saved under a name. It runs the query, since a
// mistyped field shows only then.
func (dir *Devices) checkSearch(ctx context.Context, name, query string) error {
	// Users type searches' names in place of devices, so no device or source may have the name.
	switch _, lookupErr := dir.Live(name); {
	case !isSearchName(name):
		return fault.New(fault.Invalid, "a search cannot be called %.70q", name).Try("1 to %d of a-z, 0-9 and -, such as low-disk", identity.MaxName).
			Says(fault.BadName, name)
	case lookupErr == nil:
		return fault.New(fault.Invalid, "%q is a device", name).Try("another name for the search").Says(fault.NameInUse, name)
	case query == "":
		return fault.New(fault.Invalid, "the search is empty").Try("true, to match every machine")
	}

	finder := dir.Finder(ctx)
	all, _ := finder.WithAgentless(ctx, finder.All(ctx))
	if _, ok := finder.agentlessByName(name, all); ok {
		return fault.New(fault.Invalid, "%q is a device", name).Try("another name for the search").Says(fault.NameInUse, name)
	}
	if source, _ := finder.findSource(name, finder.Sources(ctx)); source != nil {
		return fault.New(fault.Invalid, "%q is a source", name).Try("another name for the search").Says(fault.NameInUse, name)
	}

	// Try the query here, and on a controller for the devices that only controllers know.
	_, err := finder.matchQuery(ctx, query, all)
	if err == nil && len(finder.Sources(ctx)) > 0 {
		_, err = finder.findOnController(ctx, &fleetv1.FindRequest{Query: query, RecordsOnly: true, Limit: 1})
	}
	return err
}

// readSearch returns the documents in force of a saved search and of its alert. Either may be nil.
func (dir *Devices) readSearch(ctx context.Context, name string) (search, alert *fleetv1.DocumentVersion, _ error) {
	stored, err := dir.Documents.Read(ctx, fleet.SearchDocument, &name)
	if err != nil {
		return nil, nil, err
	}

	alerts, err := dir.Documents.List(ctx, fleet.SearchAlertDocument)
	return stored.InForce(), versionNamed(alerts, name), err
}

// newAlertWriter returns a writer that gives a search an alert of a severity, or removes its alert if
// the severity is empty. old is the alert in force, or nil. The writer is nil if there is nothing to write.
func (dir *Devices) newAlertWriter(ctx context.Context, search document.Draft, old *fleetv1.DocumentVersion, severity string) (*documents.Writer, error) {
	if old == nil && severity == "" {
		return nil, nil
	}

	person, err := dir.Caller.Who(ctx)
	if err != nil {
		return nil, err
	}
	mayDecideFor := func(customer string) bool { return person.Admin || person.Manages(customer) }
	switch {
	case old != nil && !mayDecideFor(old.GetCustomer()):
		return nil, fault.New(fault.Denied, "the search %s raises alerts, so only an admin or its customer's manager can change it", search.Name).
			Try("ask %s, or save the search under another name", old.GetAuthor()).Says(fault.AlertsNeedManager)
	case severity != "" && !mayDecideFor(search.Customer) && len(person.Mandates) > 0:
		return nil, fault.New(fault.Denied, "a manager's search can alert only for a customer that they manage").Try("--customer %s", person.Mandates[0].Customer).
			Says(fault.ChooseCustomer)
	case severity != "" && !mayDecideFor(search.Customer):
		return nil, fault.New(fault.Denied, "only admins and managers can make a search alert").Try("again without --alert, and then ask one of them").
			Says(fault.AlertsNeedManager)
	}

	draft := document.Draft{Kind: fleet.SearchAlertDocument, Name: search.Name, Customer: search.Customer, Deleted: severity == ""}
	if !draft.Deleted {
		if draft.Body, err = proto.Marshal(&fleetv1.SearchAlert{Query: string(search.Body), Severity: severity}); err != nil {
			return nil, err
		}
	}
	return dir.Documents.NewWriter(ctx, draft)
}

func versionNamed(all []*fleetv1.DocumentVersion, name string) *fleetv1.DocumentVersion {
	if i := slices.IndexFunc(all, func(v *fleetv1.DocumentVersion) bool { return v.GetName() == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// alertBody returns an empty body for a version that is nil, deleted or unreadable.
func alertBody(v *fleetv1.DocumentVersion) *fleetv1.SearchAlert {
	body := &fleetv1.SearchAlert{}
	_ = proto.Unmarshal(v.GetBody(), body) // the controllers report an alert that they cannot read
	return body
}

// savedSearch describes a search by its two documents, of which one may be nil.
func savedSearch(search, alert *fleetv1.DocumentVersion) *fleetv1.SavedSearch {
	body := alertBody(alert)
	query := string(search.GetBody())
	revision := search.GetUniqueRevision()
	if search == nil {
		search = alert
		query = body.GetQuery()
	}

	out := &fleetv1.SavedSearch{
		Name: search.GetName(), Query: query, Author: search.GetAuthor(), Time: search.GetTime(), Customer: search.GetCustomer(), Alert: body.GetSeverity(),
		Revision: revision,
	}
	if body.GetQuery() != query {
		out.AlertQuery = body.GetQuery()
	}
	return out
}
