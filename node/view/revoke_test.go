package view_test

import (
	"errors"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/view"
)

// TestRevokeBesideTheLog: a revocation that came from machine to machine is on
// disk at once, and a replica that does not have it yet neither takes it back
// nor waits for it.
func TestRevokeBesideTheLog(t *testing.T) {
	t.Parallel()
	hub := node(t, "hub").ID()
	m := founded(t, "one")
	m.device("cam", "device")
	var d disk
	c := openOn(t, m, &d)
	merge(t, c, m.whole(0))
	replica := m.fork()
	s := m.revoke("cam")
	if news, err := c.Revoke(s); !news || err != nil {
		t.Fatalf("got %v, %v", news, err)
	}
	for _, c := range []*view.Cache{c, openOn(t, m, &d)} {
		if cam, _ := c.Now().Log.DeviceByName("cam"); !cam.Revoked {
			t.Error("it does not hold")
		}
		if news, err := c.Revoke(s); news || err != nil {
			t.Errorf("the same again: %v, %v", news, err)
		}
	}
	unknown, err := trust.SignRevocation(m.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, hub[:], "test", noon, person("stranger"))
	if err != nil {
		t.Fatal(err)
	}
	if news, err := c.Revoke(unknown); news || !errors.Is(err, trust.ErrUnauthorised) {
		t.Errorf("a stranger's: %v, %v", news, err)
	}

	replica.device("box", "device")
	if err := c.Adopt(replica.Log, replica.policy, replica.Len(), view.Standing{Self: hub, Leader: hub}); err != nil {
		t.Fatal(err)
	}
	now := openOn(t, m, &d).Now()
	if cam, _ := now.Log.DeviceByName("cam"); !cam.Revoked || now.Log.Head() != replica.Head() {
		t.Errorf("revoked: %v; entries %d, want %d", cam.Revoked, now.Log.Len(), replica.Len())
	}
	if lacking := view.Beyond(now.Log, replica.Log); len(lacking) != 1 {
		t.Errorf("%d revocations are to be entered, want one", len(lacking))
	}
}

// TestAPeerCannotTellAFork: what a peer says of another history may be garbage,
// and only a controller's word is worth a warning.
func TestAPeerCannotTellAFork(t *testing.T) {
	t.Parallel()
	m, other := founded(t, "one"), founded(t, "one")
	m.device("cam", "device")
	other.device("box", "device")
	var d disk
	c := openOn(t, m, &d)
	merge(t, c, m.whole(0))
	v := other.whole(0)
	v.Controller, v.Leader = nil, nil
	if _, err := c.Merge(v); !errors.Is(err, view.ErrFork) || c.Now().Fork != nil {
		t.Errorf("from a peer: %v, and as a warning: %v", err, c.Now().Fork)
	}
	if _, err := c.Merge(other.whole(0)); !errors.Is(err, view.ErrFork) || c.Now().Fork == nil {
		t.Errorf("from a controller: %v, and as a warning: %v", err, c.Now().Fork)
	}
}

// A restored controller lacks the newest entries and makes others. Who held them takes
// its history over, but for what was signed later, and keeps nobody in. Its newer policy
// stays until an admin signs another.
func TestResumedHistory(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("kiosk", "device")
	restored := m.fork()
	m.device("lost", "device")
	m.revoke("kiosk")
	const newerPolicy = `{"grants": []}`
	m.replace([]byte(newerPolicy))
	restored.device("late", "device")
	var d disk
	c := openOn(t, m, &d)
	merge(t, c, m.whole(0))
	if _, err := c.Merge(restored.whole(0)); !errors.Is(err, view.ErrFork) || c.Now().Fork == nil {
		t.Fatalf("another history: %v", err)
	}

	before := c.Now()
	for what, err := range map[string]error{
		"what was signed later":   c.Resume(restored.whole(0), noon.Add(-time.Second)),
		"a part of a history":     c.Resume(restored.whole(2), noon),
		"no history":              c.Resume(&warrenv1.View{}, noon),
		"a history of other keys": c.Resume(founded(t, "two").whole(0), noon),
	} {
		if !errors.Is(err, view.ErrFork) && !errors.Is(err, identity.ErrStatement) || c.Now().Log != before.Log {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := c.Resume(restored.whole(0), noon); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*view.Cache{c, openOn(t, m, &d)} {
		now := c.Now()
		kiosk, _ := now.Log.DeviceByName("kiosk")
		_, late := now.Log.DeviceByName("late")
		_, lost := now.Log.DeviceByName("lost")
		if !late || lost || !kiosk.Revoked || now.Fork != nil || string(now.PolicyText) != newerPolicy || now.Policy == nil {
			t.Errorf("late %v, lost %v, kiosk revoked %v, fork %v, policy %q", late, lost, kiosk.Revoked, now.Fork, now.PolicyText)
		}
		if passedOn := c.Whole().GetPolicy(); string(passedOn) != string(defaultPolicy) {
			t.Errorf("it passes on a policy that is not the log's: %s", passedOn)
		}
	}
	restored.device("later", "device")
	if !merge(t, c, restored.whole(restored.Len()-1)) {
		t.Error("it does not go on from there")
	}

	const signedSince = `{"grants": [] }`
	restored.replace([]byte(signedSince))
	merge(t, c, restored.whole(restored.Len()-1))
	if now := c.Now(); string(now.PolicyText) != signedSince || now.Log.KeptPolicy() != nil {
		t.Errorf("after an admin has signed another, the policy is %s", now.PolicyText)
	}
}
