package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
)

// sharedOutage answers with an outage of two customers' machines, and an alert of a third customer.
type sharedOutage struct {
	fleetv1connect.AlertServiceClient
}

func (sharedOutage) List(_ context.Context, req *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	outage := &fleetv1.Alert{Id: "outage", Machines: []*fleetv1.AlertMachine{{Customer: "acme"}, {Customer: "Globex"}}}
	if req.GetMaxMachines() == 1 {
		outage.Machines = outage.GetMachines()[:1]
		outage.MoreMachines = 1
	}
	return &fleetv1.ListAlertsResponse{Alerts: []*fleetv1.Alert{outage, {Id: "disk", Customer: "initech"}}}, nil
}

func TestGroupedAlertBelongsToEachOfItsCustomers(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]string{"": "[[acme globex] [initech]]", "globex": "[[acme globex]]", "initech": "[[initech]]"} {
		r, err := listAlerts(t.Context(), sharedOutage{}, &fleetv1.ListAlertsRequest{MaxMachines: 1}, code)
		got := fmt.Sprint(mapped(r.GetAlerts(), customersOfAlert))
		if err != nil || got != want {
			t.Errorf("the alerts of %q have the customers %s, want %s: %v", code, got, want, err)
		}
	}
}

func TestJobListHasCustomersLast(t *testing.T) {
	t.Parallel()
	now := time.Now()
	list := &jobv1.ListJobsResponse{Jobs: []*jobv1.Job{
		{Id: "5f0c21aa00", Created: now.UnixMilli(), Summary: "patch.apply security=true reboot=auto", Customers: []string{"acme", "globex", "hooli", "initech", "umbrella"}},
		{Id: "0badcafe00", Created: now.UnixMilli(), Summary: "uptime"},
	}}
	lines := jobTable(list, 0, now)
	for i, want := range []string{"  CUSTOMER", "reboot=auto  acme,globex,hooli,+2", "  -"} {
		if !strings.HasSuffix(lines[i], want) {
			t.Errorf("the line %q does not end with %q", lines[i], want)
		}
	}
	for columns := 70; columns < 130; columns++ {
		lines := jobTable(list, columns, now)
		if len(lines) != 3 || widthOf(lines[1]) > columns || !strings.Contains(lines[1], "  acme,") {
			t.Errorf("%d columns:\n%s", columns, strings.Join(lines, "\n"))
		}
	}
}

func TestUpdateHasTheCustomersOfItsMachines(t *testing.T) {
	t.Parallel()
	pending := &jobv1.PendingPatches{Updates: []*jobv1.Patch{{Devices: []string{"shop", "hq", "web"}}, {Devices: []string{"hq"}}}}
	for name, label := range map[string]string{"web": "ACME", "shop": "globex", "hq": ""} {
		pending.Machines = append(pending.Machines, &jobv1.MachinePatches{Record: &fleetv1.DeviceRecord{Name: name, Customer: label}})
	}
	if got := fmt.Sprint(customersByUpdate(pending, pending.GetUpdates())); got != "[[acme globex] []]" {
		t.Errorf("the customers are %s", got)
	}
}
