package inventory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// readArrays reads the state of md arrays, btrfs file systems and ZFS pools.
func (m machine) readArrays(ctx context.Context, _ readRequest) (reading, error) {
	r := newReading(&fleetv1.Inventory{})
	mdstat, err := os.ReadFile(m.fullPath("/proc/mdstat"))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	btrfs, btrfsErr := m.readBtrfsArrays()
	err = errors.Join(err, btrfsErr)
	r.Gauges = append(parseMdstat(string(mdstat)), btrfs...)

	addPool := func(name, state string) {
		r.Gauges = append(r.Gauges, boolGauge(series.ArrayDegraded, name, strings.TrimSpace(state) != "ONLINE"))
	}
	// Prefer the kernel's state files, which can be read even while a suspended pool makes zpool
	// hang. ZFS before 0.8 lacks them.
	stateFiles := m.glob("/proc/spl/kstat/zfs/*/state")
	for _, path := range stateFiles {
		if state, readErr := os.ReadFile(path); readErr != nil {
			err = readErr
		} else if name := filepath.Base(filepath.Dir(path)); !strings.HasPrefix(name, "$") {
			// Skip "$import", which ZFS shows while it tries to import a pool.
			addPool(name, string(state))
		}
	}
	if len(stateFiles) > 0 {
		return r, err
	}

	zpoolErr := m.runProgram(ctx, lineParser(func(line []byte) {
		if name, state, ok := strings.Cut(string(line), "\t"); ok {
			addPool(name, state)
		}
	}), "zpool", "list", "-H", "-o", "name,health")
	if causeOf(zpoolErr) == causeUnsupported || !m.hasFile("/sys/module/zfs") {
		zpoolErr = nil // the machine has no pools
	}
	return r, errors.Join(err, zpoolErr)
}

var (
	// mdArray matches an array's name, its state, and the rest up to the end of its second line.
	mdArray = regexp.MustCompile(`(?m)^(md\S+) : (\S+)(.*(?:\n[ \t].*)?)`)
	// mdMissing matches a member status with a missing disk, such as [U_].
	mdMissing = regexp.MustCompile(`\[U*_[U_]*\]`)
)

// parseMdstat returns a gauge for each array in /proc/mdstat, which is 1 if the array is degraded.
func parseMdstat(text string) (arrays []gauge) {
	for _, match := range mdArray.FindAllStringSubmatch(text, maxListLength) {
		// Skip the container of a firmware RAID, which is never active. The arrays inside it say
		// "external:/" instead.
		if strings.Contains(match[3], "super external:imsm") || strings.Contains(match[3], "super external:ddf") {
			continue
		}
		arrays = append(arrays, boolGauge(series.ArrayDegraded, match[1], match[2] != "active" || mdMissing.MatchString(match[3])))
	}
	return arrays
}

// btrfsLostWrites matches the error_stats of a disk that has missed writes.
var btrfsLostWrites = regexp.MustCompile(`(?m)^(write|flush)_errs [1-9]`)

// readBtrfsArrays returns a gauge for each mounted btrfs file system that has several disks. A disk
// that dies while it is mounted is not marked as missing; only its error counters show the fault.
func (m machine) readBtrfsArrays() (arrays []gauge, _ error) {
	for _, path := range m.glob("/sys/fs/btrfs/*/devinfo") {
		uuid := filepath.Base(filepath.Dir(path))
		dir := "/sys/fs/btrfs/" + uuid
		disks, err := m.listFolder(dir + "/devinfo")
		if err != nil {
			return arrays, err
		}
		if len(disks) < 2 {
			continue
		}

		degraded := slices.ContainsFunc(disks, func(id string) bool {
			disk := dir + "/devinfo/" + id
			return m.readText(disk+"/missing") != "0" || btrfsLostWrites.MatchString(m.readText(disk+"/error_stats"))
		})
		// The name includes the start of the UUID, because labels are optional and need not be
		// unique.
		name := strings.TrimSpace(fmt.Sprintf("btrfs %.8s %s", uuid, m.readText(dir+"/label")))
		arrays = append(arrays, boolGauge(series.ArrayDegraded, name, degraded))
	}
	return arrays, nil
}
