package trust_test

import (
	"bytes"
	"errors"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

func clientOf(gateway, key byte, expires int64) func(*warrenv1.MemberChange) {
	id := nodeID(gateway)
	return func(m *warrenv1.MemberChange) {
		m.Client = &warrenv1.ClientRecord{Gateway: id[:], Wireguard: bytes.Repeat([]byte{key}, 32), Expires: expires}
	}
}

func TestClientRecords(t *testing.T) {
	l := add(t, add(t, office(t), device(lab, "lab", gatewayRole), ann), device(ben+100, "bens"), ann)
	l = amend(t, l, ann, member(cam, clientOf(lab, 1, noon.Unix())))
	if undo, _ := l.Reversals([]identity.NodeID{nodeID(cam)}); len(undo) != 0 {
		t.Errorf("becoming a client is undone by %v", undo)
	}
	l = amend(t, l, ann, member(cam, tagged("phone")))
	if c := find(t, l, cam).Client; c == nil || c.Gateway != nodeID(lab) || !c.Expires.Equal(noon) || l.ChangedBeforeSites() != 0 {
		t.Fatalf("client %+v, %d changes for older members", c, l.ChangedBeforeSites())
	}
	if c := find(t, amend(t, l, ann, member(cam, clientOf(lab, 1, 0))), cam).Client; !c.Expires.IsZero() {
		t.Errorf("it still expires at %s", c.Expires)
	}
	for what, m := range map[string]*warrenv1.MemberChange{
		"a controller": member(hub, clientOf(lab, 2, 0)), "a gateway": member(lab, clientOf(lab, 2, 0)),
		"a technician's machine": member(ben+100, clientOf(lab, 2, 0)), "made a gateway": member(cam, gateway(true)),
		"another key": member(cam, clientOf(lab, 2, 0)), "no key": member(box, clientOf(lab, 0, 0)),
		"behind no gateway": member(box, clientOf(hub, 2, 0)), "behind a stranger": member(box, clientOf(stranger, 2, 0)),
		"a negative expiry": member(box, clientOf(lab, 2, -1)),
	} {
		if _, err := l.Would(l.DraftChange(noon, m)); !errors.Is(err, trust.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := l.Would(l.DraftChange(noon, member(box, clientOf(lab, 1, 0)))); !errors.Is(err, trust.ErrDuplicate) {
		t.Errorf("a key twice: %v", err)
	}
}
