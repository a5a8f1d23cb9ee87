package main

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestEquipmentIsShownAsText(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := (&app{streams: streams{out: &out}}).printDescription(description{DescribeResponse: &fleetv1.DescribeResponse{
		Hit: &fleetv1.SearchHit{
			InventoryState: fleetv1.InventoryState_INVENTORY_STATE_REPORTED,
			Record:         &fleetv1.DeviceRecord{Name: "laser", State: "offline", Agentless: &fleetv1.AgentlessRecord{Reason: "timeout"}},
		},
		Inventory: &fleetv1.Inventory{Equipment: &fleetv1.Equipment{
			PortsOnly:  true,
			Location:   "hall \x1b[2J",
			Ports:      []*fleetv1.Port{{Name: "1", State: "down", Uplink: true}, {Name: "2", State: "up"}},
			Neighbours: []*fleetv1.Neighbour{{Port: "1", Name: "core"}},
			Supplies:   []*fleetv1.Supply{{Name: "black", Remaining: new(0.07), State: "low"}, {Name: "drum", State: "unknown"}},
			Components: []*fleetv1.Component{{Name: "fan 1", Health: "ok"}, {Name: "fan 2", Health: "unknown"}},
		}},
	}})
	for _, want := range []string{
		"reason      timeout\n", "as it last reported:\n", "hall \ufffd[2J\n", "1 of 2 up", "uplinks     1 down\n", "core on 1\n",
		"black: 7%, low\n", "drum: unknown\n", "1 of 2 ok\n", "fan 2: unknown\n", "health      not monitored",
	} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s\n%v", want, out.String(), err)
		}
	}
}

func TestAVirtualMachineAndItsMemberNameEachOther(t *testing.T) {
	t.Parallel()
	vm := &fleetv1.DeviceRecord{Name: "web.lab", State: "offline", Agentless: &fleetv1.AgentlessRecord{Stopped: true}}
	member := &fleetv1.DeviceRecord{Name: "web", State: "offline"}
	var out strings.Builder
	for _, d := range []*fleetv1.DescribeResponse{
		{Hit: &fleetv1.SearchHit{Record: member}, Linked: vm},
		{
			Hit: &fleetv1.SearchHit{Record: vm, InventoryState: fleetv1.InventoryState_INVENTORY_STATE_REPORTED}, Linked: member,
			Inventory: &fleetv1.Inventory{Vm: &fleetv1.VirtualMachine{Tags: map[string]string{"env": "prod\x1b"}, OpenPortsKnown: true}},
		},
	} {
		if err := (&app{streams: streams{out: &out}}).printDescription(description{DescribeResponse: d}); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"runs on     web.lab, stopped, warren wake web.lab starts it\n", "member      web, offline\n", "open ports  none\n", "env=prod\ufffd\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, out.String())
		}
	}
}
