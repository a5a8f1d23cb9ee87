package trust_test

import (
	"strings"
	"testing"
	"time"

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

func TestOnlyAdminsRenewLateAndOnlyWhatHasExpired(t *testing.T) {
	expired := func(d *warrenv1.DeviceRecord) {
		d.NotBefore = noon.AddDate(-2, 0, 0).Unix()
		d.NotAfter = noon.AddDate(-1, 0, 0).Unix()
	}
	renewal := func(machine byte) *warrenv1.LateRenewal {
		id := nodeID(machine)
		return &warrenv1.LateRenewal{Node: id[:]}
	}
	l := add(t, running(t), device(box, "box", expired), ann)
	l = add(t, l, device(cam, "cam", expired, func(d *warrenv1.DeviceRecord) { d.Final = true }), ann)
	l = add(t, l, technician(ben, "ben", false), ann)

	for _, signer := range []byte{hub, box, ben, recovery} {
		next, err := try(t, l, renewal(box), signer)
		refused(t, "somebody who is no admin", next, err, trust.ErrUnauthorised)
	}
	next, err := try(t, revokeNode(t, l, box, ann), renewal(box), ann)
	refused(t, "a revoked machine", next, err, trust.ErrRevoked)

	l = add(t, l, renewal(box), ann)
	for _, machine := range []byte{box, cam, hub, stranger} {
		next, err := try(t, l, renewal(machine), ann)
		refused(t, "a record that has not expired", next, err, trust.ErrInvalid)
	}
}

func TestALostReplacementOfTheRecoveryKeyIsKeptAndRepeated(t *testing.T) {
	backup := running(t)
	byKnownAdmin := add(t, backup, recoveryRecord(nextRecovery), ann, recovery)
	byLostAdmin := add(t, add(t, backup, technician(ben, "ben", true), ann), recoveryRecord(nextRecovery), ben, recovery)

	for lost, signer := range map[*trust.Log]byte{byKnownAdmin: hub, byLostAdmin: ann} {
		l := backup.KeepFrom(lost)
		if l.CheckRecoveryKey(private(recovery)) == nil || l.CheckRecoveryKey(private(nextRecovery)) != nil {
			t.Error("the old key counts again")
		}

		record := l.LostReplacement()
		next, err := try(t, l, record, recovery)
		refused(t, "the old key alone", next, err, trust.ErrUnauthorised)
		next, err = try(t, l, &warrenv1.RecoveryKeyRecord{Key: public(stranger), Original: record.GetOriginal()}, signer)
		refused(t, "another key than the original's", next, err, trust.ErrInvalid)

		l = add(t, add(t, l, record, signer), technician(cat, "cat", true), nextRecovery)
		vouchers, err := l.Vouchers(public(cat))
		if err == nil {
			_, err = trust.OpenVouchers(l.Mesh(), vouchers)
		}
		if err != nil || !l.HasRepeatedReplacement() || len(l.Kept()) > 0 {
			t.Errorf("after the repetition: %v, kept %v", err, l.Kept())
		}
	}

	unverifiable := backup.KeepFrom(byLostAdmin).LostReplacement()
	next, err := try(t, backup, unverifiable, hub)
	refused(t, "a controller in place of an unknown admin", next, err, trust.ErrUnauthorised)
	if backup.KeepReplacement(unverifiable.GetOriginal(), backup.Len()) != backup {
		t.Error("a report without a known admin's signature counts")
	}
}

func TestAnAdminWhomAReplacedKeyAppointsIsKeptOut(t *testing.T) {
	backup := running(t)
	lost := add(t, backup, recoveryRecord(nextRecovery), ann, recovery)
	l := add(t, backup, technician(ben, "ben", true), recovery).KeepFrom(lost)
	l = add(t, l, technician(cat, "cat", true), recovery)
	for admin, want := range map[byte]bool{ann: false, ben: true, cat: true} {
		if got, _ := l.Technician(public(admin)); got.Revoked != want {
			t.Errorf("%s is revoked: %t", got.Name, got.Revoked)
		}
	}
}

// The controller learns of the replacement only from a member, whose log it does not get.
func TestABackdatedAdminOfAReplacedKeyIsKeptOut(t *testing.T) {
	backup := add(t, running(t), technician(ben, "ben", true), recovery)
	backdated, err := backup.Append(sign(t, backup.Draft(noon.Add(-time.Minute), technician(cat, "cat", true)), recovery))
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		beforeReplacement *trust.Log
		keepsOut          bool
	}{
		"replaced right after the backup": {backup, true},
		"replaced after another entry":    {add(t, backup, technician(stranger, "dan", false), ann), true},
		"replaced after the appointment":  {backdated, false},
	} {
		lost := add(t, c.beforeReplacement, recoveryRecord(nextRecovery), ann, recovery)
		l := backdated.KeepReplacement(lost.Entries(lost.Len() - 1)[0], backup.Len())
		for admin, want := range map[byte]bool{ben: false, cat: c.keepsOut} {
			if got, _ := l.Technician(public(admin)); got.Revoked != want {
				t.Errorf("%s: %s is revoked: %t", name, got.Name, got.Revoked)
			}
		}
	}
}
