package settings

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/node/fault"
	"warren/node/records"
)

// Dependents lists the settings that refer to a site or machine which is being renamed. It looks
// only at the settings that the caller may read.
func (e *Editor) Dependents(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return e.findDependents(r, func(kind string) ([]*fleetv1.DocumentVersion, error) { return e.List(ctx, kind) })
}

// DependentsIn is like Dependents, but looks at all settings in a controller's roster.
func (e *Editor) DependentsIn(roster *fleet.Roster, r records.Rename) ([]records.Dependent, error) {
	return e.findDependents(r, func(kind string) (versions []*fleetv1.DocumentVersion, _ error) {
		for _, d := range roster.DocumentsOfKind(kind) {
			versions = append(versions, &fleetv1.DocumentVersion{Kind: kind, Name: d.GetName(), Body: d.GetBody()})
		}
		return versions, nil
	})
}

// findDependents searches each kind of settings document for the old name. list returns the
// documents of one kind.
func (e *Editor) findDependents(r records.Rename, list func(kind string) ([]*fleetv1.DocumentVersion, error)) (dependents []records.Dependent, _ error) {
	for _, kind := range []struct {
		name        string
		onlyForSite bool
		find        func(*fleetv1.DocumentVersion, records.Rename) []records.Dependent
	}{
		{fleet.ThresholdsDocument, true, e.findInThresholds},
		{document.CustomerThresholds, true, e.findInThresholds},
		{fleet.ReceiversDocument, true, e.findInRoutes},
		{document.CustomerReceivers, true, e.findInRoutes},
		{fleet.SilenceDocument, true, e.findInWindow},
		{fleet.ReportDocument, false, e.findInSchedule},
		{fleet.SearchDocument, false, findInSearch},
		{fleet.RulesDocument, false, findInRules},
	} {
		if kind.onlyForSite && !r.IsSite {
			continue
		}
		versions, err := list(kind.name)
		// A kind of document that the caller may not read is skipped.
		if err != nil && fault.KindOf(err) != fault.Denied {
			return nil, err
		}
		for _, v := range versions {
			dependents = append(dependents, kind.find(v, r)...)
		}
	}
	return dependents, nil
}

// findInSearch reports a saved search that uses the old name. People write searches and rules
// themselves, and warren does not rewrite them, so these dependents have no Follow.
func findInSearch(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	if !r.Breaks(string(v.GetBody())) {
		return nil
	}
	return []records.Dependent{{What: records.Describe("saved search", v.GetName())}}
}

func findInRules(v *fleetv1.DocumentVersion, r records.Rename) (dependents []records.Dependent) {
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Record, Expr string }
		}
	}
	_ = yaml.Unmarshal(v.GetBody(), &file) // the file was checked before it was signed

	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if r.Breaks(rule.Expr) {
				dependents = append(dependents, records.Dependent{What: records.Describe("alert rule", cmp.Or(rule.Alert, rule.Record))})
			}
		}
	}
	return dependents
}

// findInThresholds reports a thresholds document that has adjustments for the renamed site. Follow
// moves them to the new name, and leaves a copy if another site still uses the old name.
func (e *Editor) findInThresholds(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	isOnOldSite := func(a *fleetv1.Adjustment) bool {
		site, isSite := strings.CutPrefix(a.GetOn(), fleet.OnSite)
		return isSite && site != r.New && trust.SiteLabel(site) == trust.SiteLabel(r.Old[0])
	}
	var stored fleetv1.Adjustments
	if proto.Unmarshal(v.GetBody(), &stored) != nil || !slices.ContainsFunc(stored.GetAdjustments(), isOnOldSite) {
		return nil
	}

	rename := func(all []*fleetv1.Adjustment) []*fleetv1.Adjustment {
		for _, a := range all {
			if !isOnOldSite(a) {
				continue
			}
			if r.IsStillUsed(strings.TrimPrefix(a.GetOn(), fleet.OnSite)) {
				all = append(all, proto.CloneOf(a))
			}
			a.On = fleet.OnSite + r.New
		}
		return all
	}
	return []records.Dependent{{What: "the thresholds", Follow: func(ctx context.Context) error { return e.EditThresholds(ctx, v.GetName(), false, rename) }}}
}

// findInRoutes reports a receivers file whose routes name the renamed site. The document's name is
// the customer's code, or empty for the mesh's file.
func (e *Editor) findInRoutes(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	renameSites := func(sites []string, hasCustomers bool) ([]string, bool) {
		rename := r
		if !hasCustomers && v.GetName() == "" {
			rename.Customer = "" // such a route matches only full site names
		}
		return rename.InSites(sites)
	}
	rename := func(file *receivers.File) (bool, error) { return file.EditSites(r.Customer, renameSites), nil }

	file, err := receivers.Parse(v.GetBody())
	isOtherCustomers := v.GetName() != "" && v.GetName() != r.Customer
	if err != nil || isOtherCustomers || !file.EditSites(r.Customer, renameSites) {
		return nil
	}

	return []records.Dependent{{What: "the routes to receivers", Follow: func(ctx context.Context) error {
		_, err := e.editFile(ctx, v.GetName(), nil, false, rename)
		return err
	}}}
}

// findInWindow reports a maintenance window that names the renamed site. Only an admin's window can
// follow the rename: another author's window is limited to that author's machines, and the admin's
// signature would widen it.
func (e *Editor) findInWindow(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	window := &fleetv1.Silence{}
	if proto.Unmarshal(v.GetBody(), window) != nil || v.GetAuthorRevoked() {
		return nil
	}

	sites, changed := r.InSites(window.GetSites())
	if isOver := window.GetEnd() != 0 && window.GetEnd() < time.Now().UnixMilli(); isOver || !changed {
		return nil
	}

	// SelectsMore is true if the new name would also select a customer's site. The window then gets
	// no Follow, and a person has to change it.
	if r.SelectsMore() {
		return []records.Dependent{{What: records.Describe("maintenance window", v.GetName())}}
	}
	window.Sites = sites
	window.Start = cmp.Or(window.GetStart(), v.GetTime())
	return e.rewriteDependent("maintenance window", v, window)
}

// findInSchedule reports a report schedule whose selector uses the old name.
func (e *Editor) findInSchedule(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	schedule := &fleetv1.ReportSchedule{}
	if proto.Unmarshal(v.GetBody(), schedule) != nil {
		return nil
	}

	isExpression := func(word string) bool { return !strings.HasPrefix(word, "site:") && r.Breaks(word) }
	selector, changed := r.InSelector(schedule.GetSelector())
	// A person has to change the schedule if an expression uses the old name, or if the new name
	// would also select a customer's site.
	if slices.ContainsFunc(schedule.GetSelector(), isExpression) || changed && r.SelectsMore() {
		return []records.Dependent{{What: records.Describe("report schedule", v.GetName())}}
	}

	// A schedule that has recorded the machine's ID follows the rename by itself.
	if tracksByID := !r.IsSite && schedule.GetMachines()[r.Old[0]] != ""; tracksByID || !changed {
		return nil
	}
	schedule.Selector = selector
	return e.rescheduleDependent(v, schedule)
}

// rescheduleDependent is like rewriteDependent, for a report schedule. It preserves the time at
// which the schedule was first made, so that reports which are already due are still sent.
func (e *Editor) rescheduleDependent(v *fleetv1.DocumentVersion, schedule *fleetv1.ReportSchedule) []records.Dependent {
	schedule.Scheduled = cmp.Or(schedule.GetScheduled(), v.GetTime())
	return e.rewriteDependent("report schedule", v, schedule)
}

// rewriteDependent returns the document v as a dependent. If an admin has signed v, its Follow
// signs the document again with the new body. Otherwise a person has to change it.
func (e *Editor) rewriteDependent(noun string, v *fleetv1.DocumentVersion, body proto.Message) []records.Dependent {
	d := records.Dependent{What: records.Describe(noun, v.GetName())}
	if e.IsByAdmin(v) {
		d.Follow = e.SigningWith(v, body)
	}
	return []records.Dependent{d}
}
