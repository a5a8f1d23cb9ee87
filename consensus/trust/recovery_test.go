package trust_test

import (
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
)

const nextRecovery = 10

func recoveryRecord(key byte) *warrenv1.RecoveryKeyRecord {
	return &warrenv1.RecoveryKeyRecord{Key: public(key)}
}

func TestReplacingTheRecoveryKeyNeedsItAndTheAdmins(t *testing.T) {
	l := running(t, func(g *warrenv1.Genesis) { g.Thresholds.Admin = 2 })
	l = add(t, l, technician(ben, "ben", true), ann)

	for what, signers := range map[string][]byte{
		"the old key alone": {recovery}, "the admins alone": {ann, ben}, "too few admins": {ann, recovery}, "another key": {ann, ben, stranger},
	} {
		next, err := try(t, l, recoveryRecord(nextRecovery), signers...)
		refused(t, what, next, err, trust.ErrUnauthorised)
	}
	for what, key := range map[string]byte{"the same key": recovery, "an admin's key": ann, "a machine's key": hub} {
		next, err := try(t, l, recoveryRecord(key), ann, ben, recovery)
		refused(t, what, next, err, trust.ErrDuplicate)
	}
	add(t, l, recoveryRecord(nextRecovery), ann, ben, recovery)
}

func TestAReplacedRecoveryKeySignsNothingMore(t *testing.T) {
	l := add(t, running(t), technician(ben, "ben", true), recovery)
	l = add(t, l, recoveryRecord(nextRecovery), ann, recovery)
	l = new(shelf).pack(t, l)

	next, err := try(t, l, technician(cat, "cat", true), recovery)
	refused(t, "an appointment", next, err, trust.ErrUnauthorised)
	next, err = l.Revoke(revocation(t, l, technicianKind, public(ann), recovery))
	refused(t, "a revocation", next, err, trust.ErrUnauthorised)
	if err := l.CheckRecoveryKey(private(recovery)); err == nil || !strings.Contains(err.Error(), "was replaced") {
		t.Errorf("the old key is refused with %v", err)
	}

	l = add(t, l, technician(cat, "cat", true), nextRecovery)
	for _, admin := range []byte{ben, cat} {
		vouchers, err := l.Vouchers(public(admin))
		if err == nil {
			_, err = trust.OpenVouchers(l.Mesh(), vouchers)
		}
		if err != nil {
			t.Errorf("a newcomer cannot verify admin %d: %v", admin, err)
		}
	}
}
