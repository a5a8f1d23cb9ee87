package trust

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/netip"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// A joining machine has to verify its invite before it may see the trust log. It knows only the
// mesh ID, which is the hash of the log's first entry, the genesis. So it is sent "vouchers": a few
// log entries that work like a certificate chain from the genesis to the inviter. The chain starts
// at one of the two keys in the genesis: the founder's, or the emergency recovery key.

// MaxVouchers limits the length of the chain of records from a mesh's founder to an inviter.
const MaxVouchers = 64

// Vouchers returns the entries that a machine outside the mesh needs to verify a technician's
// signature, and nothing about anybody else. They are the genesis, and then the records that lead
// from the founder to the key, each signed by technicians from earlier records.
func (l *Log) Vouchers(key []byte) ([]*warrenv1.Statement, error) {
	// Walk backwards, from each technician to the first signer of their record.
	var chain []*warrenv1.Statement
	for range MaxVouchers {
		// A recovery key is proved by the genesis, and the entries that replaced each earlier one.
		if generation := l.recoveryGeneration(key); generation >= 0 {
			start := []*warrenv1.Statement{l.entryAt(0)}
			for _, replaced := range l.replacedKeys[:generation] {
				start = append(start, l.entryAt(replaced.entry))
			}
			return append(start, chain...), l.Err()
		}

		t, ok := l.technicians.get(key)
		if !ok {
			return nil, fmt.Errorf("%w: key is no technician's", ErrUnauthorised)
		}
		e, ok := l.entries.get(sequenceKey(t.Sequence))
		if !ok {
			return nil, fmt.Errorf("%w: entry %d", ErrMissing, t.Sequence)
		}

		chain = append([]*warrenv1.Statement{e.statement}, chain...)
		if t.Sequence == 0 { // the founder, whose record is in the genesis
			return chain, nil
		}
		key = e.statement.GetSignatures()[0].GetKey()
	}
	return nil, fmt.Errorf("%w: %s is more than %d records from the founder", ErrFull, identity.NodeIDOf(key).Short(), MaxVouchers)
}

// Vouched is what a joining machine learns about a mesh from vouchers: who may invite, as far as
// signatures show. The machine learns of revocations only with the whole log, once it is admitted.
// Vouched implements invite.Log.
type Vouched struct {
	genesis     *Log
	recovery    ed25519.PublicKey     // the recovery key after the vouchers so far
	technicians map[string]Technician // by key
}

// OpenVouchers verifies the result of Vouchers against the mesh ID that an invite link pins.
func OpenVouchers(mesh identity.MeshID, vouchers []*warrenv1.Statement) (*Vouched, error) {
	if len(vouchers) == 0 || len(vouchers) > MaxVouchers {
		return nil, fmt.Errorf("%w: %d vouchers", ErrInvalid, len(vouchers))
	}
	if identity.HashOf(vouchers[0]) != mesh {
		return nil, fmt.Errorf("%w: the genesis is of another mesh", ErrInvalid)
	}

	l, err := Found(vouchers[0])
	if err != nil {
		return nil, err
	}

	v := &Vouched{genesis: l, recovery: l.recovery, technicians: map[string]Technician{}}
	for _, t := range l.Technicians() {
		v.technicians[string(t.Key)] = t
	}
	for _, s := range vouchers[1:] {
		if err := v.addVoucher(s); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// addVoucher verifies and records a technician's record or a replacement of the recovery key.
func (v *Vouched) addVoucher(s *warrenv1.Statement) error {
	d, err := decodeEntry(s)
	if err != nil {
		return err
	}
	// A new recovery key needs the old key's signature.
	if original := d.entry.GetRecoveryKey().GetOriginal(); original != nil {
		return v.addVoucher(original)
	}
	if next := d.entry.GetRecoveryKey(); next != nil && d.signers.Has(v.recovery) {
		v.recovery = next.GetKey()
		return nil
	}

	// A technician needs the signatures of admins from earlier vouchers, or of the recovery key.
	m := d.entry.GetTechnician()
	if m == nil {
		return fmt.Errorf("%w: a voucher that is no technician's record", ErrInvalid)
	}
	for _, key := range d.signers {
		if key.Equal(v.recovery) {
			continue
		}
		if _, admin, err := v.Inviter(key, d.signedAt()); err != nil || !admin {
			return errors.Join(fmt.Errorf("%w: the record of %.80q is not signed by admins", ErrUnauthorised, m.GetName()), err)
		}
	}

	t, err := parseTechnician(m)
	if err != nil {
		return err
	}
	v.technicians[string(t.Key)] = t
	return nil
}

// Name returns the mesh's name.
func (v *Vouched) Name() string { return v.genesis.Name() }

// Mesh returns the mesh ID, which is the hash of the genesis.
func (v *Vouched) Mesh() identity.MeshID { return v.genesis.mesh }

// Inviter returns the name of the technician with a key, and whether they are an admin.
func (v *Vouched) Inviter(key []byte, at time.Time) (name string, admin bool, err error) {
	t, ok := v.technicians[string(key)]
	if !ok {
		return "", false, fmt.Errorf("%w: nobody vouches for key %s", ErrUnauthorised, identity.NodeIDOf(key).Short())
	}
	return t.Name, t.Admin, t.checkValidAt(at)
}

// Contains is asked whether the log has the entry with a hash and a sequence. It always returns
// true, because the log that could answer arrives only later.
func (v *Vouched) Contains([32]byte, uint64) bool { return true }

// Revoked always returns false, because vouchers say nothing about revocations.
func (v *Vouched) Revoked(warrenv1.RevocationKind, []byte) bool { return false }

// Holds reports whether a machine of this mesh could have an IPv4 address.
func (v *Vouched) Holds(a [4]byte) bool { return v.genesis.isHostAddress(netip.AddrFrom4(a)) }
