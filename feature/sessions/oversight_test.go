package sessions

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/session"
)

func TestThousandsOfMachinesAreAskedAndNoneIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := make([]trust.Device, 5000)
		for i := range machines {
			machines[i] = trust.Device{Name: fmt.Sprint("m", i), Sequence: uint64(i)}
		}
		began := time.Now()
		out := gatherSessions(t.Context(), machines, func(ctx context.Context, d trust.Device) ([]*warrenv1.Session, string) {
			if d.Sequence%100 == 99 {
				<-ctx.Done()
				return nil, "silent"
			}
			time.Sleep(100 * time.Millisecond)
			if d.Name != "m7" {
				return nil, ""
			}
			return []*warrenv1.Session{{Id: session.ID{1}.String(), Device: "another"}}, ""
		})
		if took := time.Since(began); out.GetAnswered() != 4950 || len(out.GetUnknown()) != 50 || out.GetUnknown()["m99"] != "silent" || took > 10*time.Second {
			t.Errorf("%d answered and %d are unknown after %s", out.GetAnswered(), len(out.GetUnknown()), took)
		}
		if s := out.GetSessions(); len(s) != 1 || s[0].GetDevice() != "m7" {
			t.Errorf("the sessions are %v", s)
		}
	})
}

func TestADeviceEndsSessionsOnlyForAnAdminsSignature(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	public, anna, _ := ed25519.GenerateKey(nil)
	laptop := w.Device("laptop", "laptop")
	w.Add(&warrenv1.TechnicianRecord{Name: "anna", Key: public, Node: laptop.ID[:], NotBefore: time.Now().Unix()})
	for _, one := range w.Log().Technicians() {
		w.Plan.Session.Technicians = append(w.Plan.Session.Technicians, session.Technician{Key: one.Key, Name: one.Name, Node: one.Node})
	}
	ss := &Sessions{machine: &w.Host.Machine}
	for what, test := range map[string]struct {
		local bool
		key   ed25519.PrivateKey
		want  fault.Kind
	}{
		"no admin":                               {false, anna, fault.Denied},
		"an admin's machine without their key":   {true, anna, fault.Denied},
		"an admin's key from another machine":    {false, w.Owner, fault.Denied},
		"an admin, who gets as far as to the ID": {true, w.Owner, fault.Invalid},
	} {
		req, from := &warrenv1.EndAnySessionRequest{Id: "none"}, laptop.ID
		if test.local {
			from = w.Self
		}
		claim, options := endClaim(from, w.Self, req)
		req.Proof, _ = test.key.Sign(nil, claim, options)
		if _, err := (peerOversight{ss, test.local}).End(w.CalledBy("laptop"), req); fault.KindOf(err) != test.want {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := (peerOversight{ss: ss}).List(w.CalledBy("laptop"), nil); fault.KindOf(err) != fault.Denied {
		t.Errorf("a technician without a grant lists: %v", err)
	}
}

func TestADeviceHandsOverOnlyWhatWasSigned(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	for _, one := range w.Log().Technicians() {
		w.Plan.Session.Technicians = append(w.Plan.Session.Technicians, session.Technician{Key: one.Key, Name: one.Name, Node: one.Node})
	}
	ss := &Sessions{machine: &w.Host.Machine}
	_, stranger, _ := ed25519.GenerateKey(nil)
	asked := &warrenv1.HandOverRequest{Terminal: "a", To: "bob"}
	for what, test := range map[string]struct {
		key    ed25519.PrivateKey
		signed *warrenv1.HandOverRequest
		want   fault.Kind
	}{
		"another key":       {stranger, asked, fault.Denied},
		"another colleague": {w.Owner, &warrenv1.HandOverRequest{Terminal: "a", To: "carl"}, fault.Denied},
		"another terminal":  {w.Owner, &warrenv1.HandOverRequest{Terminal: "b", To: "bob"}, fault.Denied},
		"the same request, which gets as far as to the terminal": {w.Owner, asked, fault.NotFound},
	} {
		claim, options := handOverClaim(w.Self, w.Self, test.signed)
		proof, _ := test.key.Sign(nil, claim, options)
		req := &warrenv1.HandOverRequest{Terminal: asked.GetTerminal(), To: asked.GetTo(), Proof: proof}
		if _, err := (peerOversight{ss, true}).HandOver(t.Context(), req); fault.KindOf(err) != test.want {
			t.Errorf("%s: %v", what, err)
		}
	}
}
