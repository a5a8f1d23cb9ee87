package records_test

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/records"
)

func TestGatewayRoleRefused(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	gw, phone := w.MemberAt("gw", "gateway", "Paris"), w.Device("phone", "phone")
	private := w.Device("own", "own", func(r *warrenv1.DeviceRecord) { r.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD })
	log, err := w.Log().Would(&warrenv1.Change{Members: []*warrenv1.MemberChange{
		{Node: phone.ID[:], Client: &warrenv1.ClientRecord{Gateway: gw.ID[:], Wireguard: phone.Key}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := records.CheckRoles(log, []*warrenv1.MemberChange{{Node: private.ID[:], Gateway: new(true)}}); fault.KindOf(err) != fault.Denied {
		t.Errorf("a private machine: %v", err)
	}
	if err := records.CheckRoles(log, []*warrenv1.MemberChange{{Node: gw.ID[:], Gateway: new(false)}}); fault.KindOf(err) != fault.Conflict {
		t.Errorf("a gateway with a client: %v", err)
	}
}
