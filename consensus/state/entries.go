package state

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// This file applies the Raft commands that extend the trust log, the signed record of who belongs
// to the mesh. The log is a hash chain of "entries", of which the first is the genesis. Revocations
// are signed outside the chain, and are "pending" until an entry "folds" them in by listing their
// hashes. Package trust verifies the signatures; the checks here are the controllers' own.

// foundMesh creates the trust log from its first entries. Repeating the same genesis succeeds and
// changes nothing, because the founder cannot always know whether the command took effect.
func (tx *transaction) foundMesh(m *warrenv1.MeshFounded) error {
	entries := m.GetEntries()
	if len(entries) == 0 {
		return fmt.Errorf("%w: no genesis", ErrInvalid)
	}
	if tx.meta.log != nil {
		if id := tx.meta.log.Mesh(); identity.HashOf(entries[0]) != id {
			return fmt.Errorf("%w: %s", ErrFounded, tx.meta.log.Name())
		}
		return nil
	}

	log, err := trust.Found(entries[0])
	if err != nil {
		return err
	}
	if err := tx.admitClaims(log, entries[1:]); err != nil {
		return err
	}
	if log, err = log.Append(entries[1:]...); err != nil {
		return err
	}
	if err := checkPolicyText(m.GetPolicy(), log); err != nil {
		return err
	}

	tx.meta.policy = m.GetPolicy()
	tx.meta.format = m.GetFormat()
	if err := tx.recordEntries(log, 0); err != nil {
		return err
	}
	tx.setLog(log)
	return nil
}

// MaxSkew is how far the clock of the controller that signs a renewal may be
// from the leader's.
const MaxSkew = 10 * time.Minute

// appendEntries appends entries to the trust log, all or none. If the log already has all of them,
// it succeeds and changes nothing.
func (tx *transaction) appendEntries(m *warrenv1.EntriesAppended) error {
	for _, s := range m.GetEntries() {
		e, err := decodeEntry(s)
		if err != nil {
			return err
		}
		if e.GetPolicy() != nil {
			return fmt.Errorf("%w: a policy's entry needs its text beside it", ErrInvalid)
		}

		// A renewal extends a machine's membership from the entry's time, so that time has to be
		// right. A controller signs an ordinary renewal, and admins a late one, after the expiry.
		skew := tx.now.Sub(time.UnixMilli(e.GetTime())).Abs()
		if e.GetLateRenewal() != nil && skew > trust.ClockSkew {
			return fmt.Errorf("%w: the clocks of the signer and the controller differ by %s", ErrInvalid, skew.Round(time.Hour))
		}
		if e.GetRenewal() != nil && skew > MaxSkew {
			return fmt.Errorf("%w: the controller's clock is %s off", ErrInvalid, skew.Round(time.Second))
		}
	}
	return tx.appendAll(m.GetEntries())
}

// appendAll verifies and appends entries, and queues their audit records. Entries that the log has
// already count as success, so that a command can be retried.
func (tx *transaction) appendAll(entries []*warrenv1.Statement) error {
	if len(entries) == 0 || len(entries) > MaxEntries {
		return fmt.Errorf("%w: %d entries, want 1 to %d", ErrInvalid, len(entries), MaxEntries)
	}

	log := tx.meta.log
	if known, err := hasAllEntries(log, entries); err != nil || known {
		return err
	}
	if err := checkFoldsPending(log, entries); err != nil {
		return err
	}

	next, err := log.Append(entries...)
	if err != nil {
		return err
	}

	// Newer kinds of entries wait until the mesh's format, which all controllers support, allows
	// them. The checks cover: records that are not renewable or have a support level; customers'
	// managers and long-lived invites; new recovery keys and late renewals; service accounts.
	if next.HasNewerRecords() && tx.meta.commandFormat() < command.CustomersSince {
		return fmt.Errorf("%w: the record is of format %d, in force is %d", ErrEarly, command.CustomersSince, tx.meta.commandFormat())
	}
	if next.HasProviderRecords() && tx.meta.commandFormat() < command.ProvidersSince {
		return fmt.Errorf("%w: the entry is of format %d, in force is %d", ErrEarly, command.ProvidersSince, tx.meta.commandFormat())
	}
	if next.HasRecoveryRecords() && tx.meta.commandFormat() < command.RecoverySince {
		return fmt.Errorf("%w: the entry is of format %d, in force is %d", ErrEarly, command.RecoverySince, tx.meta.commandFormat())
	}
	if next.HasServiceAccounts() && tx.meta.commandFormat() < command.AutomationSince {
		return fmt.Errorf("%w: the entry is of format %d, in force is %d", ErrEarly, command.AutomationSince, tx.meta.commandFormat())
	}
	if next.HasRepeatedReplacement() && tx.meta.commandFormat() < command.RepeatedReplacementSince {
		return fmt.Errorf("%w: the entry is of format %d, in force is %d", ErrEarly, command.RepeatedReplacementSince, tx.meta.commandFormat())
	}

	if err := checkMandatesCurrent(log, entries); err != nil {
		return err
	}
	if err := checkNewcomerNames(next, entries); err != nil {
		return err
	}

	// Check the newcomers against their invites, and mark their requests to join as admitted.
	if err := tx.admitClaims(log, entries); err != nil {
		return err
	}
	if err := tx.recordEntries(next, log.Len()); err != nil {
		return err
	}
	tx.setLog(next)
	return nil
}

// replacePolicy replaces the policy's text, and appends the entry that signs its hash.
func (tx *transaction) replacePolicy(m *warrenv1.PolicyReplaced) error {
	e, err := decodeEntry(m.GetEntry())
	if err != nil {
		return err
	}
	record := e.GetPolicy()
	if record == nil {
		return fmt.Errorf("%w: an entry that is no policy's", ErrInvalid)
	}
	if len(m.GetPolicy()) > MaxPolicy {
		return fmt.Errorf("%w: a policy of %d bytes, want at most %d", ErrInvalid, len(m.GetPolicy()), MaxPolicy)
	}
	if sum := sha256.Sum256(m.GetPolicy()); string(record.GetHash()) != string(sum[:]) {
		return fmt.Errorf("%w: the text is not the one that was signed", ErrInvalid)
	}

	entries := []*warrenv1.Statement{m.GetEntry()}
	if known, err := hasAllEntries(tx.meta.log, entries); err != nil || known {
		return err
	}
	_, revision := tx.meta.log.Policy()
	if m.GetIfRevision() != revision || record.GetRevision() != revision+1 {
		return fmt.Errorf("%w: the policy is at revision %d, this one replaces %d", ErrStale, revision, m.GetIfRevision())
	}

	if err := tx.appendAll(entries); err != nil {
		return err
	}
	tx.meta.policy = m.GetPolicy()
	return nil
}

// addRevocations applies the revocations of a command. A revocation is never removed.
func (tx *transaction) addRevocations(m *warrenv1.Revoked) error {
	for _, s := range append([]*warrenv1.Statement{m.GetRevocation()}, m.GetMore()...) {
		if err := tx.revokeOne(s); err != nil {
			return err
		}
	}
	return nil
}

func (tx *transaction) revokeOne(s *warrenv1.Statement) error {
	log, err := tx.meta.log.Revoke(s)
	if errors.Is(err, trust.ErrUnauthorised) {
		// The log refuses a technician who is no admin, but they may withdraw their own invite.
		if row := tx.findWithdrawnInvite(s); row != nil {
			return tx.withdrawInvite(row, s)
		}
	}
	if err != nil {
		return err
	}
	if log == tx.meta.log { // already revoked
		return nil
	}

	r, err := audit.Revocation(tx.meta.log, s)
	if err != nil {
		return err
	}
	tx.queueAuditRecord(r)
	tx.setLog(log)
	return nil
}

// hasAllEntries reports whether the log already has all the entries. If it has only some, the error
// is ErrStale.
func hasAllEntries(log *trust.Log, entries []*warrenv1.Statement) (bool, error) {
	known := 0
	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			return false, err
		}
		if log.Contains(identity.HashOf(s), e.GetSequence()) {
			known++
		}
	}

	if known != 0 && known != len(entries) {
		return false, fmt.Errorf("%w: %d of %d entries are there already", ErrStale, known, len(entries))
	}
	return known != 0, nil
}

// checkFoldsPending requires the first entry that admins have signed to fold the pending
// revocations into the chain. Otherwise the chain could lose the revocations that a technician
// signed before being revoked.
func checkFoldsPending(log *trust.Log, entries []*warrenv1.Statement) error {
	for _, s := range entries {
		e, err := decodeEntry(s)
		if err != nil {
			continue // Log.Append will refuse it
		}
		if e.GetAdmission() != nil || e.GetRenewal() != nil || log.SignedByManager(s) { // not signed by admins
			continue
		}

		if !log.FoldsAll(s) {
			return fmt.Errorf("%w: something was revoked", ErrStale)
		}
		return nil
	}
	return nil
}

// checkMandatesCurrent checks the mandates, the entries that appoint or dismiss a customer's
// manager. A mandate vouches for the signed edits of machines ("changes") that it counts, and has
// to count them all. Otherwise members would doubt the edits that its manager has signed in the
// meantime.
func checkMandatesCurrent(log *trust.Log, entries []*warrenv1.Statement) error {
	changeCount := log.Changed()
	for _, s := range entries {
		if e, err := decodeEntry(s); err == nil && e.GetMandate() != nil && e.GetMandate().GetChanges() < changeCount {
			return fmt.Errorf("%w: a machine was changed", ErrStale)
		}
	}
	return nil
}

// checkPolicyText checks a policy's text against the hash in the trust log.
func checkPolicyText(text []byte, log *trust.Log) error {
	hash, revision := log.Policy()
	switch {
	case revision == 0 && len(text) == 0:
		return nil
	case len(text) > MaxPolicy:
		return fmt.Errorf("%w: a policy of %d bytes, want at most %d", ErrInvalid, len(text), MaxPolicy)
	case revision == 0 || sha256.Sum256(text) != hash:
		return fmt.Errorf("%w: the policy's text is not the one that was signed", ErrInvalid)
	}
	return nil
}

// decodeEntry decodes an entry. The trust log verifies its signatures.
func decodeEntry(s *warrenv1.Statement) (*warrenv1.Entry, error) {
	if len(s.GetPayload()) > identity.MaxPayload {
		return nil, fmt.Errorf("%w: an entry of %d bytes", ErrInvalid, len(s.GetPayload()))
	}

	e := &warrenv1.Entry{}
	if err := proto.Unmarshal(s.GetPayload(), e); err != nil {
		return nil, fmt.Errorf("%w: decode entry: %w", ErrInvalid, err)
	}
	return e, nil
}

// deviceOf returns the machine that an entry admits or renews.
func deviceOf(e *warrenv1.Entry) (identity.NodeID, bool) {
	switch body := e.GetBody().(type) {
	case *warrenv1.Entry_Device:
		return identity.NodeIDOf(body.Device.GetKey()), true
	case *warrenv1.Entry_Admission:
		var c warrenv1.Claim
		if err := proto.Unmarshal(body.Admission.GetClaim().GetPayload(), &c); err != nil {
			return identity.NodeID{}, false
		}
		return identity.NodeIDOf(c.GetNode()), true
	case *warrenv1.Entry_LateRenewal:
		var id identity.NodeID
		copy(id[:], body.LateRenewal.GetNode())
		return id, true
	case *warrenv1.Entry_Renewal:
		var request warrenv1.StillHere
		if err := proto.Unmarshal(body.Renewal.GetStatement().GetPayload(), &request); err != nil {
			return identity.NodeID{}, false
		}
		return identity.NodeIDOf(request.GetKey()), true
	default:
		return identity.NodeID{}, false
	}
}
