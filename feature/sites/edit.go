package sites

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/names"
	"warren/node/records"
	"warren/node/view"
)

// Edit implements SiteService. It drafts an amendment of the trust log, previews its effect for the
// response, and has it signed unless the request is a dry run or changes nothing.
func (s siteService) Edit(ctx context.Context, req *gatewayv1.EditSiteRequest) (*gatewayv1.EditSiteResponse, error) {
	st := s.sites
	_, key, err := st.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if req.Site, err = storedSiteName(st.machine.Trust(), req); err != nil {
		return nil, err
	}

	var response *gatewayv1.EditSiteResponse
	var dependents []records.Dependent
	_, err = st.records.Amend(ctx, key, func(now view.Now) (records.Amendment, error) {
		e := &siteEdit{log: now.Log, req: req, loopback: st.machine.Options.Loopback}
		if now.Policy.HasBoundaries() {
			e.siteOwners = records.SitesOf(now.Log)
			e.isUsedByOthers = func(name, code string) bool { return st.records.OthersHave(ctx, name, code, true) }
		}

		amendment, err := e.draftAmendment()
		if err != nil {
			return amendment, err
		}
		// Shown is the digest of the site that a dry run returned. If the digest differs now, the
		// admin has confirmed the edit for an outdated site.
		if req.GetShown() != "" && req.GetShown() != e.siteDigest() {
			return amendment, documents.Overtaken("somebody else has changed the site %q meanwhile", e.site.Name)
		}
		after, err := amendment.Preview(now.Log)
		if err != nil {
			return amendment, err
		}
		if req.GetDryRun() { // Amend checks this only for what it signs
			if err := st.records.CheckNames(ctx, now.Log, after); err != nil {
				return amendment, err
			}
		}

		// For a rename, find the settings that refer to the site by its old name.
		if e.newName != "" {
			if dependents, err = st.records.Dependents(ctx, records.SiteRename(now.Log, after, e.site.Label, e.newName)); err != nil {
				return amendment, err
			}
		}

		// An empty amendment signs nothing.
		if response = st.describeEdit(now, after, e); req.GetDryRun() || !response.GetChanged() {
			return records.Amendment{}, nil
		}
		return amendment, nil
	})

	// After a rename, update the settings that refer to the site by name.
	if err == nil && !req.GetDryRun() {
		err = records.Follow(ctx, dependents)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// siteEdit turns one EditSiteRequest into an amendment of the trust log.
type siteEdit struct {
	log *trust.Log
	req *gatewayv1.EditSiteRequest
	// loopback is true if the node runs with --loopback.
	loopback bool
	// siteOwners maps the label of each site that has members to the site's name and its customer's
	// code. It serves only to find out whose a site is; the sites' records, with their routes,
	// hosts and exits, are in log.Sites(). isUsedByOthers reports whether a name is in use only
	// outside the customer with that code. Both are nil unless the policy separates customers.
	siteOwners     records.Sites
	isUsedByOthers func(name, code string) bool

	// site is the site that the request refers to, as it is before the edit. It may have no record.
	site          trust.Site
	memberChanges []*warrenv1.MemberChange
	siteChange    *warrenv1.SiteChange // nil if the site's record is unchanged
	newName       string               // empty unless the edit is a rename
}

func (e *siteEdit) draftAmendment() (records.Amendment, error) {
	var err error
	switch edit := e.req.GetEdit().(type) {
	case *gatewayv1.EditSiteRequest_AddRoute:
		err = e.addRoutes(edit.AddRoute)
	case *gatewayv1.EditSiteRequest_RemoveRoute:
		err = e.removeRoutes(edit.RemoveRoute)
	case *gatewayv1.EditSiteRequest_Adopt:
		err = e.adoptHost(edit.Adopt)
	case *gatewayv1.EditSiteRequest_RemoveHost:
		err = e.removeHost(edit.RemoveHost)
	case *gatewayv1.EditSiteRequest_EnableExit:
		err = e.enableExit(edit.EnableExit)
	case *gatewayv1.EditSiteRequest_DisableExit:
		err = e.disableExit()
	case *gatewayv1.EditSiteRequest_Rename:
		err = e.renameSite(strings.TrimSpace(edit.Rename))
	default:
		err = fault.New(fault.Invalid, "there is nothing to change").Try("warren gateway --help").Says(fault.NothingToChange)
	}

	a := records.Amendment{Members: e.memberChanges}
	if e.siteChange != nil {
		e.siteChange.Site = e.site.Name
		a.Sites = append(a.Sites, e.siteChange)
	}
	return a, err
}

// siteDigest returns a hash of the site's record as it is before the edit.
func (e *siteEdit) siteDigest() string {
	encoded, _ := json.Marshal(e.site) // a site holds only plain values
	return fmt.Sprintf("%.16x", sha256.Sum256(encoded))
}

// replacesExisting reports whether the edit adds a route, host or exit that the site already has.
func (e *siteEdit) replacesExisting() bool {
	hasRoute := func(added *warrenv1.RouteRecord) bool {
		return slices.ContainsFunc(e.site.Routes, func(r trust.Route) bool { return r.Prefix.String() == added.GetPrefix() })
	}
	hasHost := func(added *warrenv1.HostRecord) bool {
		_, ok := e.site.Host(added.GetName())
		return ok
	}

	hasExit := e.siteChange.GetExit() != nil && e.site.Exit != nil
	return e.newName == "" && (hasExit || slices.ContainsFunc(e.siteChange.GetRoutes(), hasRoute) || slices.ContainsFunc(e.siteChange.GetHosts(), hasHost))
}

// describeEdit returns the response for an edit: the resulting site, and the changes in access.
// after is the log with the edit applied.
func (st *Sites) describeEdit(now view.Now, after *trust.Log, e *siteEdit) *gatewayv1.EditSiteResponse {
	label := e.site.Label
	if e.newName != "" {
		label = trust.SiteLabel(e.newName)
	}

	oldSite, _ := now.Log.Site(e.site.Label)
	newSite, _ := after.Site(label)
	out := &gatewayv1.EditSiteResponse{
		Site: st.describeSiteRecord(after.Unfiltered(), label), Changed: len(e.memberChanges) > 0 || !reflect.DeepEqual(oldSite, newSite),
		Shown: e.siteDigest(), Replaces: e.replacesExisting(),
	}

	for _, host := range newSite.Hosts {
		if names.Virtual(oldSite, host).IsValid() && !names.Virtual(newSite, host).IsValid() {
			out.UnroutedHosts = append(out.UnroutedHosts, host.Name)
		}
	}

	at := time.Now()
	membersBefore, _ := policy.Members(now.Log, at)
	membersAfter, _ := policy.Members(after, at)
	diff := policy.CompareMembers(now.Policy, membersBefore, membersAfter)
	out.AccessChanges = append(records.AccessOf(diff.Allowed, false), records.AccessOf(diff.Denied, true)...)
	out.Access = append(describeAccess(diff.Allowed, "now"), describeAccess(diff.Denied, "no longer")...)
	out.SuggestedGrant = suggestedGrant(newSite, e.siteChange, policy.Compile(now.Policy, membersAfter))
	return out
}

// describeAccess returns a sentence for each change in access, which says who may do what on which
// targets. adverb is "now" for gained access and "no longer" for lost access.
func describeAccess(changes []policy.Change, adverb string) []string {
	var out []string
	for _, c := range changes {
		action := "use " + strings.Join(c.Verbs, ", ") + " on"
		if len(c.IP) > 0 {
			var packets []string
			for _, p := range c.IP {
				packets = append(packets, p.String())
			}
			action = "send " + strings.Join(packets, ", ") + " to"
		}
		out = append(out, fmt.Sprintf("%s may %s %s %s", fault.FirstNames(c.Who), adverb, action, fault.FirstNames(c.On)))
	}
	return out
}

// suggestedGrant returns a grant that gives admins access to the first route, host or exit that
// change adds to s and that no grant covers yet. It returns "" if there is none.
func suggestedGrant(s trust.Site, change *warrenv1.SiteChange, rules *policy.Compiled) string {
	isGranted := func(name string) bool { return rules.Granted(s.Label, name) }
	const allRights = `"ip": ["*"], "verbs": ["*"], "users": ["*", "root"]`
	grant := func(name, rights string) string {
		return fmt.Sprintf(`{"src": ["role:admin"], "dst": [%q], %s}`, name, rights)
	}

	for _, r := range change.GetRoutes() {
		if !isGranted(r.GetName()) {
			return grant(r.GetName(), allRights)
		}
	}

	for _, added := range change.GetHosts() {
		h, _ := s.Host(added.GetName())
		// A grant on the route that contains the host covers the host too.
		if r, routed := s.RouteOf(h.Address); !isGranted(h.Name) && (!routed || !isGranted(r.Name)) {
			return grant(h.Name, allRights)
		}
	}

	if e := change.GetExit(); e != nil && !isGranted(e.GetName()) {
		return grant(e.GetName(), `"ip": ["*"]`)
	}
	return ""
}
