package notify

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestARouteGetsItsPartOfAnOutageOfMembersAndDevices(t *testing.T) {
	outage := &fleetv1.Alert{Name: "DeviceDown", Device: "core", Cause: "switch", Summary: "Switch core is down", Machines: []*fleetv1.AlertMachine{
		{Node: fleet.DeviceID("0123456789abcdef", ""), Device: "core", Head: true},
		{Node: "01", Device: "till", Customer: "acme"},
	}}
	for name, want := range map[string]bool{"MachineDown": true, "DeviceDown": true, "DiskFull": false} {
		if got := (route{alerts: []string{name}}).matchesNow(outage, time.Now()); got != want {
			t.Errorf("a route for %s matches: %v", name, got)
		}
	}
	n := newNotice(english, narrowToRoutes(outage, []route{{customers: []string{"acme"}}}))
	if n.Labels["device"] != "" || n.Annotations["summary"] != "till is down" {
		t.Errorf("a customer is told %v", n)
	}
}

func TestANoticeKeepsAnExportersDeviceLabel(t *testing.T) {
	n := newNotice(english, &fleetv1.Alert{Node: fleet.DeviceID("0123456789abcdef", ""), Device: "nas", Labels: map[string]string{"device": "sda"}})
	if n.Labels["device"] != "nas" || n.Labels["exported_device"] != "sda" {
		t.Errorf("got %v", n.Labels)
	}
}
