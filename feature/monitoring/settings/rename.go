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

// Dependents lists the settings that refer to a renamed site or machine, among those that the caller may read.
func (e *Editor) Dependents(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return e.dependentsAmong(r, func(kind string) ([]*fleetv1.DocumentVersion, error) { return e.List(ctx, kind) })
}

// DependentsIn is Dependents for all settings in a controller's roster.
func (e *Editor) DependentsIn(roster *fleet.Roster, r records.Rename) ([]records.Dependent, error) {
	return e.dependentsAmong(r, func(kind string) (versions []*fleetv1.DocumentVersion, _ error) {
		for _, d := range roster.OfKind(kind) {
			versions = append(versions, &fleetv1.DocumentVersion{Kind: kind, Name: d.GetName(), Body: d.GetBody()})
		}
		return versions, nil
	})
}

func (e *Editor) dependentsAmong(r records.Rename, list func(kind string) ([]*fleetv1.DocumentVersion, error)) (dependents []records.Dependent, _ error) {
	for _, kind := range []struct {
		name        string
		onlyForSite bool
		find        func(*fleetv1.DocumentVersion, records.Rename) []records.Dependent
	}{
		{fleet.ThresholdsDocument, true, e.inThresholds},
		{document.CustomerThresholds, true, e.inThresholds},
		{fleet.ReceiversDocument, true, e.inRoutes},
		{document.CustomerReceivers, true, e.inRoutes},
		{fleet.SilenceDocument, true, e.inWindow},
		{fleet.ReportDocument, false, e.inSchedule},
		{fleet.SearchDocument, false, inSearch},
		{fleet.RulesDocument, false, inRules},
	} {
		if kind.onlyForSite && !r.IsSite {
			continue
		}
		versions, err := list(kind.name)
		if err != nil && fault.KindOf(err) != fault.Denied {
			return nil, err
		}
		for _, v := range versions {
			dependents = append(dependents, kind.find(v, r)...)
		}
	}
	return dependents, nil
}

// inSearch finds the old name in a saved search. Searches and rules are people's own text, which warren
// does not rewrite.
func inSearch(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	if !r.Breaks(string(v.GetBody())) {
		return nil
	}
	return []records.Dependent{{What: records.Describe("saved search", v.GetName())}}
}

func inRules(v *fleetv1.DocumentVersion, r records.Rename) (dependents []records.Dependent) {
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Record, Expr string }
		}
	}
	_ = yaml.Unmarshal(v.GetBody(), &file) // it was checked before it was signed

	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			if r.Breaks(rule.Expr) {
				dependents = append(dependents, records.Dependent{What: records.Describe("alert rule", cmp.Or(rule.Alert, rule.Record))})
			}
		}
	}
	return dependents
}

func (e *Editor) inThresholds(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	isThere := func(a *fleetv1.Adjustment) bool {
		site, isSite := strings.CutPrefix(a.GetOn(), fleet.OnSite)
		return isSite && site != r.New && trust.SiteLabel(site) == trust.SiteLabel(r.Old[0])
	}
	var stored fleetv1.Adjustments
	if proto.Unmarshal(v.GetBody(), &stored) != nil || !slices.ContainsFunc(stored.GetAdjustments(), isThere) {
		return nil
	}

	rename := func(all []*fleetv1.Adjustment) []*fleetv1.Adjustment {
		for _, a := range all {
			if !isThere(a) {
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

func (e *Editor) inRoutes(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	inRoute := func(sites []string, hasCustomers bool) ([]string, bool) {
		rename := r
		if !hasCustomers && v.GetName() == "" {
			rename.Customer = "" // such a route matches only whole names
		}
		return rename.InSites(sites)
	}
	rename := func(file *receivers.File) (bool, error) { return file.EditSites(r.Customer, inRoute), nil }
	file, err := receivers.Parse(v.GetBody())
	isOfAnother := v.GetName() != "" && v.GetName() != r.Customer
	if err != nil || isOfAnother || !file.EditSites(r.Customer, inRoute) {
		return nil
	}

	return []records.Dependent{{What: "the routes to receivers", Follow: func(ctx context.Context) error {
		_, err := e.editReceivers(ctx, v.GetName(), nil, false, rename)
		return err
	}}}
}

// inWindow follows only an admin's maintenance window, since another's covers only what its author may reach.
func (e *Editor) inWindow(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	window := &fleetv1.Silence{}
	if proto.Unmarshal(v.GetBody(), window) != nil || v.GetAuthorRevoked() {
		return nil
	}
	sites, changed := r.InSites(window.GetSites())
	if isOver := window.GetEnd() != 0 && window.GetEnd() < time.Now().UnixMilli(); isOver || !changed {
		return nil
	}

	if r.SelectsMore() {
		return []records.Dependent{{What: records.Describe("maintenance window", v.GetName())}}
	}
	window.Sites = sites
	window.Start = cmp.Or(window.GetStart(), v.GetTime())
	return e.signedAgain("maintenance window", v, window)
}

func (e *Editor) inSchedule(v *fleetv1.DocumentVersion, r records.Rename) []records.Dependent {
	schedule := &fleetv1.ReportSchedule{}
	if proto.Unmarshal(v.GetBody(), schedule) != nil {
		return nil
	}
	isExpression := func(word string) bool { return !strings.HasPrefix(word, "site:") && r.Breaks(word) }
	selector, changed := r.InSelector(schedule.GetSelector())
	if slices.ContainsFunc(schedule.GetSelector(), isExpression) || changed && r.SelectsMore() {
		return []records.Dependent{{What: records.Describe("report schedule", v.GetName())}}
	}

	if followsItself := !r.IsSite && schedule.GetMachines()[r.Old[0]] != ""; followsItself || !changed {
		return nil
	}
	schedule.Selector = selector
	return e.scheduledAgain(v, schedule)
}

// scheduledAgain is signedAgain for a schedule, which goes on owing the reports that it owed.
func (e *Editor) scheduledAgain(v *fleetv1.DocumentVersion, schedule *fleetv1.ReportSchedule) []records.Dependent {
	schedule.Scheduled = cmp.Or(schedule.GetScheduled(), v.GetTime())
	return e.signedAgain("report schedule", v, schedule)
}

// signedAgain returns a document as a dependent that follows by getting a new body, if an admin has signed it.
func (e *Editor) signedAgain(noun string, v *fleetv1.DocumentVersion, body proto.Message) []records.Dependent {
	d := records.Dependent{What: records.Describe(noun, v.GetName())}
	if e.IsByAdmin(v) {
		d.Follow = e.SigningWith(v, body)
	}
	return []records.Dependent{d}
}
