package search

import (
	"cmp"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	fleetv1 "warren/api/warren/fleet/v1"
)

// memberClass is the class of every member, that is, of every device in the trust log.
const memberClass = "computer"

// Agentless reports whether d is a device without an agent.
func (d *Device) Agentless() bool { return d.Record.GetAgentless() != nil }

// classOf returns a device's class, such as "printer". It is "" for a device without an agent until
// that device has been reported.
func classOf(d *Device) string {
	if !d.Agentless() {
		return memberClass
	}
	return cmp.Or(d.Summary.GetInventory().GetClass(), d.Record.GetAgentless().GetClass())
}

// agentlessFields returns the fields that describe devices without an agent. Members have values
// for these fields too, but the JSON of a member's inventory leaves them out.
func agentlessFields() []field {
	type (
		inventory = fleetv1.Inventory
		record    = fleetv1.AgentlessRecord
		equipment = fleetv1.Equipment
	)
	sourceValue := func(get func(*record) string) accessor {
		return accessor{"string", Record, func(d *Device) ref.Val { return types.String(get(d.Record.GetAgentless())) }}
	}
	inv := section[inventory](func(d *Device) *inventory { return d.Summary.GetInventory() })
	equipmentValue := func(get func(*equipment) string) accessor {
		return inv.newAccessor("string", func(i *inventory) ref.Val { return types.String(get(i.GetEquipment())) })
	}

	return []field{
		{"class", "switch, router, firewall, access point, printer, ups, pdu, storage, server, vm, sensor, service or other; computer for a member", accessor{"string", Summary, func(d *Device) ref.Val {
			return nonZero(types.String(classOf(d)))
		}}},
		{"firmware", "short for hardware.firmware", subsection(inv, (*inventory).GetHardware).textValue((*fleetv1.Hardware).GetFirmware)},
		{"model", "short for hardware.model", subsection(inv, (*inventory).GetHardware).textValue((*fleetv1.Hardware).GetModel)},
		{"source.name", "source that polls it; empty for a member", sourceValue((*record).GetSource)},
		{"source.kind", "kind of that source, such as snmp", sourceValue((*record).GetKind)},
		{"source.target", "what that source polls", sourceValue((*record).GetTarget)},
		{"source.poller", "machine that polls it now", sourceValue((*record).GetPoller)},
		{"description", "what a device without an agent says that it is", equipmentValue((*equipment).GetDescription)},
		{"location", "where it says that it is", equipmentValue((*equipment).GetLocation)},
		{"power", "on or off, for a server without an agent", equipmentValue((*equipment).GetPower)},
		{"faults", "what it complains of, such as a paper jam", accessor{"list", Lists, func(d *Device) ref.Val {
			if d.Inventory == nil {
				return nil
			}
			return stringList(d.Inventory.GetEquipment().GetFaults())
		}}},
		objectListField("ports", "ports of a switch", "", func(i *inventory) []*fleetv1.Port { return i.GetEquipment().GetPorts() }),
		objectListField("neighbours", "what it has heard by LLDP", "", func(i *inventory) []*fleetv1.Neighbour { return i.GetEquipment().GetNeighbours() }),
		objectListField("supplies", "supplies of a printer", "", func(i *inventory) []*fleetv1.Supply { return i.GetEquipment().GetSupplies() }),
		objectListField("components", "parts that can fail", "", func(i *inventory) []*fleetv1.Component { return i.GetEquipment().GetComponents() }),
	}
}
