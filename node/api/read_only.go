package api

import (
	"cmp"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/documents"
	"warren/node/view"
)

// checkNotReadOnly refuses a document or an invite whose signer may only monitor its customer. Like
// mayWriteRows, it depends on the policy, so the state machine cannot check it.
func (s *ControllerService) checkNotReadOnly(c command.Command) error {
	switch body := c.Body.(type) {
	case *warrenv1.DocumentChanged:
		var header warrenv1.DocumentHeader
		if signers, err := identity.Open(body.GetDocument().GetHeader(), identity.TypeDocument, &header); err == nil {
			author, _ := s.View.Now().Log.Technician(signers[0])
			return cmp.Or(
				documents.CheckMayWrite(s.View, author, header.GetKind(), header.GetCustomer()),
				s.Documents.CheckRequestChange(author.Name, header.GetKind(), header.GetName(), header.GetCustomer()),
			)
		}
	case *warrenv1.InviteMade:
		var inv warrenv1.Invite
		if signers, err := identity.Open(body.GetInvite(), identity.TypeInvite, &inv); err == nil {
			inviter, _ := s.View.Now().Log.Technician(signers[0])
			return checkMayInvite(s.View, inviter, inv.GetCustomer())
		}
	}
	return nil // the state machine refuses what cannot be opened
}

// checkMayInvite refuses an invite for a customer whom the inviter may only monitor.
func checkMayInvite(v *view.Cache, inviter trust.Technician, customer string) error {
	if v.MonitorRights(inviter).OnlyWatches(identity.CustomerCode(customer)) {
		return caller.ReadOnly(inviter)
	}
	return nil
}
