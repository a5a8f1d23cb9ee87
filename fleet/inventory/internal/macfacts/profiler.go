package macfacts

import (
	"cmp"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// ParseHardware parses the output of "system_profiler -json SPHardwareDataType". It leaves out
// cores and memory, because their format differs on each kind of Mac.
func ParseHardware(output string) (*fleetv1.Hardware, error) {
	var report struct {
		Overviews []struct {
			Name       string `json:"machine_name"`
			Identifier string `json:"machine_model"`
			Serial     string `json:"serial_number"`
			Firmware   string `json:"boot_rom_version"`
			AppleChip  string `json:"chip_type"`
			IntelChip  string `json:"cpu_type"`
		} `json:"SPHardwareDataType"`
	}
	if json.Unmarshal([]byte(output), &report) != nil || len(report.Overviews) == 0 || report.Overviews[0].Identifier == "" {
		return nil, unknownFormatError(output)
	}

	mac := report.Overviews[0]
	h := &fleetv1.Hardware{
		Vendor: "Apple", Model: strings.TrimSpace(mac.Name + " (" + mac.Identifier + ")"), Serial: mac.Serial, Firmware: mac.Firmware,
		Cpu: cmp.Or(mac.AppleChip, mac.IntelChip),
	}

	switch {
	case strings.HasPrefix(mac.Identifier, "VirtualMac"), strings.HasPrefix(mac.Identifier, "VMware"), strings.HasPrefix(mac.Identifier, "Parallels"):
		h.Virtual = true
	case strings.HasPrefix(mac.Name, "MacBook"):
		h.Chassis = "laptop"
	default:
		h.Chassis = "desktop"
	}
	return h, nil
}

// diskController is an entry of SPNVMeDataType or SPSerialATADataType.
type diskController struct {
	Disks []struct {
		Name   string `json:"bsd_name"`
		Model  string `json:"device_model"`
		Serial string `json:"device_serial"`
		Size   uint64 `json:"size_in_bytes"`
		Medium string `json:"spsata_medium_type"`
		SMART  string `json:"smart_status"`
	} `json:"_items"`
}

// ParseDisks parses the output of "system_profiler -json SPNVMeDataType SPSerialATADataType".
func ParseDisks(output string) (disks []*fleetv1.Disk, err error) {
	var report struct {
		NVMe []diskController `json:"SPNVMeDataType"`
		SATA []diskController `json:"SPSerialATADataType"`
	}
	if json.Unmarshal([]byte(output), &report) != nil {
		return nil, unknownFormatError(output)
	}

	for _, controller := range slices.Concat(report.NVMe, report.SATA) {
		for _, d := range controller.Disks {
			if d.Size == 0 { // an optical drive
				continue
			}
			disks = append(disks, &fleetv1.Disk{
				Name: d.Name, Model: strings.TrimSpace(d.Model), Serial: strings.TrimSpace(d.Serial), SizeBytes: d.Size, Rotational: d.Medium == "Rotational",
				Health: map[string]string{"Verified": "ok", "Failing": "failing"}[d.SMART],
			})
		}
	}
	return disks, nil
}

// ParseApplications parses the output of "system_profiler -json SPApplicationsDataType". It leaves
// out the hundreds of applications that are part of macOS and are updated with it.
func ParseApplications(output string) (installed []*fleetv1.InstalledPackage, err error) {
	var report struct {
		Applications []struct {
			Name    string `json:"_name"`
			Version string `json:"version"`
			Path    string `json:"path"`
		} `json:"SPApplicationsDataType"`
	}
	if json.Unmarshal([]byte(output), &report) != nil {
		return nil, unknownFormatError(output)
	}
	if len(report.Applications) == 0 {
		return nil, errors.New("it lists no applications, as it does while Spotlight is off")
	}

	for _, a := range report.Applications {
		builtIn := strings.HasPrefix(a.Path, "/System/") && !strings.HasSuffix(a.Path, "/Safari.app") // Safari has updates of its own
		if a.Name == "" || builtIn {
			continue
		}

		application := &fleetv1.InstalledPackage{Name: a.Name, Version: a.Version}
		if bundle, ok := strings.CutSuffix(path.Base(a.Path), ".app"); ok && bundle != a.Name {
			application.Bundle = bundle
		}
		installed = append(installed, application)
	}
	return installed, nil
}
