package report

import (
	"cmp"
	"context"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// buildInventory builds the report of each machine's hardware and operating system.
func (Source) buildInventory(_ context.Context, s subject) (*table, error) {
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

		// In place of the operating system, the page shows the state of an inventory that has not
		// been reported, or the class of a device that names no system.
		state := strings.ToLower(strings.NewReplacer("INVENTORY_STATE_", "", "_", " ").Replace(hit.GetInventoryState().String()))
		system := textCell(cmp.Or(os.GetPrettyName(), os.GetName()))
		if class := inventory.GetClass(); class != "" && system.value == "" {
			system.display = "(" + s.translateWord(class) + ")"
		}
		if hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			reported++
		} else {
			system.display = "(" + s.translateWord(state) + ")"
		}

		t.addRow(hit, textCell(inventory.GetHostname()), system, textCell(os.GetVersion()), textCell(os.GetKernel()),
			textCell(joinNonEmpty(" ", hardware.GetVendor(), hardware.GetModel())), textCell(hardware.GetSerial()), textCell(hardware.GetFirmware()),
			textCell(hardware.GetCpu()), integerCell(hardware.GetCores()).onlyIf(hardware.GetCores() > 0), gibibytesCell(float64(hardware.GetMemoryBytes())),
			gigabytesCell(float64(summary.GetReadings().GetDisk().GetSize())), optionalCell(inventory.DiskEncrypted, s.yesNoCell),
			integerCell(inventory.GetPackageCount()).onlyIf(inventory.GetPackageCount() > 0),
			textCell(strings.Join(summary.GetIps(), " ")), textCell(strings.Join(summary.GetMacs(), " ")),
			textCell(record.GetRole()), textCell(strings.Join(record.GetTags(), " ")), textCell(record.GetOwner()),
			textCell(inventory.GetAgentVersion()), textCell(state),
			s.timeCell(summary.GetLastSeen()).onlyIf(!isPrivate(hit)), textCell(record.GetId()))
	}

	t.summary = s.Machines(len(s.machines), false) + "."
	if reported < len(s.machines) {
		t.summary = s.T("%s, %d without an inventory.", "%s, davon %d ohne Inventar.", s.Machines(len(s.machines), false), len(s.machines)-reported)
	}
	return t, nil
}
