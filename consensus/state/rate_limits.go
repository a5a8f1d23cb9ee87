package state

import (
	"fmt"
	"time"

	"warren/consensus/audit"
	"warren/consensus/invite"
	"warren/mesh/identity"
)

// Limits on the invites of one technician, and on the audit notes of one device. A note is a
// device's signed report of a session event. A device links its notes in a numbered chain, and its
// chainRow holds the newest recorded position and the state of its rate limit.
const (
	// MaxOpen limits one technician's invites that still accept machines.
	MaxOpen = 500
	// MaxHourly limits the invites that one technician makes within an hour.
	MaxHourly = 60
	// MaxKept limits one technician's stored invites; it covers the open ones and a day's new ones.
	// At this limit, their invites that ended at least forgetOwnAfter ago are dropped.
	MaxKept        = 2_000
	forgetOwnAfter = 24 * time.Hour

	// NoteEvery is the sustained interval between one device's audit notes, and NotesAtOnce is the
	// burst, which is twice the size of a device's queue. The limit exists because notes stay in
	// the audit log, and push the text of older records out of it.
	NoteEvery   = 5 * time.Second
	NotesAtOnce = 4096
)

// checkInviteLimits keeps one technician from filling the table of invites, which would keep all
// others from inviting. It uses the leader's timestamps, because an invite's own times are chosen
// by its author.
func (tx *transaction) checkInviteLimits(inv invite.Invite) error {
	rows := tx.invitesOfSameSigner(inv)
	if len(rows) < MaxHourly { // too few to reach any limit
		return nil
	}

	var recent, open int
	for _, row := range rows {
		if tx.now.Sub(row.made).Abs() < time.Hour { // a clock set back must not shut anybody out for longer
			recent++
		}
		if tx.isOpen(row) {
			open++
		}
	}

	switch {
	case recent >= MaxHourly:
		return fmt.Errorf("%w: technician %s made %d invites within the hour", ErrOften, inv.Inviter, recent)
	case open >= MaxOpen:
		return fmt.Errorf("%w: technician %s has %d open invites", ErrFull, inv.Inviter, open)
	case len(rows) < MaxKept:
		return nil
	}

	tx.forgetInvites(rows, forgetOwnAfter)
	if left := len(tx.invitesOfSameSigner(inv)); left >= MaxKept {
		return fmt.Errorf("%w: technician %s has %d invites", ErrFull, inv.Inviter, left)
	}
	return nil
}

func (tx *transaction) invitesOfSameSigner(inv invite.Invite) []*inviteRow {
	return listRows[inviteRow](tx.txn, tableInvites, bySigner, newInvite(inv, nil, time.Time{}).Signer)
}

// isOpen reports whether an invite still accepts machines.
func (tx *transaction) isOpen(row *inviteRow) bool {
	if row.invite.Lasting { // has no end, and no limit on its uses
		return !tx.isInviteOrInviterRevoked(row)
	}
	return tx.now.Before(row.invite.NotAfter) && !row.isRevoked(tx.meta.log) &&
		len(listRows[claimRow](tx.txn, tableClaims, byInvite, row.ID)) < row.invite.Uses
}

// chargeNotes applies a device's rate limit to new notes. The limit is a leaky bucket, stored as
// the time row.emptyAt at which it is empty. Each note moves that time by NoteEvery, up to
// NotesAtOnce notes ahead of now. ITU-T I.371 calls this the virtual scheduling algorithm.
func (tx *transaction) chargeNotes(row *chainRow, notes int) error {
	// All controllers must refuse alike, so the limit applies only from a version of the command
	// set on.
	if tx.meta.commandFormat() < limitsSince || notes == 0 {
		return nil
	}
	if left := row.notesLeft(tx.now); notes > left {
		return fmt.Errorf("%w: machine %s has %d new notes and may have %d recorded now", ErrOften, row.node.Short(), notes, left)
	}

	row.emptyAt = row.bucketEmptyAt(tx.now).Add(time.Duration(notes) * NoteEvery)
	return nil
}

// bucketEmptyAt returns when the device's bucket is empty, which is now at the earliest. A time
// that is more than two bursts ahead can only come from a leader with a wrong clock, and is
// ignored.
func (r *chainRow) bucketEmptyAt(now time.Time) time.Time {
	if r.emptyAt.Before(now) || r.emptyAt.After(now.Add(2*NotesAtOnce*NoteEvery)) {
		return now
	}
	return r.emptyAt
}

// notesLeft returns how many further notes of the device may be recorded now.
func (r *chainRow) notesLeft(now time.Time) int {
	return max(0, NotesAtOnce-int((r.bucketEmptyAt(now).Sub(now)+NoteEvery-1)/NoteEvery))
}

// MayNote reports whether the device's rate limit allows the notes now. Notes that the audit log
// already has do not count.
func (v View) MayNote(id identity.NodeID, notes []audit.Note, now time.Time) bool {
	row := getRow[chainRow](v.db.Txn(false), tableChains, byID, id.String())
	if row == nil || v.meta.commandFormat() < limitsSince {
		return true
	}

	fresh := 0
	for _, n := range notes {
		if n.Chain > row.chain.Number || (n.Chain == row.chain.Number && n.Sequence > row.chain.Sequence) {
			fresh++
		}
	}
	return fresh <= row.notesLeft(now)
}
