package records

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/view"
)

// A mandate is an entry of the trust log by which an admin makes a technician the manager of one
// customer's devices. A customer is identified by a short code, such as acme, which the policy
// declares. This file appends entries to the log, and keeps the mandates in step with the policy
// and with revocations.

// Append commits the trust log entries that sign returns for the newest log. If a concurrent entry
// comes first, it calls sign again. If sign returns no entries, Append succeeds.
func (e *Editor) Append(ctx context.Context, sign func(*trust.Log) ([]*warrenv1.Statement, error)) error {
	const tries = 10
	for range tries {
		entries, err := sign(e.View.Now().Log)
		if err != nil || len(entries) == 0 {
			return err
		}

		_, err = e.Propose(ctx, &warrenv1.EntriesAppended{Entries: entries})
		if !errors.Is(err, state.ErrStale) {
			return err
		}

		if err := e.CatchUp(ctx); err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "too many changes at once").Try("again").Says(fault.TooManyChanges)
}

// SigningEntry returns a sign function for Append that signs one entry. trust.Log.Draft lists the
// possible bodies.
func SigningEntry(body any, keys ...ed25519.PrivateKey) func(*trust.Log) ([]*warrenv1.Statement, error) {
	return func(log *trust.Log) ([]*warrenv1.Statement, error) {
		entry, err := trust.SignEntry(log.Draft(time.Now(), body), keys...)
		if err == nil {
			_, err = log.Append(entry) // a dry run: log is immutable
		}
		if err != nil {
			return nil, Unchangeable(cmp.Or(errors.Unwrap(err), err)) // without the entry's number
		}
		return []*warrenv1.Statement{entry}, nil
	}
}

// MandateRecord returns the record that an admin signs, under the policy p, to give a technician a
// mandate: the right to manage one customer's devices.
func MandateRecord(t trust.Technician, m trust.Mandate, p *policy.Policy) *warrenv1.MandateRecord {
	record := &warrenv1.MandateRecord{Technician: t.Key, Customer: m.Customer, Tags: m.Tags, Sites: m.Sites}

	// The manager of acme may name devices *-acme, which would also match big-acme's *-big-acme.
	// The record therefore lists such longer customer codes, and excludes their names.
	for _, code := range p.Codes() {
		if strings.HasSuffix(code, "-"+m.Customer) {
			record.LongerCodes = append(record.LongerCodes, code)
		}
	}
	slices.Sort(record.GetLongerCodes())
	return record
}

// SignMandates signs the records, and returns them as the next entries of log.
func SignMandates(log *trust.Log, key ed25519.PrivateKey, records ...*warrenv1.MandateRecord) (entries []*warrenv1.Statement, _ error) {
	for _, record := range records {
		entry, err := trust.SignEntry(log.Draft(time.Now(), record), key)
		if err == nil {
			log, err = log.Append(entry)
		}
		if err != nil {
			return nil, Unchangeable(cmp.Or(errors.Unwrap(err), err)) // without the entry's number
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// AlignMandates updates the mandates after a new policy or a technician's revocation. It withdraws
// the mandates of revoked technicians and for former customers, and signs a mandate again if a new
// customer's code ends in the code of the mandate's customer.
func (e *Editor) AlignMandates(ctx context.Context, key ed25519.PrivateKey, p *policy.Policy) error {
	if p == nil { // the policy cannot be read, so nothing is known of the customers
		return nil
	}

	return e.Append(ctx, func(log *trust.Log) ([]*warrenv1.Statement, error) {
		var outdated []*warrenv1.MandateRecord
		for _, t := range log.Technicians() {
			for _, m := range log.Mandates(t.Key) {
				record := MandateRecord(t, m, p)
				record.Withdrawn = t.Revoked || !p.Declares(m.Customer)
				if record.GetWithdrawn() || !slices.Equal(record.GetLongerCodes(), m.LongerCodes) {
					outdated = append(outdated, record)
				}
			}
		}

		return SignMandates(log, key, outdated...)
	})
}

// renamedMandates returns the mandates that list a renamed site, with its new name.
func (e *Editor) renamedMandates(log *trust.Log, r Rename) (records []*warrenv1.MandateRecord) {
	for _, t := range log.Technicians() {
		m, manages := t.Mandate(r.Customer)
		if sites, changed := r.InSites(m.Sites); manages && changed && !t.Revoked {
			m.Sites = sites
			records = append(records, MandateRecord(t, m, e.View.Now().Policy))
		}
	}
	return records
}

func (e *Editor) renameInMandates(ctx context.Context, r Rename) error {
	_, key, err := e.Documents.Caller.Admin(ctx)
	if err != nil {
		return err
	}
	return e.Append(ctx, func(log *trust.Log) ([]*warrenv1.Statement, error) {
		return SignMandates(log, key, e.renamedMandates(log, r)...)
	})
}

// SettleRevocation withdraws the mandates of revoked technicians, and preserves their past edits of
// records. A machine that joins later rejects a revoked technician's edits unless an admin's edit
// follows them, so SettleRevocation appends an edit that changes nothing.
func (e *Editor) SettleRevocation(ctx context.Context, key ed25519.PrivateKey) error {
	if err := e.AlignMandates(ctx, key, e.View.Now().Policy); err != nil {
		return err
	}

	_, err := e.Amend(ctx, key, func(snapshot view.Now) (Amendment, error) {
		if _, lastSignerRevoked := snapshot.Log.UnvouchedSigner(); !lastSignerRevoked {
			return Amendment{}, nil
		}

		// An edit cannot be empty, so set this machine's owner to its current value.
		self, _ := snapshot.Log.Device(e.Documents.Caller.Self)
		return Amendment{Members: []*warrenv1.MemberChange{{Node: self.ID[:], Owner: &self.Owner}}}, nil
	})
	return err
}

// FollowRevocation calls SettleRevocation right after a revocation. The revocation is valid in any
// case, so a failure is only logged; "warren technicians remove" completes the work later.
func (e *Editor) FollowRevocation(ctx context.Context, key ed25519.PrivateKey) {
	if err := e.SettleRevocation(ctx, key); err != nil {
		e.Log.Warn("the mandates and changes of a revoked technician were not settled", "err", err)
	}
}
