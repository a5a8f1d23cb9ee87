package state

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/trust"
)

// A withdrawal is the revocation of an invite by an inviter who is not an admin. The trust log
// accepts only admins' revocations, because it does not know who has made an invite. So a
// withdrawal is stored with the invite instead. Such an invite always needs approval, so a
// controller that ignores the withdrawal admits nobody.

// ownInvite returns the invite that a statement revokes if the inviter has signed the statement,
// and nil otherwise.
func (ch *change) ownInvite(s *warrenv1.Statement) *inviteRow {
	id, signer, ok := trust.OpenInviteRevocation(s, ch.meta.log.Mesh())
	if !ok {
		return nil
	}

	row := getRow[inviteRow](ch.txn, tableInvites, byID, inviteKey(invite.ID(id)))
	if row == nil || !row.invite.Signer.Equal(signer) {
		return nil
	}
	return row
}

// withdrawInvite stores an inviter's revocation. A second one changes nothing.
func (ch *change) withdrawInvite(row *inviteRow, s *warrenv1.Statement) error {
	if ch.meta.commandFormat() < command.ProvidersSince {
		return fmt.Errorf("%w: a withdrawal is of format %d, in force is %d", ErrEarly, command.ProvidersSince, ch.meta.commandFormat())
	}
	if ch.isWithdrawn(row) {
		return nil
	}

	r, err := audit.Revocation(ch.meta.log, s)
	if err != nil {
		return err
	}
	ch.queueRecord(r)
	ch.putWithdrawal(*row, s)
	return nil
}

func (ch *change) putWithdrawal(row inviteRow, s *warrenv1.Statement) {
	row.withdrawal = s
	ch.putRow(tableInvites, &row)
}

// isRevoked reports whether an admin or the inviter has revoked the invite.
func (r *inviteRow) isRevoked(log *trust.Log) bool {
	return r.withdrawal != nil || log.InviteRevoked(r.invite.ID[:])
}
