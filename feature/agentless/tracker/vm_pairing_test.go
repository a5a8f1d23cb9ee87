package tracker

import (
	"testing"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func hardware(serial, mac string) *fleetv1.Inventory {
	return &fleetv1.Inventory{
		Hostname: "same", Hardware: &fleetv1.Hardware{Serial: serial},
		Interfaces: []*fleetv1.NetworkInterface{{Mac: mac, Addresses: []string{"10.0.0.7/24"}}},
	}
}

func (w *world) guest(key, state, serial, mac string) {
	p := &agentlessv1.Poll{Device: sensorID(key), Inventory: hardware(serial, mac)}
	p.Inventory.Origin, p.Inventory.Vm = &fleetv1.Origin{Key: key}, &fleetv1.VirtualMachine{State: state}
	w.announce(p)
}

func (w *world) claims(member, serial, mac string) {
	w.sequence++
	entry := &fleetv1.Entry{Sequence: w.sequence, Body: must(proto.Marshal(hardware(serial, mac)))}
	must(w.catalog.Deliver(w.t.Context(), &fleetv1.Batch{Node: w.id(member), Lane: string(fleet.Inventory), Entries: []*fleetv1.Entry{entry}}))
}

// runsOn checks the virtual machine of each member.
func (w *world) runsOn(desk, gw2 string) {
	w.t.Helper()
	w.Refresh()
	w.findLinks()
	table := w.Roster().Agentless
	w.same("virtual machines", []string{table.Host(w.id("desk")).GetName(), table.Host(w.id("gw2")).GetName()}, []string{desk, gw2})
}

func TestAVirtualMachineIsLinkedWithItsMember(t *testing.T) {
	inWorld(t, func(w *world) {
		const uuid, mac = "421a0b7c-1111-2222-9fb0-333344445555", "02:00:00:00:00:0A"
		w.broker(func(s *agentlessv1.Source) { s.Kind = "proxmox" })
		w.guest("one", "running", uuid, "")
		w.guest("two", "running", "00000000-0000", "00:00:00:00:00:00")
		w.claims("gw2", "00000000-0000", "00:00:00:00:00:00")
		w.runsOn("", "")

		w.claims("desk", "VMware-42 1a 0b 7c 11 11 22 22-9f b0 33 33 44 44 55 55", "")
		w.claims("gw2", "", mac)
		w.guest("two", "stopped", "", "02:00:00:00:00:0a")
		w.runsOn("one.iot", "two.iot")
		w.start()
		w.runsOn("one.iot", "two.iot")

		w.guest("clone", "running", "", mac)
		w.runsOn("one.iot", "")
		w.guest("clone", "terminated", "", mac)
		w.runsOn("one.iot", "two.iot")
		w.claims("gw1", uuid, "")
		w.runsOn("", "two.iot")
		w.broker(func(s *agentlessv1.Source) { s.Kind, s.Customer = "proxmox", "Acme" })
		w.runsOn("", "")
		w.same("the map", w.mapFor(w.Self), []string(nil))
	})
}
