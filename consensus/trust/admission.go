package trust

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
)

// An admission is a log entry that holds two signed statements: an invite, which a technician has
// handed out as a link, and a claim, by which a machine asks to join with that invite.

// applyAdmission admits a machine on its invite alone, without an admin's approval. The authority
// comes from the signed invite and claim inside m. A controller must sign the entry's place in the
// chain, because otherwise anybody with an invite link could hand a machine a forged chain.
func (w *writer) applyAdmission(m *warrenv1.Admission) error {
	if err := w.checkSignedByController(); err != nil {
		return fmt.Errorf("admission: %w", err)
	}

	inv, err := invite.Open(m.GetInvite(), w.mesh, w)
	if err != nil {
		return errors.Join(sentinelForInviteError(err), err)
	}
	if inv.Approval {
		return fmt.Errorf("%w: the invite asks for approval", ErrUnauthorised)
	}

	claim, err := invite.OpenClaim(m.GetClaim(), inv)
	if err != nil {
		return errors.Join(ErrInvalid, err)
	}

	// The invite must be valid by both the machine's clock and the controller's, because the holder
	// of a link can set their own clock back.
	for _, at := range []time.Time{claim.Time, w.decodedEntry.signedAt()} {
		if err := inv.At(at); err != nil {
			return errors.Join(ErrUnauthorised, err)
		}
	}
	if used, _ := w.inviteUseCounts.get(inv.ID[:]); used >= inv.Uses {
		return fmt.Errorf("%w: %d of %d", ErrUsed, used, inv.Uses)
	}

	// A machine that joins by a long-lived link stays unconfirmed until somebody confirms it.
	return w.addDevice(Device{
		ID: claim.Node, Key: claim.NodeKey, Name: claim.Name, Roles: []string{inv.Role}, Tags: inv.Tags,
		Site: inv.Site, Customer: inv.Customer, Ownership: inv.Ownership, IPv4: claim.IPv4,
		NotBefore: claim.Time, NotAfter: claim.Time.Add(ManagedLifetime), Invite: inv.ID[:], Approver: inv.Inviter,
		Unconfirmed: inv.Long(),
	})
}

// sentinelForInviteError maps an error of package invite to a sentinel error of this package.
func sentinelForInviteError(err error) error {
	switch {
	case errors.Is(err, invite.ErrUnauthorised):
		return ErrUnauthorised
	case errors.Is(err, invite.ErrRevoked):
		return ErrRevoked
	default:
		return ErrInvalid
	}
}

// Admission returns the invite and the claim by which a machine joined without approval.
func (l *Log) Admission(d Device) (invite.Invite, invite.Claim, error) {
	stored, _ := l.entries.get(sequenceKey(d.Sequence))
	var e warrenv1.Entry
	if err := proto.Unmarshal(stored.statement.GetPayload(), &e); err != nil {
		return invite.Invite{}, invite.Claim{}, err
	}

	inv, err := invite.Read(e.GetAdmission().GetInvite(), l.mesh)
	if err != nil {
		return inv, invite.Claim{}, err
	}
	claim, err := invite.OpenClaim(e.GetAdmission().GetClaim(), inv)
	return inv, claim, err
}
