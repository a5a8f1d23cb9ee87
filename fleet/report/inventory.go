package report

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

func (Source) inventory(_ context.Context, s subject) (*table, error) {
	t := &table{
		title: "Inventory report",
		note:  "As each machine last reported it. Disk is the root file system. A dash stands for unknown.",
		columns: []column{
			{"hostname", "Host name", false},
			{"os", "Operating system", false},
			{"os_version", "", false},
			{"kernel", "", false},
			{"model", "Model", false},
			{"serial", "Serial number", false},
			{"firmware", "", false},
			{"cpu", "Processor", false},
			{"cores", "Cores", true},
			{"memory_gib", "Memory", true},
			{"disk_gb", "Disk", true},
			{"disk_encrypted", "", false},
			{"packages", "", true},
			{"ip_addresses", "", false},
			{"mac_addresses", "", false},
			{"role", "", false},
			{"tags", "", false},
			{"owner", "", false},
			{"agent_version", "", false},
			{"inventory", "", false},
			{"last_seen_utc", "Last seen", false},
			{"id", "", false},
		},
	}
	reported := 0
	for _, hit := range s.machines {
		record, summary := hit.GetRecord(), hit.GetSummary()
		inventory := cmp.Or(summary.GetInventory(), &fleetv1.Inventory{})
		os, hardware := inventory.GetOs(), inventory.GetHardware()
		state := strings.ToLower(strings.NewReplacer("INVENTORY_STATE_", "", "_", " ").Replace(hit.GetInventoryState().String()))
		system := text(cmp.Or(os.GetPrettyName(), os.GetName()))
		if class := inventory.GetClass(); class != "" && system.value == "" {
			system.shown = "(" + class + ")"
		}
		if hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			reported++
		} else {
			system.shown = "(" + state + ")"
		}
		t.add(hit, text(inventory.GetHostname()), system, text(os.GetVersion()), text(os.GetKernel()),
			text(joined(" ", hardware.GetVendor(), hardware.GetModel())), text(hardware.GetSerial()), text(hardware.GetFirmware()),
			text(hardware.GetCpu()), integer(hardware.GetCores()).when(hardware.GetCores() > 0), gibibytes(float64(hardware.GetMemoryBytes())),
			gigabytes(float64(summary.GetReadings().GetDisk().GetSize())), optional(inventory.DiskEncrypted, yesNo),
			integer(inventory.GetPackageCount()).when(inventory.GetPackageCount() > 0),
			text(strings.Join(summary.GetIps(), " ")), text(strings.Join(summary.GetMacs(), " ")),
			text(record.GetRole()), text(strings.Join(record.GetTags(), " ")), text(record.GetOwner()),
			text(inventory.GetAgentVersion()), text(state),
			moment(summary.GetLastSeen(), s.until.Location()).when(!private(hit)), text(record.GetId()))
	}
	t.summary = count(len(s.machines), "machine") + "."
	if reported < len(s.machines) {
		t.summary = fmt.Sprintf("%s, %d without an inventory.", count(len(s.machines), "machine"), len(s.machines)-reported)
	}
	return t, nil
}
