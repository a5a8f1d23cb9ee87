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

func smbiosTable() ([]byte, error) {
	const rawSMBIOS, header = 'R'<<24 | 'S'<<16 | 'M'<<8 | 'B', 8
	size, _, _ := getSystemFirmwareTable.Call(rawSMBIOS, 0, 0, 0)
	if size > header {
		table := make([]byte, size)
		if n, _, _ := getSystemFirmwareTable.Call(rawSMBIOS, 0, uintptr(unsafe.Pointer(&table[0])), size); n > header && n <= size {
			return table[header:n], nil
		}
	}
	return nil, lacking("the firmware has no SMBIOS table")
}

func windowsHardware(ctx context.Context, _ request) (reading, error) {
	table, tableErr := smbiosTable()
	h := describeFirmware(table)
	h.Cpu = words(machineKey(`HARDWARE\DESCRIPTION\System\CentralProcessor\0`).text("ProcessorNameString"))
	h.Cores = windows.GetActiveProcessorCount(windows.ALL_PROCESSOR_GROUPS)
	memory, err := mem.VirtualMemoryWithContext(ctx)
	if err != nil {
		return reading{}, fmt.Errorf("read the size of the memory: %w", err)
	}
	h.MemoryBytes = memory.Total
	return hardwareReading(h), tableErr
}

func describeFirmware(table []byte) *fleetv1.Hardware {
	const (
		bios           = 0
		system         = 1
		board          = 2
		enclosure      = 3
		virtualMachine = 1 << 4
	)
	h := &fleetv1.Hardware{}
	boardName := ""
	for _, s := range smbiosStructures(table) {
		switch s.fields[0] {
		case bios:
			h.Firmware = words(s.text(4), s.text(5))
			h.Virtual = s.fields[0x13]&virtualMachine != 0
		case system:
			h.Vendor = s.text(4)
			h.Model = s.text(5)
			h.Serial = s.text(7)
		case board:
			boardName = cmp.Or(boardName, s.text(5))
		case enclosure: // a dock may follow the machine's own
			h.Chassis = cmp.Or(h.Chassis, chassis(s.fields[5]))
		}
	}
	h.Model = cmp.Or(h.Model, boardName)
	h.Virtual = h.Virtual || winfacts.Virtual(h.Vendor, h.Model)
	return h
}

func windowsMemoryModules(context.Context, request) (reading, error) {
	table, err := smbiosTable()
	if err != nil {
		return reading{}, err
	}
	modules := parseSMBIOS(table)
	if len(modules) == 0 {
		return reading{}, lacking("the firmware names no memory modules")
	}
	return modulesReading(modules), nil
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

// propertyQuery is a STORAGE_PROPERTY_QUERY.
func propertyQuery(property uint32, parameters ...uint32) []byte {
	query, _ := binary.Append(nil, binary.LittleEndian, append([]uint32{property, 0}, parameters...)) // cannot fail on numbers
	return append(query, 0, 0, 0, 0)
}

// physicalDisks leaves out empty card readers and mounted images.
func physicalDisks() (disks []*fleetv1.Disk, err error) {
	const fileBacked = 15
	for d := range winsys.Disks() {
		descriptor, descriptorErr := d.Ask(ioctlQueryProperty, propertyQuery(deviceProperty), 32, 1024)
		geometry, geometryErr := d.Ask(ioctlGeometry, nil, 32, 256)
		if descriptorErr != nil || geometryErr != nil || descriptor[28] == fileBacked {
			continue
		}
		disk := describeDisk(descriptor)
		disk.Name, disk.SizeBytes = d.Name, binary.LittleEndian.Uint64(geometry[24:])
		if penalty, err := d.Ask(ioctlQueryProperty, propertyQuery(seekPenaltyProperty), 9, 12); err == nil {
			disk.Rotational = penalty[8] != 0
		}
		if disk.SizeBytes > 0 {
			disks = append(disks, disk)
		}
	}
	if len(disks) == 0 {
		return nil, lacking("Windows shows no physical disk")
	}
	return disks, nil
}

// describeDisk reads a STORAGE_DEVICE_DESCRIPTOR, whose strings are named by offset.
func describeDisk(descriptor []byte) *fleetv1.Disk {
	text := func(field int) string {
		offset := binary.LittleEndian.Uint32(descriptor[field:])
		if offset == 0 || int(offset) >= len(descriptor) {
			return ""
		}
		return tidyText(windows.ByteSliceToString(descriptor[offset:]))
	}
	return &fleetv1.Disk{Model: words(text(12), text(16)), Serial: strings.TrimSuffix(text(24), ".")}
}

func windowsDisks(context.Context, request) (reading, error) {
	disks, err := physicalDisks()
	if err != nil {
		return reading{}, err
	}
	return disksReading(disks), nil
}

func windowsDiskHealth(_ context.Context, req request) (reading, error) {
	disks, err := physicalDisks()
	if err != nil {
		return reading{}, err
	}
	verdicts := map[string][2]string{}
	for d := range winsys.Disks() {
		health, detail := askHealth(d)
		verdicts[d.Name] = [2]string{health, detail}
	}
	return healthReading(disks, req, func(disk string) (string, string, error) { return verdicts[disk][0], verdicts[disk][1], nil })
}

// askHealth returns the disk's own verdict: from its health log if it is NVMe, else by SMART.
func askHealth(d winsys.Disk) (health, detail string) {
	awake := int32(1)
	if ok, _, _ := getDevicePowerState.Call(uintptr(d.Handle), uintptr(unsafe.Pointer(&awake))); ok != 0 && awake == 0 {
		return "", asleep
	}
	const (
		nvme      = 3
		logPage   = 2
		healthLog = 2
		header    = 40
		size      = 512
	)
	query := append(propertyQuery(protocolProperty, nvme, logPage, healthLog, 0, header, size, 0, 0, 0), make([]byte, size)...)
	if answer, err := d.Ask(ioctlQueryProperty, query, len(query), len(query)); err == nil &&
		binary.LittleEndian.Uint32(answer[8:]) == nvme && binary.LittleEndian.Uint32(answer[24:]) == header {
		return nvmeReport(answer[8+header:]).health()
	}
	var report smartReport
	if answer, err := d.Ask(ioctlPredictFailure, nil, 4, 4+512); err == nil {
		report.Status = &struct{ Passed bool }{binary.LittleEndian.Uint32(answer) == 0}
	}
	return report.health()
}

// nvmeReport reads the log page "SMART / Health Information" of the NVMe specification.
func nvmeReport(page []byte) (report smartReport) {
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

func windowsFilesystems(_ context.Context, req request) (reading, error) {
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
		var kind [windows.MAX_PATH + 1]uint16
		_ = windows.GetVolumeInformation(root, nil, 0, nil, nil, nil, &kind[0], uint32(len(kind))) // the sizes are worth having alone
		f.Type = windows.UTF16ToString(kind[:])
		inv.Filesystems = append(inv.Filesystems, steady(f, req))
	}
	return found(inv), nil
}

// bitLockerProtects is false also while BitLocker is suspended or still encrypting.
func bitLockerProtects() (bool, error) {
	const unprotected, protected = int64(0), int64(1)
	volumes, err := com.Instances(`root\CIMV2\Security\MicrosoftVolumeEncryption`, "Win32_EncryptableVolume", "DriveLetter", "ProtectionStatus")
	switch {
	case errors.Is(err, fs.ErrNotExist): // a server without the feature
		return false, nil
	case errors.Is(err, fs.ErrPermission):
		return false, obstacle{denied, "only administrators can read BitLocker's state"}
	case err != nil:
		return false, err
	}
	for _, v := range volumes {
		if letter, _ := v["DriveLetter"].(string); strings.EqualFold(letter, winsys.SystemDrive()) && (v["ProtectionStatus"] == protected || v["ProtectionStatus"] == unprotected) {
			return v["ProtectionStatus"] == protected, nil
		}
	}
	return false, lacking("BitLocker does not tell the state of the system drive")
}

func windowsEncryption(context.Context, request) (reading, error) {
	on, err := bitLockerProtects()
	if err != nil {
		return reading{}, err
	}
	return found(&fleetv1.Inventory{DiskEncrypted: &on}), nil
}

func (w *windowsMachine) systemEncrypted(ctx context.Context) *bool {
	if w.askingBitLocker.Swap(true) {
		return nil
	}
	answer := make(chan *bool, 1)
	go func() { // WMI cannot be interrupted, so nobody waits for this; there is at most one
		on, err := bitLockerProtects()
		w.askingBitLocker.Store(false)
		answer <- pick(err == nil, &on, nil)
	}()
	select {
	case on := <-answer:
		return on
	case <-time.After(10 * time.Second):
	case <-ctx.Done():
	}
	return nil
}
