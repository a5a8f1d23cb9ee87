package loans

import (
	"context"
	"time"

	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/mesh/identity"
	"warren/node/fault"
)

// createInvite creates the invite with which a shipped machine joins the mesh. It stores the
// invite's ID and expiry date in values, which holds the loan's new fields. The secret link goes
// only into the response.
func (q request) createInvite(ctx context.Context, loan *book.Row, tags []string, req *registerv1.LoanStepRequest, values map[string]string, response *registerv1.LoanStepResponse) error {
	// Clear the invite of an earlier shipment, even if this shipment gets none.
	values["invite"] = ""
	values["invite_ends"] = ""
	if req.GetNoInvite() {
		return nil
	}

	created, err := q.needs.Invites.Create(ctx, &warrenv1.CreateInviteRequest{
		Role: invite.RoleDevice, Customer: loan.Customer, Uses: 1, Expires: int64(invite.MaxLifetime / time.Second),
		NoApproval: req.GetNoApproval(), Tags: tags, Site: req.GetSite(),
	})
	if err != nil {
		return err
	}

	expires := time.Unix(created.GetExpires(), 0)
	values["invite"] = created.GetId()
	values["invite_ends"] = value.DateOf(expires).String()
	response.Link = created.GetLink()
	response.Expires = expires.UnixMilli()
	return nil
}

// joinedDevice returns the ID of the machine that has joined with a loan's invite, or "".
func (q request) joinedDevice(loan *book.Row) string {
	return q.register.Joined(loan.Get("invite"), loan.Customer).Device
}

// hasUnusedInvite reports whether a loan has an unexpired invite with which no machine has joined.
func (q request) hasUnusedInvite(loan *book.Row) bool {
	return loan.Get("invite") != "" && q.joinedDevice(loan) == "" && loan.Date("invite_ends") >= q.today
}

// cancelInvite revokes a loan's invite, which only an admin may do. Anybody who may write rows can
// put any invite's ID into a loan. So cancelInvite revokes only an invite that a shipment for the
// loan's customer could have created.
func (q request) cancelInvite(ctx context.Context, loan *book.Row) error {
	list, err := q.needs.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err != nil {
		return err
	}

	for _, inv := range list.GetInvites() {
		if inv.GetId() != loan.Get("invite") || inv.GetState() == "expired" || inv.GetState() == "revoked" {
			continue
		}
		if inv.GetRole() != invite.RoleDevice || inv.GetUses() != 1 || identity.CustomerCode(inv.GetCustomer()) != loan.Customer {
			return fault.New(fault.Conflict, "the invite was not made for this loan")
		}
		if inv.GetState() != "open" {
			return fault.New(fault.Conflict, "a machine has used the invite, and may wait for approval").Try("warren pending")
		}
		_, err = q.needs.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: inv.GetId()})
	}
	return err
}
