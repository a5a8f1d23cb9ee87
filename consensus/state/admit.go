package state

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Joining the mesh takes three signed steps. A technician makes an "invite", which fixes a role,
// tags and so on. A machine sends a "claim" on that invite. Then an entry of the trust log admits
// the machine: a record that an approver has signed, or an "admission" if the invite needs no
// approval. This file runs on the controllers at the third step.

// admitClaims checks every new record that names an invite against that invite and the machine's
// claim on it, and marks the claim as admitted. A record whose scope differs from the invite's is
// refused. So the inviter and the approver have signed the same thing, and an approval cannot widen
// an invite by mistake or by a trick.
func (tx *transaction) admitClaims(log *trust.Log, entries []*warrenv1.Statement) error {
	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}

		switch body := e.GetBody().(type) {
		case *warrenv1.Entry_Device:
			err = tx.admitDevice(log, body.Device)
		case *warrenv1.Entry_Technician:
			err = tx.admitTechnician(log, body.Technician)
		case *warrenv1.Entry_Admission:
			err = tx.admitWithoutApproval(log, body.Admission)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (tx *transaction) admitDevice(log *trust.Log, m *warrenv1.DeviceRecord) error {
	if len(m.GetInvite()) == 0 { // admitted without an invite, so there is nothing to compare
		return nil
	}

	row, claim, err := tx.findClaimToAdmit(log, m.GetInvite(), identity.NodeIDOf(m.GetKey()))
	if err != nil {
		return err
	}

	inv := row.invite
	isExtraRole := func(r string) bool { return r != inv.Role && r != invite.RoleDevice }
	switch {
	case !slices.Contains(m.GetRoles(), inv.Role) || slices.ContainsFunc(m.GetRoles(), isExtraRole):
		return fmt.Errorf("%w: roles %q where the invite gives %s", ErrDenied, m.GetRoles(), inv.Role)
	case !sameSet(m.GetTags(), inv.Tags):
		return fmt.Errorf("%w: tags %q where the invite gives %q", ErrDenied, m.GetTags(), inv.Tags)
	case m.GetSite() != inv.Site || m.GetCustomer() != inv.Customer:
		return fmt.Errorf("%w: site %q, customer %q where the invite gives %q, %q", ErrDenied,
			m.GetSite(), m.GetCustomer(), inv.Site, inv.Customer)
	case m.GetOwnership() != inv.Ownership:
		return fmt.Errorf("%w: another ownership than the invite's", ErrDenied)
	case m.GetSupport() != inv.Support:
		return fmt.Errorf("%w: another level of support than the invite's", ErrDenied)
	}

	tx.setClaimState(claim, claimAdmitted, nil)
	return nil
}

func (tx *transaction) admitTechnician(log *trust.Log, m *warrenv1.TechnicianRecord) error {
	if len(m.GetInvite()) == 0 { // admitted without an invite, so there is nothing to compare
		return nil
	}

	var node identity.NodeID
	copy(node[:], m.GetNode())
	row, claim, err := tx.findClaimToAdmit(log, m.GetInvite(), node)
	if err != nil {
		return err
	}
	switch {
	case row.invite.Role != invite.RoleTechnician:
		return fmt.Errorf("%w: the invite gives the role %s", ErrDenied, row.invite.Role)
	case !claim.claim.Technician.Equal(ed25519.PublicKey(m.GetKey())):
		return fmt.Errorf("%w: another technician's key than the claim's", ErrDenied)
	case m.GetAdmin() && !row.invite.Admin:
		return fmt.Errorf("%w: the invite makes no admin", ErrDenied)
	case m.GetServiceAccount() != row.invite.ServiceAccount:
		return fmt.Errorf("%w: only one of the invite and the record is for a service account", ErrDenied)
	}

	tx.setClaimState(claim, claimAdmitted, nil)
	return nil
}

// admitWithoutApproval only checks that the admission holds the stored invite. The trust log
// derives the record from that invite, so the two cannot differ.
func (tx *transaction) admitWithoutApproval(log *trust.Log, m *warrenv1.Admission) error {
	var c warrenv1.Claim
	if err := proto.Unmarshal(m.GetClaim().GetPayload(), &c); err != nil {
		return fmt.Errorf("%w: decode claim: %w", ErrInvalid, err)
	}

	row, claim, err := tx.findClaimToAdmit(log, c.GetInvite(), identity.NodeIDOf(c.GetNode()))
	if err != nil {
		return err
	}
	if identity.HashOf(m.GetInvite()) != identity.HashOf(row.statement) {
		return fmt.Errorf("%w: another invite under the same number", ErrDenied)
	}

	tx.setClaimState(claim, claimAdmitted, nil)
	return nil
}

// findClaimToAdmit finds the invite that a record names, and node's claim on it. The claim may
// already be admitted, because a technician and their machine are two records for one claim.
func (tx *transaction) findClaimToAdmit(log *trust.Log, id []byte, node identity.NodeID) (*inviteRow, *claimRow, error) {
	var inviteID invite.ID
	if copy(inviteID[:], id) != len(id) {
		return nil, nil, fmt.Errorf("%w: an invite id of %d bytes", ErrInvalid, len(id))
	}

	row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(inviteID))
	claim := getRow[claimRow](tx.txn, tableClaims, byID, claimKey(inviteID, node))
	switch {
	case row == nil:
		return nil, nil, fmt.Errorf("%w: no invite %s", ErrUnknown, inviteKey(inviteID))
	case claim == nil:
		return nil, nil, fmt.Errorf("%w: machine %s claimed no use of invite %s", ErrUnknown, node.Short(), inviteKey(inviteID))
	case claim.State == claimRejected:
		return nil, nil, fmt.Errorf("%w: machine %s was turned down", ErrDenied, node.Short())
	case row.isRevoked(log):
		return nil, nil, fmt.Errorf("%w: invite %s", ErrRevoked, inviteKey(inviteID))
	}
	return row, claim, nil
}

// setClaimState stores the decision on a claim. rejection is nil unless the claim is rejected.
func (tx *transaction) setClaimState(claim *claimRow, state int, rejection *warrenv1.Statement) {
	if claim.State == claimPending {
		tx.meta.pending--
	}

	next := *claim
	next.State = state
	next.rejection = rejection
	tx.putRow(tableClaims, &next)
}

func sameSet(a, b []string) bool {
	a = slices.Clone(a)
	b = slices.Clone(b)
	slices.Sort(a)
	slices.Sort(b)
	return slices.Equal(a, b)
}
