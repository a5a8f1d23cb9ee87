package secrets

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/node/fault"
)

// putAs stores the next version of the secret "router", as another technician writes it.
func (w *world) putAs(author string, body *continuityv1.SealedSecret) {
	w.t.Helper()
	raw, _ := proto.Marshal(body)
	draft := document.Draft{Kind: document.Secret, Name: "router", Revision: 1, Seen: w.set.Sequence(), Body: raw}
	if held := w.set.History(document.Secret, "router"); len(held) > 0 {
		draft.Revision = held[0].Revision + 1
	}
	signed, err := draft.Sign(w.Log(), w.keys[author])
	if err == nil {
		w.set, _, err = w.set.Put(signed, w.Log(), time.Now())
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// restore puts the controller back to a backup, with an admin's signature on the details.
func (w *world) restore(backup document.Set, details audit.Resumption) {
	details.Time = time.Now()
	details.Details = &warrenv1.Statement{}
	w.LastRestore = details
	w.set = backup.NextEpoch(details.Time, !details.DiscardsSince.IsZero())
}

func (w *world) wantListed(when string, want ...string) {
	w.t.Helper()
	w.restart()
	list, err := w.service.List(w.Ctx, &continuityv1.ListSecretsRequest{})
	var names []string
	for _, s := range list.GetSecrets() {
		names = append(names, s.GetName())
	}
	if err != nil || !slices.Equal(names, want) {
		w.t.Errorf("%s: the list has %q, %v; want %q", when, names, err, want)
	}
}

func TestOnlyAnAdminsSignatureDropsALostSecret(t *testing.T) {
	began := time.Now().Add(-time.Minute)
	for name, c := range map[string]struct {
		signed audit.Resumption
		want   []string
	}{
		"a restore":                        {audit.Resumption{}, []string{"router"}},
		"a discard":                        {audit.Resumption{DiscardsSince: began}, nil},
		"a discard back to a later backup": {audit.Resumption{DiscardsSince: began.Add(time.Hour)}, []string{"router"}},
		"a removal before the backup":      {audit.Resumption{Floor: 1}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password})
			w.restore(document.Set{}, c.signed)
			w.set = w.set.NextEpoch(time.Now(), true) // the controller claims a discard in any case
			w.wantListed("afterwards", c.want...)
		})
	}
}

func TestASignedRestoreDropsSecretsOnlyOnce(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: password})
	w.restore(w.set, audit.Resumption{Floor: 1, DiscardsSince: time.Now().Add(-time.Minute)})
	w.wantListed("after the restore", "router")

	w.set = document.Set{}.NextEpoch(time.Now().Add(time.Minute), true)
	w.wantListed("after the controller has claimed another", "router")
}

func TestAControllerCannotRollAPasswordBackInTwoSteps(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
	earlier := w.set
	w.save(&continuityv1.SaveSecretRequest{Password: "two"})
	w.lie = []*warrenv1.StoredDocument{}
	w.wantListed("while it is withheld")

	w.lie = nil
	w.set = earlier.NextEpoch(time.Now(), false)
	if got, _ := w.service.Open(w.Ctx, &continuityv1.SecretRequest{Name: "router"}); got.GetText() == "one" {
		t.Error("the old password is current")
	}
}

func TestAChangeOnTopOfTheWrongBackupDoesNotDropTheRightOnesPassword(t *testing.T) {
	for _, author := range []string{"ben", "owner"} {
		w := newWorld(t)
		w.keys["owner"] = w.Owner
		w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
		wrong := w.set
		w.save(&continuityv1.SaveSecretRequest{Password: "two"})
		right := w.set

		w.restore(wrong, audit.Resumption{})
		old := decodeSecret(nil, w.newest())
		old.Ancestors = old.ancestorsOfNext()
		w.putAs(author, old.SealedSecret)
		onTop := w.newest()

		w.restore(right, audit.Resumption{})
		w.set = w.set.NextEpoch(time.Now().Add(time.Minute), false)
		w.wantListed("after the second restore", "router")

		var err error
		if w.set, err = w.set.TakeBack(onTop, time.Now()); err != nil {
			t.Fatal(err)
		}
		w.wantListed("after another machine has handed "+author+"'s change back", "router", "router.lost")
	}
}

func TestAVersionThatTheBackupHadIsNotLost(t *testing.T) {
	for _, hadIt := range []bool{true, false} {
		w := newWorld(t)
		w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
		backup := w.set
		if !hadIt {
			w.save(&continuityv1.SaveSecretRequest{Password: "two"})
		}

		w.restore(backup, audit.Resumption{})
		for range 2 { // while this machine is away
			old := decodeSecret(nil, w.newest())
			old.Ancestors = old.ancestorsOfNext()
			w.putAs("ben", old.SealedSecret)
		}
		if hadIt {
			w.wantListed("the backup had it", "router")
			continue
		}
		w.wantListed("the backup lacked it", "router", "router.lost")
		if got, _ := w.service.Open(w.Ctx, &continuityv1.SecretRequest{Name: "router"}); got.GetLostAs() != "router.lost" {
			t.Errorf("opening it does not point to the lost version: %v", got)
		}
	}
}

func TestWhileAMachineIsUnheardAnOldPasswordIsNotWrittenAgain(t *testing.T) {
	w := newWorld(t)
	w.save(&continuityv1.SaveSecretRequest{Create: true, Password: "one"})
	w.restore(w.set, audit.Resumption{})
	ben, _ := w.Log().TechnicianByName("ben")
	w.unheard = [][]byte{ben.Node[:]}

	note := &continuityv1.SaveSecretRequest{Name: "router", Note: new("in the cellar")}
	if _, err := w.service.Save(w.Ctx, note); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("a change without the password gives %v", err)
	}
	w.save(&continuityv1.SaveSecretRequest{Password: "two"})
	w.save(note)
}
