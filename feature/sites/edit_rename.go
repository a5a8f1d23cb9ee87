package sites

import (
	"context"
	"slices"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
)

// renameSite renames a site's record and moves all its members to the new name. The gateways are
// listed first, so that they are in the same change as the record, however many members there are.
func (e *siteEdit) renameSite(name string) error {
	if name == "" {
		return fault.New(fault.Invalid, "the site's new name is empty").Try("a name like Paris").Says(fault.TextMissing)
	}
	if err := e.chooseSiteByName(e.req.GetSite()); err != nil {
		return err
	}

	// A customer's site gets the customer's prefix exactly once, whether or not the admin has typed
	// it.
	if code := e.siteOwners[e.site.Label].Customer; code != "" {
		name = identity.CustomerSite(code, identity.ShortSite(name, code))
	}
	e.newName = name
	if other, taken := lookUpSite(e.log, name); taken && other.Label != e.site.Label {
		return fault.New(fault.Conflict, "there is already a site %q with the label %s", other.Name, other.Label).Try("another name").Says(fault.SiteAlike, other.Name)
	}

	for _, d := range records.MembersAt(e.log, e.site.Label) {
		if d.Site != name {
			e.memberChanges = append(e.memberChanges, &warrenv1.MemberChange{Node: d.ID[:], Site: &name})
		}
	}
	// A site that exists only through its members has no record to rename.
	if _, recorded := e.log.Site(e.site.Label); recorded && e.site.Name != name {
		e.siteChange = &warrenv1.SiteChange{Rename: &name}
	}
	return nil
}

// Invites lists the invites that the local caller may see.
type Invites interface {
	List(context.Context, *warrenv1.ListInvitesRequest) (*warrenv1.ListInvitesResponse, error)
}

// dependentInvites lists the invites that would keep putting machines into a renamed site under its
// old name, since an invite cannot be changed. An invite that expires and needs approval does not
// count, because the approver is shown its site.
func (st *Sites) dependentInvites(ctx context.Context, r records.Rename) (dependents []records.Dependent, _ error) {
	if !r.IsSite {
		return nil, nil
	}

	all, err := st.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	for _, invite := range all.GetInvites() {
		mayGoUnnoticed := invite.GetState() == "open" && (invite.GetLasting() || !invite.GetApproval())
		if mayGoUnnoticed && slices.Contains(r.Old, invite.GetSite()) {
			dependents = append(dependents, records.Dependent{What: records.Describe("invite", invite.GetId())})
		}
	}
	return dependents, err
}
