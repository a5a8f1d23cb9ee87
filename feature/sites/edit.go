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
	"warren/node/records"
	"warren/node/view"
)

// Edit implements SiteService.
func (s siteService) Edit(ctx context.Context, req *gatewayv1.EditSiteRequest) (*gatewayv1.EditSiteResponse, error) {
	st := s.sites
	_, key, err := st.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if req.Site, err = siteMeant(st.machine.Trust(), req); err != nil {
		return nil, err
	}
	var out *gatewayv1.EditSiteResponse
	var dependents []records.Dependent
	_, err = st.records.Amend(ctx, key, func(now view.Now) (records.Amendment, error) {
		e := &siteEdit{log: now.Log, req: req, loopback: st.machine.Options.Loopback}
		if now.Policy.HasBoundaries() {
			e.sites = records.SitesOf(now.Log)
			e.othersHave = func(name, code string) bool { return st.records.OthersHave(ctx, name, code, true) }
		}
		a, err := e.draft()
		if err != nil {
			return a, err
		}
		if req.GetShown() != "" && req.GetShown() != e.digest() {
			return a, documents.Overtaken("somebody else has changed the site %q meanwhile", e.site.Name)
		}
		after, err := a.Preview(now.Log)
		if err != nil {
			return a, err
		}
		if e.renamed != "" {
			if dependents, err = st.records.Dependents(ctx, records.SiteRename(now.Log, after, e.site.Label, e.renamed)); err != nil {
				return a, err
			}
		}
		if out = st.siteEffect(now, after, e); req.GetDryRun() || !out.GetChanged() {
			return records.Amendment{}, nil
		}
		return a, nil
	})
	if err == nil && !req.GetDryRun() {
		err = records.Follow(ctx, dependents)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// siteEdit turns one request into an amendment.
type siteEdit struct {
	log      *trust.Log
	req      *gatewayv1.EditSiteRequest
	loopback bool
	// sites and othersHave are nil until the mesh has customers: see records.Editor.OthersHave.
	sites      records.Sites
	othersHave func(name, code string) bool

	// site is the one meant, as it is before the edit. It need not have a record.
	site    trust.Site
	members []*warrenv1.MemberChange
	change  *warrenv1.SiteChange // nil where the site's record stays
	renamed string               // the site's new name
}

func (e *siteEdit) draft() (records.Amendment, error) {
	var err error
	switch edit := e.req.GetEdit().(type) {
	case *gatewayv1.EditSiteRequest_AddRoute:
		err = e.addRoutes(edit.AddRoute)
	case *gatewayv1.EditSiteRequest_RemoveRoute:
		err = e.removeRoutes(edit.RemoveRoute)
	case *gatewayv1.EditSiteRequest_Adopt:
		err = e.adopt(edit.Adopt)
	case *gatewayv1.EditSiteRequest_RemoveHost:
		err = e.removeHost(edit.RemoveHost)
	case *gatewayv1.EditSiteRequest_EnableExit:
		err = e.enableExit(edit.EnableExit)
	case *gatewayv1.EditSiteRequest_DisableExit:
		err = e.disableExit()
	case *gatewayv1.EditSiteRequest_Rename:
		err = e.rename(strings.TrimSpace(edit.Rename))
	default:
		err = fault.New(fault.Invalid, "there is nothing to change").Try("warren gateway --help")
	}
	a := records.Amendment{Members: e.members}
	if e.change != nil {
		e.change.Site = e.site.Name
		a.Sites = append(a.Sites, e.change)
	}
	return a, err
}

// digest identifies the site's record as it is before the edit.
func (e *siteEdit) digest() string {
	encoded, _ := json.Marshal(e.site) // it has only plain values
	return fmt.Sprintf("%.16x", sha256.Sum256(encoded))
}

// replaces reports whether the site has a route, host or exit already that the edit adds.
func (e *siteEdit) replaces() bool {
	hasRoute := func(added *warrenv1.RouteRecord) bool {
		return slices.ContainsFunc(e.site.Routes, func(r trust.Route) bool { return r.Prefix.String() == added.GetPrefix() })
	}
	hasHost := func(added *warrenv1.HostRecord) bool {
		_, ok := e.site.Host(added.GetName())
		return ok
	}
	hasExit := e.change.GetExit() != nil && e.site.Exit != nil
	return e.renamed == "" && (hasExit || slices.ContainsFunc(e.change.GetRoutes(), hasRoute) || slices.ContainsFunc(e.change.GetHosts(), hasHost))
}

// siteEffect says what an edit does.
func (st *Sites) siteEffect(now view.Now, after *trust.Log, e *siteEdit) *gatewayv1.EditSiteResponse {
	label := e.site.Label
	if e.renamed != "" {
		label = trust.SiteLabel(e.renamed)
	}
	was, _ := now.Log.Site(e.site.Label)
	is, _ := after.Site(label)
	out := &gatewayv1.EditSiteResponse{
		Site: st.siteRecord(after.Unfiltered(), label), Changed: len(e.members) > 0 || !reflect.DeepEqual(was, is),
		Shown: e.digest(), Replaces: e.replaces(),
	}
	at := time.Now()
	before, _ := policy.Members(now.Log, at)
	then, _ := policy.Members(after, at)
	diff := policy.CompareMembers(now.Policy, before, then)
	out.AccessChanges = append(records.AccessOf(diff.Allowed, false), records.AccessOf(diff.Denied, true)...)
	out.Access = append(accessByName(diff.Allowed, "now"), accessByName(diff.Denied, "no longer")...)
	out.SuggestedGrant = suggestedGrant(is, e.change, policy.Compile(now.Policy, then))
	return out
}

// accessByName says who gains or loses what, and names the targets.
func accessByName(changes []policy.Change, when string) []string {
	var out []string
	for _, c := range changes {
		does := "use " + strings.Join(c.Verbs, ", ") + " on"
		if len(c.IP) > 0 {
			var packets []string
			for _, p := range c.IP {
				packets = append(packets, p.String())
			}
			does = "send " + strings.Join(packets, ", ") + " to"
		}
		out = append(out, fmt.Sprintf("%s may %s %s %s", fault.FirstNames(c.Who), when, does, fault.FirstNames(c.On)))
	}
	return out
}

// suggestedGrant opens to admins what c adds to s, unless a grant names it already.
func suggestedGrant(s trust.Site, c *warrenv1.SiteChange, rules *policy.Compiled) string {
	granted := func(name string) bool { return rules.Granted(s.Label, name) }
	const everything = `"ip": ["*"], "verbs": ["*"], "users": ["*", "root"]`
	grant := func(name, rights string) string {
		return fmt.Sprintf(`{"src": ["role:admin"], "dst": [%q], %s}`, name, rights)
	}
	for _, r := range c.GetRoutes() {
		if !granted(r.GetName()) {
			return grant(r.GetName(), everything)
		}
	}
	for _, added := range c.GetHosts() {
		h, _ := s.Host(added.GetName())
		if r, routed := s.RouteOf(h.Address); !granted(h.Name) && (!routed || !granted(r.Name)) {
			return grant(h.Name, everything)
		}
	}
	if e := c.GetExit(); e != nil && !granted(e.GetName()) {
		return grant(e.GetName(), `"ip": ["*"]`)
	}
	return ""
}
