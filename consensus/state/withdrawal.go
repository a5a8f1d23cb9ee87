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

// findWithdrawnInvite returns the invite that a statement revokes if the inviter has signed the
// statement, and nil otherwise.
func (tx *transaction) findWithdrawnInvite(s *warrenv1.Statement) *inviteRow {
	id, signer, ok := trust.OpenInviteRevocation(s, tx.meta.log.Mesh())
	if !ok {
		return nil
	}

	row := getRow[inviteRow](tx.txn, tableInvites, byID, inviteKey(invite.ID(id)))
	if row == nil || !row.invite.Signer.Equal(signer) {
		return nil
	}
	return row
}

// withdrawInvite stores an inviter's revocation. A second one changes nothing.
func (tx *transaction) withdrawInvite(row *inviteRow, s *warrenv1.Statement) error {
	if tx.meta.commandFormat() < command.ProvidersSince { // not all controllers may know withdrawals yet
		return fmt.Errorf("%w: a withdrawal is of format %d, in force is %d", ErrEarly, command.ProvidersSince, tx.meta.commandFormat())
	}
	if tx.isInviteOrInviterRevoked(row) {
		return nil
	}

	r, err := audit.Revocation(tx.meta.log, s)
	if err != nil {
		return err
	}
	tx.queueAuditRecord(r)
	tx.putWithdrawal(*row, s)
	return nil
}

func (tx *transaction) putWithdrawal(row inviteRow, s *warrenv1.Statement) {
	row.withdrawal = s
	tx.putRow(tableInvites, &row)
}

// isRevoked reports whether an admin or the inviter has revoked the invite.
func (r *inviteRow) isRevoked(log *trust.Log) bool {
	return r.withdrawal != nil || log.InviteRevoked(r.invite.ID[:])
}
