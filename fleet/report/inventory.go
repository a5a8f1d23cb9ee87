package report

import (
	"cmp"
	"context"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

func (Source) inventory(_ context.Context, s subject) (*table, error) {
	t := &table{
		title: s.T("Inventory report", "Inventarbericht"),
		note: s.T("As each machine last reported it. Disk is the root file system. A dash stands for unknown.",
			"Stand der jeweils letzten Meldung. Datenträger ist das Systemlaufwerk. Ein Strich steht für unbekannt."),
		columns: []column{
			{"hostname", s.T("Host name", "Hostname"), false},
			{"os", s.T("Operating system", "Betriebssystem"), false},
			{"os_version", "", false},
			{"kernel", "", false},
			{"model", s.T("Model", "Modell"), false},
			{"serial", s.T("Serial number", "Seriennummer"), false},
			{"firmware", "", false},
			{"cpu", s.T("Processor", "Prozessor"), false},
			{"cores", s.T("Cores", "Kerne"), true},
			{"memory_gib", s.T("Memory", "Arbeitsspeicher"), true},
			{"disk_gb", s.T("Disk", "Datenträger"), true},
			{"disk_encrypted", "", false},
			{"packages", "", true},
			{"ip_addresses", "", false},
			{"mac_addresses", "", false},
			{"role", "", false},
			{"tags", "", false},
			{"owner", "", false},
			{"agent_version", "", false},
			{"inventory", "", false},
			{"last_seen_utc", s.T("Last seen", "Zuletzt gesehen"), false},
			{"id", "", false},
		},
	}
	reported := 0
	for _, hit := range s.machines {
		record := hit.GetRecord()
		summary := hit.GetSummary()
		inventory := cmp.Or(summary.GetInventory(), &fleetv1.Inventory{})
		os := inventory.GetOs()
		hardware := inventory.GetHardware()
		state := strings.ToLower(strings.NewReplacer("INVENTORY_STATE_", "", "_", " ").Replace(hit.GetInventoryState().String()))
		system := text(cmp.Or(os.GetPrettyName(), os.GetName()))
		if class := inventory.GetClass(); class != "" && system.value == "" {
			system.shown = "(" + s.word(class) + ")"
		}
		if hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			reported++
		} else {
			system.shown = "(" + s.word(state) + ")"
		}
		t.add(hit, text(inventory.GetHostname()), system, text(os.GetVersion()), text(os.GetKernel()),
			text(joined(" ", hardware.GetVendor(), hardware.GetModel())), text(hardware.GetSerial()), text(hardware.GetFirmware()),
			text(hardware.GetCpu()), integer(hardware.GetCores()).when(hardware.GetCores() > 0), gibibytes(float64(hardware.GetMemoryBytes())),
			gigabytes(float64(summary.GetReadings().GetDisk().GetSize())), optional(inventory.DiskEncrypted, s.yesNo),
			integer(inventory.GetPackageCount()).when(inventory.GetPackageCount() > 0),
			text(strings.Join(summary.GetIps(), " ")), text(strings.Join(summary.GetMacs(), " ")),
			text(record.GetRole()), text(strings.Join(record.GetTags(), " ")), text(record.GetOwner()),
			text(inventory.GetAgentVersion()), text(state),
			s.moment(summary.GetLastSeen()).when(!private(hit)), text(record.GetId()))
	}
	t.summary = s.Machines(len(s.machines), false) + "."
	if reported < len(s.machines) {
		t.summary = s.T("%s, %d without an inventory.", "%s, davon %d ohne Inventar.", s.Machines(len(s.machines), false), len(s.machines)-reported)
	}
	return t, nil
}
