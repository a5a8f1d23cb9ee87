package api

import (
	"strings"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/problem"
)

func expireMembership(r *warrenv1.DeviceRecord) {
	r.NotBefore = time.Now().AddDate(0, 0, -100).Unix()
	r.NotAfter = time.Now().AddDate(0, 0, -30).Unix()
}

func TestOneProblemNamesEachOutdatedMember(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	cam, box := w.Device("cam", "cam"), w.Device("box", "box")
	w.View.Heard(cam.ID, 0, time.Now())
	w.View.Heard(box.ID, command.Previous-1, time.Now())
	w.View.Heard(w.Device("till", "till").ID, command.Previous, time.Now())

	found := w.member().outdatedVersionProblems()
	if len(found) != 1 || found[0].Code != problem.OlderMembers || !strings.Contains(found[0].Summary, "box, cam run an older one") || !strings.Contains(found[0].Hint, "box to 069cf475") {
		t.Errorf("the problems are %v", found)
	}

	w.View.Heard(cam.ID, command.Previous, time.Now().Add(time.Second))
	w.View.Heard(box.ID, command.Newest, time.Now().Add(time.Second))
	if found := w.member().outdatedVersionProblems(); found != nil {
		t.Errorf("after their updates: %v", found)
	}
}

func TestTheNextFormatWaitsForEveryMemberThatCanBeUpdated(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	m, _ := w.local.joinedMember()
	gate := func() error { return m.Records.Gate(t.Context(), command.Newest, "it works") }
	refused := func(words string) {
		t.Helper()
		if err := gate(); fault.KindOf(err) != fault.Unavailable || !strings.Contains(fault.Format(err), words) {
			t.Errorf("got %v, want %q", err, words)
		}
	}

	w.View.Heard(w.Device("drawer", "drawer", expireMembership).ID, command.Previous-1, time.Now()) // it cannot read a renewal
	laptop := w.Device("laptop", "laptop", expireMembership)
	refused("but no version is known of laptop;")
	w.View.Heard(laptop.ID, command.Previous, time.Now())
	refused("but laptop runs an older one; try: warren approve laptop")

	if !w.View.AllUnexpiredRead(command.Newest, m.Self) {
		t.Error("an expired machine would keep the recovery key from signing")
	}

	w.View.Heard(laptop.ID, command.Newest, time.Now().Add(time.Second))
	if err := gate(); err != nil {
		t.Error(err)
	}
}

func TestAnOutdatedMemberIsRenewedOnlyAfterItsUpdate(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	drawer := w.Device("drawer", "drawer", expireMembership)
	renew := func() error {
		_, err := inviteService{}.RenewExpired(w.admit(caller.As(t.Context(), 0)), &warrenv1.RenewExpiredRequest{Device: "drawer", DryRun: true})
		return err
	}

	w.View.Heard(drawer.ID, command.Previous-1, time.Now())
	if err := renew(); fault.KindOf(err) != fault.Conflict || !strings.Contains(fault.Format(err), "on the machine itself") {
		t.Errorf("before its update: %v", err)
	}
	w.View.Heard(drawer.ID, command.Previous, time.Now().Add(time.Second))
	if err := renew(); err != nil {
		t.Error(err)
	}
}

func TestTheRetentionOfRecordingsWaitsForOlderControllers(t *testing.T) {
	t.Parallel()
	w, _, _ := editing(t)
	m, _ := w.local.joinedMember()
	const plain, retention = "retention: 30d\n", "retention: 30d\nrecordings: audit\n"
	w.View.Heard(m.Self, command.Previous, time.Now())
	if err := m.checkStorageSupported(retention); fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), "hub runs an older one") {
		t.Errorf("with an older controller: %v", err)
	}
	if err := m.checkStorageSupported(plain); err != nil {
		t.Errorf("settings that it can read: %v", err)
	}

	w.View.Heard(m.Self, command.Newest, time.Now().Add(time.Second))
	if err := m.checkStorageSupported(retention); err != nil {
		t.Errorf("after its upgrade: %v", err)
	}
}
