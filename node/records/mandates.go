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
)

// Append orders the entries that sign gives for the newest log. Where others sign at the same moment,
// it asks for new ones on top of theirs. No entries are a success.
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
	return fault.New(fault.Unavailable, "too many changes at once").Try("again")
}

// MandateRecord is what an admin signs to give a technician a mandate, while p is in force.
func MandateRecord(t trust.Technician, m trust.Mandate, p *policy.Policy) *warrenv1.MandateRecord {
	record := &warrenv1.MandateRecord{Technician: t.Key, Customer: m.Customer, Tags: m.Tags, Sites: m.Sites}
	for _, code := range p.Codes() {
		if strings.HasSuffix(code, "-"+m.Customer) {
			record.LongerCodes = append(record.LongerCodes, code)
		}
	}
	slices.Sort(record.GetLongerCodes())
	return record
}

// SignMandates gives the entries that follow log with these records.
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

// AlignMandates follows a new policy or a technician's revocation. It withdraws the mandates of revoked
// technicians and of former customers, and signs anew those whose names a new customer's code overlaps.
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

// FollowRevocation is AlignMandates after technicians were revoked. That holds by itself, so a failure
// is only logged. The next policy, or warren technicians remove, makes up for it.
func (e *Editor) FollowRevocation(ctx context.Context, key ed25519.PrivateKey) {
	if err := e.AlignMandates(ctx, key, e.View.Now().Policy); err != nil {
		e.Log.Warn("the mandates of a revoked technician were not withdrawn", "err", err)
	}
}
