package state

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/trust"
)

// The trust log does not know who has made an invite, so it takes only admins' revocations. That of
// any other inviter is kept with the invite. Such an invite always needs approval, so a controller
// that ignores the withdrawal admits nobody.

// ownInvite finds the invite that a statement revokes, if its inviter has signed that.
func (ch *change) ownInvite(s *warrenv1.Statement) *inviteRow {
	id, signer, ok := trust.OpenInviteRevocation(s, ch.meta.log.Mesh())
	if !ok {
		return nil
	}
	row := get[inviteRow](ch.txn, tableInvites, byID, inviteKey(invite.ID(id)))
	if row == nil || !row.invite.Signer.Equal(signer) {
		return nil
	}
	return row
}

// withdraw takes an inviter's revocation. A second one changes nothing.
func (ch *change) withdraw(row *inviteRow, s *warrenv1.Statement) error {
	if ch.meta.commands() < command.ProvidersSince {
		return fmt.Errorf("%w: a withdrawal is of format %d, in force is %d", ErrEarly, command.ProvidersSince, ch.meta.commands())
	}
	if ch.withdrawn(row) {
		return nil
	}
	r, err := audit.Revocation(ch.meta.log, s)
	if err != nil {
		return err
	}
	ch.record(r)
	ch.putWithdrawal(*row, s)
	return nil
}

func (ch *change) putWithdrawal(row inviteRow, s *warrenv1.Statement) {
	row.withdrawal = s
	ch.put(tableInvites, &row)
}

// revoked tells that an admin or the inviter has revoked the invite.
func (r *inviteRow) revoked(log *trust.Log) bool {
	return r.withdrawal != nil || log.InviteRevoked(r.invite.ID[:])
}
