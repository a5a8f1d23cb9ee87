package search

import (
	"cmp"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	fleetv1 "warren/api/warren/fleet/v1"
)

// memberClass is the class of whatever is in the trust log.
const memberClass = "computer"

// Agentless reports whether d is a device without an agent.
func (d *Device) Agentless() bool { return d.Record.GetAgentless() != nil }

// classOf is empty until a device without an agent has been reported.
func classOf(d *Device) string {
	if !d.Agentless() {
		return memberClass
	}
	return cmp.Or(d.Summary.GetInventory().GetClass(), d.Record.GetAgentless().GetClass())
}

// agentlessFields have a value for members too, but are not in the JSON of their inventories.
func agentlessFields() []field {
	type (
		inventory = fleetv1.Inventory
		record    = fleetv1.AgentlessRecord
		equipment = fleetv1.Equipment
	)
	ofSource := func(get func(*record) string) value {
		return value{"string", Record, func(d *Device) ref.Val { return types.String(get(d.Record.GetAgentless())) }}
	}
	inv := section[inventory](func(d *Device) *inventory { return d.Summary.GetInventory() })
	ofEquipment := func(get func(*equipment) string) value {
		return inv.value("string", func(i *inventory) ref.Val { return types.String(get(i.GetEquipment())) })
	}
	return []field{
		{"class", "switch, router, firewall, access point, printer, ups, pdu, storage, server, vm, sensor, service or other; computer for a member", value{"string", Summary, func(d *Device) ref.Val {
			return nonZero(types.String(classOf(d)))
		}}},
		{"firmware", "short for hardware.firmware", within(inv, (*inventory).GetHardware).text((*fleetv1.Hardware).GetFirmware)},
		{"model", "short for hardware.model", within(inv, (*inventory).GetHardware).text((*fleetv1.Hardware).GetModel)},
		{"source.name", "source that polls it; empty for a member", ofSource((*record).GetSource)},
		{"source.kind", "kind of that source, such as snmp", ofSource((*record).GetKind)},
		{"source.target", "what that source polls", ofSource((*record).GetTarget)},
		{"source.poller", "machine that polls it now", ofSource((*record).GetPoller)},
		{"description", "what a device without an agent says that it is", ofEquipment((*equipment).GetDescription)},
		{"location", "where it says that it is", ofEquipment((*equipment).GetLocation)},
		{"power", "on or off, for a server without an agent", ofEquipment((*equipment).GetPower)},
		{"faults", "what it complains of, such as a paper jam", value{"list", Lists, func(d *Device) ref.Val {
			if d.Inventory == nil {
				return nil
			}
			return stringList(d.Inventory.GetEquipment().GetFaults())
		}}},
		objects("ports", "ports of a switch", "", func(i *inventory) []*fleetv1.Port { return i.GetEquipment().GetPorts() }),
		objects("neighbours", "what it has heard by LLDP", "", func(i *inventory) []*fleetv1.Neighbour { return i.GetEquipment().GetNeighbours() }),
		objects("supplies", "supplies of a printer", "", func(i *inventory) []*fleetv1.Supply { return i.GetEquipment().GetSupplies() }),
		objects("components", "parts that can fail", "", func(i *inventory) []*fleetv1.Component { return i.GetEquipment().GetComponents() }),
	}
}
