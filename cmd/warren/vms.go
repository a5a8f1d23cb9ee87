package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
)

func newVMs(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vms [SELECTOR...]",
		Short: "List, count, resize and tag virtual machines",
		Long: `List the virtual machines of clouds and hypervisors, or count them by a field. A
SELECTOR is a virtual machine, the name of a source, tag:T, site:S, customer:C, a
saved search, or an expression as for warren devices. OPEN PORTS are those that
its security groups open to everybody. MEMBER is the member that runs on it.`,
		Example: `  warren vms
  warren vms '"tcp/22" in device.vm.open_ports'
  warren vms 'device.vm.tags.env == "prod"' --count-by vm.size`,
	}
	a.listsClass(cmd, classList{
		class: "vm", noun: "virtual machine", first: "warren sources add aws|vsphere|proxmox NAME TARGET",
		heading: []string{"NAME", "STATE", "SIZE", "ZONE/HOST", "ADDRESSES", "OPEN PORTS", "MEMBER"},
		spare:   []string{"ZONE/HOST", "SIZE"}, row: vmRow,
	})
	cmd.AddCommand(newVMsResize(a), newVMsTag(a))
	return cmd
}

func vmRow(hit *fleetv1.SearchHit, members map[string]string) []string {
	r := hit.GetRecord()
	vm := hit.GetSummary().GetInventory().GetVm()
	addresses := hit.GetSummary().GetIps()
	if len(addresses) == 0 {
		addresses = r.GetAddresses()
	}
	return []string{
		r.GetName(), vmState(r, vm), vm.GetSize(), cmp.Or(vm.GetHost(), vm.GetZone()), some(addresses, 0),
		onlyIf(r.GetState() != "unknown", openPorts(vm)), members[r.GetAgentless().GetMember()],
	}
}

// vmState is the provider's word, unless that is out of date or hides a fault.
func vmState(r *fleetv1.DeviceRecord, vm *fleetv1.VirtualMachine) string {
	runsButIsOffline := vm.GetState() == "running" && !r.GetOnline()
	if r.GetState() == "unknown" || vm.GetState() == "" || runsButIsOffline {
		return stateWords(r)
	}
	return vm.GetState()
}

// openPorts is empty where they are not known.
func openPorts(vm *fleetv1.VirtualMachine) string {
	return onlyIf(vm.GetOpenPortsKnown(), cmp.Or(strings.Join(vm.GetOpenPorts(), ", "), "none"))
}

// virtualMachine has the rows of a virtual machine's description.
func (d description) virtualMachine() [][2]string {
	vm := d.GetInventory().GetVm()
	if vm == nil {
		return nil
	}
	var tags []string
	for _, key := range slices.Sorted(maps.Keys(vm.GetTags())) {
		tags = append(tags, key+prefixed("=", vm.GetTags()[key]))
	}
	return append([][2]string{
		{"", onlyIf(d.GetHit().GetRecord().GetState() == "unknown", "as it was last reported:")},
		{"instance", commas(d.GetInventory().GetOrigin().GetKey(), vm.GetState())},
		{"size", vm.GetSize()},
		{"zone", vm.GetZone()},
		{"host", vm.GetHost()},
		{"open ports", openPorts(vm)},
	}, labelled("its tags", tags)...)
}

// link names the member that runs on a virtual machine, or the one that a member runs on.
func (d description) link() [2]string {
	other := d.GetLinked()
	switch {
	case other == nil:
		return [2]string{}
	case d.agentless():
		return [2]string{"member", commas(other.GetName(), stateWords(other))}
	}
	return [2]string{"runs on", commas(other.GetName(), stateWords(other), onlyIf(other.GetAgentless().GetStopped(), "warren wake "+other.GetName()+" starts it"))}
}
