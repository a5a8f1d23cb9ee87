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

// invite makes the invite of a shipment. Its link goes into out, and its ID into values.
func (q request) invite(ctx context.Context, loan *book.Row, tags []string, req *registerv1.LoanStepRequest, values map[string]string, out *registerv1.LoanStepResponse) error {
	values["invite"] = ""
	values["invite_ends"] = ""
	if req.GetNoInvite() {
		return nil
	}
	made, err := q.needs.Invites.Create(ctx, &warrenv1.CreateInviteRequest{
		Role: invite.RoleDevice, Customer: loan.Customer, Uses: 1, Expires: int64(invite.MaxLifetime / time.Second),
		NoApproval: req.GetNoApproval(), Tags: tags, Site: req.GetSite(),
	})
	if err != nil {
		return err
	}
	ends := time.Unix(made.GetExpires(), 0)
	values["invite"], values["invite_ends"] = made.GetId(), value.DateOf(ends).String()
	out.Link, out.Expires = made.GetLink(), ends.UnixMilli()
	return nil
}

// hasUnusedInvite tells that a loan's invite has let no machine in, and may still do so.
func (q request) hasUnusedInvite(loan *book.Row) bool {
	device := q.register.Joined(loan.Get("invite"), loan.Customer).Device
	return loan.Get("invite") != "" && device == "" && loan.Date("invite_ends") >= q.today
}

// cancelInvite revokes a loan's invite, which takes an admin. Since anybody who writes rows can
// name any invite, it revokes only one that shipping could have made for this customer.
func (q request) cancelInvite(ctx context.Context, loan *book.Row) error {
	all, err := q.needs.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err != nil {
		return err
	}
	for _, i := range all.GetInvites() {
		switch {
		case i.GetId() != loan.Get("invite") || i.GetState() == "expired" || i.GetState() == "revoked":
		case i.GetRole() != invite.RoleDevice || i.GetUses() != 1 || identity.CustomerCode(i.GetCustomer()) != loan.Customer:
			return fault.New(fault.Conflict, "the invite was not made for this loan")
		case i.GetState() != "open":
			return fault.New(fault.Conflict, "a machine has used the invite, and may wait for approval").Try("warren pending")
		default:
			_, err = q.needs.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: i.GetId()})
		}
	}
	return err
}
