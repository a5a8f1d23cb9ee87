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

// arrays reads the state of md arrays, btrfs file systems and ZFS pools.
func (m machine) arrays(ctx context.Context, _ request) (reading, error) {
	r := found(&fleetv1.Inventory{})
	mdstat, err := os.ReadFile(m.path("/proc/mdstat"))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	btrfs, btrfsErr := m.btrfsArrays()
	err = errors.Join(err, btrfsErr)
	r.Gauges = append(parseMdstat(string(mdstat)), btrfs...)
	pool := func(name, state string) {
		r.Gauges = append(r.Gauges, boolean(series.ArrayDegraded, name, strings.TrimSpace(state) != "ONLINE"))
	}
	// These files answer even while a suspended pool makes zpool hang. ZFS before 0.8 lacks them.
	states := m.glob("/proc/spl/kstat/zfs/*/state")
	for _, path := range states {
		if state, readErr := os.ReadFile(path); readErr != nil {
			err = readErr
		} else if name := filepath.Base(filepath.Dir(path)); !strings.HasPrefix(name, "$") { // "$import" is a pool on trial
			pool(name, string(state))
		}
	}
	if len(states) > 0 {
		return r, err
	}
	zpoolErr := m.run(ctx, lines(func(line []byte) {
		if name, state, ok := strings.Cut(string(line), "\t"); ok {
			pool(name, state)
		}
	}), "zpool", "list", "-H", "-o", "name,health")
	if causeOf(zpoolErr) == unsupported || !m.has("/sys/module/zfs") {
		zpoolErr = nil // the machine has no pools
	}
	return r, errors.Join(err, zpoolErr)
}

var (
	// mdArray matches an array's name, its state, and the rest up to the end of its second line.
	mdArray = regexp.MustCompile(`(?m)^(md\S+) : (\S+)(.*(?:\n[ \t].*)?)`)
	// mdMissing matches a map of members such as [U_].
	mdMissing = regexp.MustCompile(`\[U*_[U_]*\]`)
)

func parseMdstat(text string) (arrays []gauge) {
	for _, m := range mdArray.FindAllStringSubmatch(text, maxList) {
		// The container of a firmware RAID is never active. Its arrays say "external:/".
		if strings.Contains(m[3], "super external:imsm") || strings.Contains(m[3], "super external:ddf") {
			continue
		}
		arrays = append(arrays, boolean(series.ArrayDegraded, m[1], m[2] != "active" || mdMissing.MatchString(m[3])))
	}
	return arrays
}

// btrfsLostWrites matches the error_stats of a disk that has missed writes.
var btrfsLostWrites = regexp.MustCompile(`(?m)^(write|flush)_errs [1-9]`)

// btrfsArrays reads the mounted btrfs file systems that have several disks. A disk that dies while
// it is mounted does not count as missing, and shows only in its error counters.
func (m machine) btrfsArrays() (arrays []gauge, _ error) {
	for _, path := range m.glob("/sys/fs/btrfs/*/devinfo") {
		uuid := filepath.Base(filepath.Dir(path))
		dir := "/sys/fs/btrfs/" + uuid
		disks, err := m.names(dir + "/devinfo")
		if err != nil {
			return arrays, err
		}
		if len(disks) < 2 {
			continue
		}

		degraded := slices.ContainsFunc(disks, func(id string) bool {
			disk := dir + "/devinfo/" + id
			return m.text(disk+"/missing") != "0" || btrfsLostWrites.MatchString(m.text(disk+"/error_stats"))
		})
		// Labels are optional, and need not be unique.
		name := strings.TrimSpace(fmt.Sprintf("btrfs %.8s %s", uuid, m.text(dir+"/label")))
		arrays = append(arrays, boolean(series.ArrayDegraded, name, degraded))
	}
	return arrays, nil
}
