package inventory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

func (m machine) hardware(context.Context, request) (reading, error) {
	const dmi, tree = "/sys/class/dmi/id/", "/sys/firmware/devicetree/base/"
	cpus, err := os.ReadFile(m.path("/proc/cpuinfo"))
	if err != nil {
		return reading{}, err
	}
	cpu := "\n" + string(cpus)
	serial, err := os.ReadFile(m.path(dmi + "product_serial"))
	h := &fleetv1.Hardware{
		Vendor:      filledIn(m.text(dmi + "sys_vendor")),
		Model:       cmp.Or(filledIn(m.text(dmi+"product_name")), filledIn(m.text(dmi+"board_name")), m.text(tree+"model")),
		Serial:      cmp.Or(filledIn(string(serial)), m.text(tree+"serial-number")),
		Firmware:    words(m.text(dmi+"bios_vendor"), m.text(dmi+"bios_version")),
		Cpu:         words(cmp.Or(setting(cpu, "model name", ":"), setting(cpu, "Hardware", ":"))),
		Cores:       uint32(strings.Count(cpu, "\nprocessor")),
		MemoryBytes: uint64(number(strings.TrimSuffix(setting(m.text("/proc/meminfo"), "MemTotal", ":"), " kB"))) << 10,
		Virtual:     strings.Contains(setting(cpu, "flags", ":"), "hypervisor"),
		Chassis:     chassis(byte(number(m.text(dmi + "chassis_type")))),
	}
	if errors.Is(err, fs.ErrPermission) {
		return hardwareReading(h), obstacle{denied, "only root can read the serial number"}
	}
	return hardwareReading(h), nil
}

func hardwareReading(h *fleetv1.Hardware) reading {
	// Usable memory is no fact: it moves with each kernel, and in a guest at any time.
	return found(&fleetv1.Inventory{Hardware: h}, facts{noun: "hardware", values: map[string]string{
		"model": words(h.Vendor, h.Model), "firmware": h.Firmware, "processor": h.Cpu, "cores": strconv.Itoa(int(h.Cores)),
	}})
}

// chassis names an SMBIOS enclosure type (DMTF DSP0134, 7.4.1), whose top bit says that it has a lock.
func chassis(kind byte) string {
	switch kind & 0x7f {
	case 0x03, 0x04, 0x05, 0x06, 0x07, 0x0d, 0x0f, 0x10, 0x18, 0x23, 0x24: // desktops, towers, all in one, mini and stick PCs
		return "desktop"
	case 0x08, 0x09, 0x0a, 0x0e, 0x1f, 0x20: // portable, notebooks, convertible, detachable
		return "laptop"
	case 0x11, 0x17, 0x19, 0x1c, 0x1d: // main server, rack mount, multi-system, blades
		return "server"
	case 0x1e:
		return "tablet"
	}
	return ""
}

// filledIn drops what makers leave in fields that they do not use.
func filledIn(s string) string {
	s = strings.TrimSpace(s)
	switch strings.ToLower(s) {
	case "to be filled by o.e.m.", "default string", "not specified", "unknown", "none", "system manufacturer", "system product name", "system serial number":
		return ""
	}
	return s
}

func (m machine) memoryModules(context.Context, request) (reading, error) {
	table, err := os.ReadFile(m.path("/sys/firmware/dmi/tables/DMI"))
	if errors.Is(err, fs.ErrNotExist) {
		return reading{}, lacking("the firmware has no SMBIOS table")
	}
	if err != nil {
		return reading{}, err
	}
	return modulesReading(parseSMBIOS(table)), nil
}

func modulesReading(modules []*fleetv1.MemoryModule) reading {
	var total uint64
	for _, module := range modules {
		total += module.GetSizeBytes()
	}
	return found(&fleetv1.Inventory{Hardware: &fleetv1.Hardware{MemoryModules: modules}}, fact("memory", fmt.Sprintf("%g GiB", float64(total)/(1<<30))))
}

// smbiosStructure is an entry of an SMBIOS table (DMTF DSP0134): its fields, the first
// of which is its type, then strings that they refer to by number, then two zero bytes.
type smbiosStructure struct {
	fields [0x20]byte // older versions have fewer, which read as 0
	texts  []byte
}

func smbiosStructures(table []byte) (all []smbiosStructure) {
	for len(table) >= 4 && table[1] >= 4 && int(table[1]) <= len(table) {
		var s smbiosStructure
		copy(s.fields[:], table[:table[1]])
		s.texts, table, _ = bytes.Cut(table[table[1]:], []byte{0, 0})
		all = append(all, s)
	}
	return all
}

// text is the string that the field at offset refers to.
func (s smbiosStructure) text(offset int) string {
	if all, n := strings.Split(string(s.texts), "\x00"), int(s.fields[offset]); n > 0 && n <= len(all) {
		return filledIn(all[n-1])
	}
	return ""
}

// parseSMBIOS finds the occupied slots among the structures of type 17, "Memory Device".
func parseSMBIOS(table []byte) (modules []*fleetv1.MemoryModule) {
	for _, s := range smbiosStructures(table) {
		fields := s.fields
		text := s.text
		size := uint64(binary.LittleEndian.Uint16(fields[0x0c:]))
		switch {
		case fields[0] != 17 || size == 0:
			continue
		case size == 0xffff: // unknown
			size = 0
		case size == 0x7fff:
			size = uint64(binary.LittleEndian.Uint32(fields[0x1c:])) << 20
		case size&0x8000 != 0:
			size = size & 0x7fff << 10
		default:
			size <<= 20
		}
		types := map[byte]string{0x12: "DDR", 0x13: "DDR2", 0x18: "DDR3", 0x1a: "DDR4", 0x1d: "LPDDR3", 0x1e: "LPDDR4", 0x22: "DDR5", 0x23: "LPDDR5"}
		modules = append(modules, &fleetv1.MemoryModule{
			Slot: text(0x10), SizeBytes: size, Type: types[fields[0x12]],
			Speed: uint32(binary.LittleEndian.Uint16(fields[0x15:])), Vendor: text(0x17), Part: text(0x1a),
		})
	}
	return modules
}
