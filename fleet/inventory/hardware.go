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

func (m machine) readHardware(context.Context, readRequest) (reading, error) {
	const dmi, deviceTree = "/sys/class/dmi/id/", "/sys/firmware/devicetree/base/"
	cpuFile, err := os.ReadFile(m.fullPath("/proc/cpuinfo"))
	if err != nil {
		return reading{}, err
	}

	cpuInfo := "\n" + string(cpuFile)
	serial, err := os.ReadFile(m.fullPath(dmi + "product_serial"))
	h := &fleetv1.Hardware{
		Vendor:      dropPlaceholder(m.readText(dmi + "sys_vendor")),
		Model:       cmp.Or(dropPlaceholder(m.readText(dmi+"product_name")), dropPlaceholder(m.readText(dmi+"board_name")), m.readText(deviceTree+"model")),
		Serial:      cmp.Or(dropPlaceholder(string(serial)), m.readText(deviceTree+"serial-number")),
		Firmware:    joinWords(m.readText(dmi+"bios_vendor"), m.readText(dmi+"bios_version")),
		Cpu:         joinWords(cmp.Or(findSetting(cpuInfo, "model name", ":"), findSetting(cpuInfo, "Hardware", ":"))),
		Cores:       uint32(strings.Count(cpuInfo, "\nprocessor")),
		MemoryBytes: uint64(parseNumber(strings.TrimSuffix(findSetting(m.readText("/proc/meminfo"), "MemTotal", ":"), " kB"))) << 10,
		Virtual:     strings.Contains(findSetting(cpuInfo, "flags", ":"), "hypervisor"),
		Chassis:     chassisName(byte(parseNumber(m.readText(dmi + "chassis_type")))),
	}

	if errors.Is(err, fs.ErrPermission) {
		return hardwareReading(h), permanentError{causeDenied, "only root can read the serial number"}
	}
	return hardwareReading(h), nil
}

// hardwareReading returns a reading with h, and with the hardware facts whose changes are events.
func hardwareReading(h *fleetv1.Hardware) reading {
	// The usable memory is not among the facts, because it changes with each kernel, and in a
	// virtual machine at any time.
	return newReading(&fleetv1.Inventory{Hardware: h}, factSet{category: "hardware", values: map[string]string{
		"model": joinWords(h.Vendor, h.Model), "firmware": h.Firmware, "processor": h.Cpu, "cores": strconv.Itoa(int(h.Cores)),
	}})
}

// chassisName returns the name for an SMBIOS enclosure type (DMTF DSP0134, 7.4.1), or "" for other
// types. The type's top bit says only that the enclosure has a lock.
func chassisName(enclosureType byte) string {
	switch enclosureType & 0x7f {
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

// dropPlaceholder trims s. It returns "" if s is one of the placeholders that manufacturers leave
// in unused fields.
func dropPlaceholder(s string) string {
	s = strings.TrimSpace(s)
	switch strings.ToLower(s) {
	case "to be filled by o.e.m.", "default string", "not specified", "unknown", "none", "system manufacturer", "system product name", "system serial number":
		return ""
	}
	return s
}

func (m machine) readMemoryModules(context.Context, readRequest) (reading, error) {
	table, err := os.ReadFile(m.fullPath("/sys/firmware/dmi/tables/DMI"))
	if errors.Is(err, fs.ErrNotExist) {
		return reading{}, unsupportedErrorf("the firmware has no SMBIOS table")
	}
	if err != nil {
		return reading{}, err
	}
	return memoryModulesReading(parseMemoryModules(table)), nil
}

func memoryModulesReading(modules []*fleetv1.MemoryModule) reading {
	var total uint64
	for _, module := range modules {
		total += module.GetSizeBytes()
	}
	return newReading(&fleetv1.Inventory{Hardware: &fleetv1.Hardware{MemoryModules: modules}}, singleFact("memory", fmt.Sprintf("%g GiB", float64(total)/(1<<30))))
}

// smbiosStructure is an entry of an SMBIOS table (DMTF DSP0134). In the table, an entry starts with
// its fields, of which the first is its type and the second their length. The strings that the
// fields refer to by number follow, and two zero bytes end the entry.
type smbiosStructure struct {
	fields [0x20]byte // older versions have fewer fields; the missing ones read as 0
	texts  []byte
}

func splitSMBIOS(table []byte) (all []smbiosStructure) {
	for len(table) >= 4 && table[1] >= 4 && int(table[1]) <= len(table) {
		var s smbiosStructure
		copy(s.fields[:], table[:table[1]])
		s.texts, table, _ = bytes.Cut(table[table[1]:], []byte{0, 0})
		all = append(all, s)
	}
	return all
}

// stringAt returns the string that the field at offset refers to, or "" if there is none.
func (s smbiosStructure) stringAt(offset int) string {
	if all, n := strings.Split(string(s.texts), "\x00"), int(s.fields[offset]); n > 0 && n <= len(all) {
		return dropPlaceholder(all[n-1])
	}
	return ""
}

// parseMemoryModules returns the occupied memory slots in an SMBIOS table, which are structures of
// type 17, "Memory Device".
func parseMemoryModules(table []byte) (modules []*fleetv1.MemoryModule) {
	for _, s := range splitSMBIOS(table) {
		fields := s.fields
		stringAt := s.stringAt
		size := uint64(binary.LittleEndian.Uint16(fields[0x0c:]))
		switch {
		case fields[0] != 17 || size == 0:
			continue
		case size == 0xffff: // unknown
			size = 0
		// The field Extended Size has the size in MiB.
		case size == 0x7fff:
			size = uint64(binary.LittleEndian.Uint32(fields[0x1c:])) << 20
		// The size is in KiB.
		case size&0x8000 != 0:
			size = size & 0x7fff << 10
		// The size is in MiB.
		default:
			size <<= 20
		}

		types := map[byte]string{0x12: "DDR", 0x13: "DDR2", 0x18: "DDR3", 0x1a: "DDR4", 0x1d: "LPDDR3", 0x1e: "LPDDR4", 0x22: "DDR5", 0x23: "LPDDR5"}
		modules = append(modules, &fleetv1.MemoryModule{
			Slot: stringAt(0x10), SizeBytes: size, Type: types[fields[0x12]],
			Speed: uint32(binary.LittleEndian.Uint16(fields[0x15:])), Vendor: stringAt(0x17), Part: stringAt(0x1a),
		})
	}
	return modules
}
