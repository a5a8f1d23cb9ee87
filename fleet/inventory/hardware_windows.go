package inventory

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"
	"unsafe"

	"github.com/shirou/gopsutil/v4/mem"
	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/com"
	"warren/fleet/internal/winsys"
	"warren/fleet/inventory/internal/winfacts"
)

func readSMBIOSTable() ([]byte, error) {
	const rawSMBIOS, headerSize = 'R'<<24 | 'S'<<16 | 'M'<<8 | 'B', 8
	size, _, _ := getSystemFirmwareTable.Call(rawSMBIOS, 0, 0, 0)
	if size > headerSize {
		table := make([]byte, size)
		if n, _, _ := getSystemFirmwareTable.Call(rawSMBIOS, 0, uintptr(unsafe.Pointer(&table[0])), size); n > headerSize && n <= size {
			return table[headerSize:n], nil
		}
	}
	return nil, unsupportedErrorf("the firmware has no SMBIOS table")
}

func readWindowsHardware(ctx context.Context, _ readRequest) (reading, error) {
	table, tableErr := readSMBIOSTable()
	h := describeFirmware(table)
	h.Cpu = joinWords(machineKey(`HARDWARE\DESCRIPTION\System\CentralProcessor\0`).readString("ProcessorNameString"))
	h.Cores = windows.GetActiveProcessorCount(windows.ALL_PROCESSOR_GROUPS)

	memory, err := mem.VirtualMemoryWithContext(ctx)
	if err != nil {
		return reading{}, fmt.Errorf("read the size of the memory: %w", err)
	}
	h.MemoryBytes = memory.Total
	return hardwareReading(h), tableErr
}

// describeFirmware returns the hardware details that an SMBIOS table has. The offsets are those of
// DMTF DSP0134.
func describeFirmware(table []byte) *fleetv1.Hardware {
	// The types of SMBIOS structures, and a flag among the BIOS characteristics.
	const (
		bios           = 0
		system         = 1
		board          = 2
		enclosure      = 3
		virtualMachine = 1 << 4
	)

	h := &fleetv1.Hardware{}
	boardName := ""
	for _, s := range splitSMBIOS(table) {
		switch s.fields[0] {
		case bios:
			h.Firmware = joinWords(s.stringAt(4), s.stringAt(5))
			h.Virtual = s.fields[0x13]&virtualMachine != 0
		case system:
			h.Vendor = s.stringAt(4)
			h.Model = s.stringAt(5)
			h.Serial = s.stringAt(7)
		case board:
			boardName = cmp.Or(boardName, s.stringAt(5))
		case enclosure: // The first enclosure is the machine's own; a dock's may follow.
			h.Chassis = cmp.Or(h.Chassis, chassisName(s.fields[5]))
		}
	}

	h.Model = cmp.Or(h.Model, boardName)
	h.Virtual = h.Virtual || winfacts.IsVirtual(h.Vendor, h.Model)
	return h
}

func readWindowsMemoryModules(context.Context, readRequest) (reading, error) {
	table, err := readSMBIOSTable()
	if err != nil {
		return reading{}, err
	}
	modules := parseMemoryModules(table)
	if len(modules) == 0 {
		return reading{}, unsupportedErrorf("the firmware names no memory modules")
	}
	return memoryModulesReading(modules), nil
}

// Control codes and properties of winioctl.h.
const (
	ioctlQueryProperty  = 0x2d1400
	ioctlPredictFailure = 0x2d1100
	ioctlGeometry       = 0x700a0

	deviceProperty      = 0
	seekPenaltyProperty = 7
	protocolProperty    = 50
)

// propertyQuery encodes a STORAGE_PROPERTY_QUERY.
func propertyQuery(property uint32, parameters ...uint32) []byte {
	query, _ := binary.Append(nil, binary.LittleEndian, append([]uint32{property, 0}, parameters...)) // cannot fail on numbers
	return append(query, 0, 0, 0, 0)
}

// physicalDisks lists the disks, except empty card readers and mounted images.
func physicalDisks() (disks []*fleetv1.Disk, err error) {
	const busTypeFileBacked = 15
	for d := range winsys.Disks() {
		descriptor, descriptorErr := d.Query(ioctlQueryProperty, propertyQuery(deviceProperty), 32, 1024)
		geometry, geometryErr := d.Query(ioctlGeometry, nil, 32, 256)
		if descriptorErr != nil || geometryErr != nil || descriptor[28] == busTypeFileBacked {
			continue
		}

		disk := describeDisk(descriptor)
		disk.Name, disk.SizeBytes = d.Name, binary.LittleEndian.Uint64(geometry[24:])
		if penalty, err := d.Query(ioctlQueryProperty, propertyQuery(seekPenaltyProperty), 9, 12); err == nil {
			disk.Rotational = penalty[8] != 0
		}
		if disk.SizeBytes > 0 {
			disks = append(disks, disk)
		}
	}

	if len(disks) == 0 {
		return nil, unsupportedErrorf("Windows shows no physical disk")
	}
	return disks, nil
}

// describeDisk parses a STORAGE_DEVICE_DESCRIPTOR. Its fields at 12, 16 and 24 hold the offsets of
// the vendor, the product and the serial number.
func describeDisk(descriptor []byte) *fleetv1.Disk {
	stringAt := func(field int) string {
		offset := binary.LittleEndian.Uint32(descriptor[field:])
		if offset == 0 || int(offset) >= len(descriptor) {
			return ""
		}
		return sanitiseText(windows.ByteSliceToString(descriptor[offset:]))
	}
	return &fleetv1.Disk{Model: joinWords(stringAt(12), stringAt(16)), Serial: strings.TrimSuffix(stringAt(24), ".")}
}

func readWindowsDisks(context.Context, readRequest) (reading, error) {
	disks, err := physicalDisks()
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

func readWindowsDiskHealth(_ context.Context, req readRequest) (reading, error) {
	disks, err := physicalDisks()
	if err != nil {
		return reading{}, err
	}

	// verdicts maps a disk's name to its health and the detail.
	verdicts := map[string][2]string{}
	for d := range winsys.Disks() {
		health, detail := queryDiskHealth(d)
		verdicts[d.Name] = [2]string{health, detail}
	}
	return healthReading(disks, req, func(disk string) (string, string, error) { return verdicts[disk][0], verdicts[disk][1], nil })
}

// queryDiskHealth returns the disk's own verdict on its health. It uses the health log of an NVMe
// disk, and SMART for other disks. A sleeping disk is not woken.
func queryDiskHealth(d winsys.Disk) (health, detail string) {
	awake := int32(1)
	if ok, _, _ := getDevicePowerState.Call(uintptr(d.Handle), uintptr(unsafe.Pointer(&awake))); ok != 0 && awake == 0 {
		return "", detailAsleep
	}

	const (
		nvme       = 3
		logPage    = 2
		healthLog  = 2
		headerSize = 40
		logSize    = 512
	)
	query := append(propertyQuery(protocolProperty, nvme, logPage, healthLog, 0, headerSize, logSize, 0, 0, 0), make([]byte, logSize)...)
	// The answer repeats the query's layout, with the log after its header. Use it only if it names
	// the same protocol and the same offset of the log.
	if answer, err := d.Query(ioctlQueryProperty, query, len(query), len(query)); err == nil &&
		binary.LittleEndian.Uint32(answer[8:]) == nvme && binary.LittleEndian.Uint32(answer[24:]) == headerSize {
		return parseNVMeHealthLog(answer[8+headerSize:]).assessHealth()
	}

	var report smartReport
	if answer, err := d.Query(ioctlPredictFailure, nil, 4, 4+512); err == nil {
		report.Status = &struct{ Passed bool }{binary.LittleEndian.Uint32(answer) == 0}
	}
	return report.assessHealth()
}

// parseNVMeHealthLog parses the log page "SMART / Health Information" of the NVMe specification.
func parseNVMeHealthLog(page []byte) (report smartReport) {
	// Offsets in the page.
	const (
		criticalWarning = 0
		percentageUsed  = 5
		mediaErrors     = 160
	)
	report.Status = &struct{ Passed bool }{page[criticalWarning] == 0}
	report.NVMe.Warning = page[criticalWarning]
	report.NVMe.Used, report.NVMe.MediaErrors = int(page[percentageUsed]), float64(binary.LittleEndian.Uint64(page[mediaErrors:]))
	return report
}

func readWindowsFilesystems(_ context.Context, req readRequest) (reading, error) {
	volumes, err := winsys.Volumes()
	if err != nil {
		return reading{}, err
	}

	inv := &fleetv1.Inventory{}
	for _, v := range volumes {
		root := windows.StringToUTF16Ptr(v.Mount + `\`)
		f := &fleetv1.Filesystem{Mount: v.Mount, Device: v.Device}
		if windows.GetDiskFreeSpaceEx(root, &f.FreeBytes, &f.SizeBytes, nil) != nil || f.SizeBytes == 0 {
			continue // locked by BitLocker, or not formatted
		}

		var fsType [windows.MAX_PATH + 1]uint16
		// Ignore an error, since the sizes are useful even without the type.
		_ = windows.GetVolumeInformation(root, nil, 0, nil, nil, nil, &fsType[0], uint32(len(fsType)))
		f.Type = windows.UTF16ToString(fsType[:])
		inv.Filesystems = append(inv.Filesystems, stabiliseSizes(f, req))
	}
	return newReading(inv), nil
}

// bitLockerProtects reports whether BitLocker protects the system drive. That is not the case while
// BitLocker is suspended or still encrypting.
func bitLockerProtects() (bool, error) {
	const unprotected, protected = int64(0), int64(1)
	volumes, err := com.Instances(`root\CIMV2\Security\MicrosoftVolumeEncryption`, "Win32_EncryptableVolume", "DriveLetter", "ProtectionStatus")
	switch {
	case errors.Is(err, fs.ErrNotExist): // a server without the feature
		return false, nil
	case errors.Is(err, fs.ErrPermission):
		return false, permanentError{causeDenied, "only administrators can read BitLocker's state"}
	case err != nil:
		return false, err
	}

	for _, v := range volumes {
		if letter, _ := v["DriveLetter"].(string); strings.EqualFold(letter, winsys.SystemDrive()) && (v["ProtectionStatus"] == protected || v["ProtectionStatus"] == unprotected) {
			return v["ProtectionStatus"] == protected, nil
		}
	}
	return false, unsupportedErrorf("BitLocker does not tell the state of the system drive")
}

func readWindowsEncryption(context.Context, readRequest) (reading, error) {
	encrypted, err := bitLockerProtects()
	if err != nil {
		return reading{}, err
	}
	return newReading(&fleetv1.Inventory{DiskEncrypted: &encrypted}), nil
}

// systemEncrypted asks BitLocker, and waits up to ten seconds. It returns nil after a failure or a
// timeout, and while an earlier query is still running.
func (w *windowsMachine) systemEncrypted(ctx context.Context) *bool {
	if w.askingBitLocker.Swap(true) {
		return nil
	}

	answer := make(chan *bool, 1)
	// WMI cannot be interrupted, so this goroutine may outlive the call. askingBitLocker ensures
	// that there is at most one.
	go func() {
		encrypted, err := bitLockerProtects()
		w.askingBitLocker.Store(false)
		answer <- ifElse(err == nil, &encrypted, nil)
	}()

	select {
	case encrypted := <-answer:
		return encrypted
	case <-time.After(10 * time.Second):
	case <-ctx.Done():
	}
	return nil
}
