package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The kernel sees only the volumes of a RAID controller, not the disks behind it. Such a disk is
// named by the device and the device type that smartctl needs to reach it, as in "bus/0 megaraid,3"
// or "sda cciss,0".

func isBehindController(d *fleetv1.Disk) bool { return strings.Contains(d.GetName(), ",") }

// scanControllers returns the names of the disks behind controllers that smartctl can find by
// itself, such as MegaRAID and Dell's PERC. It opens none of the disks.
func (m machine) scanControllers(ctx context.Context) (names []string, err error) {
	var scan *struct{ Devices []struct{ Name, Type string } }
	err = m.runProgram(ctx, func(r io.Reader) error { return json.NewDecoder(r).Decode(&scan) }, "smartctl", "--json=c", "--scan")
	if scan == nil {
		return nil, err
	}

	for _, d := range scan.Devices {
		if strings.Contains(d.Type, ",") {
			names = append(names, strings.TrimPrefix(d.Name, "/dev/")+" "+d.Type)
		}
	}
	return names, nil
}

// findControllerDisks returns the disks behind RAID controllers. volumes are the disks that the
// kernel sees, and previous are the disks of the last reading.
func (m machine) findControllerDisks(ctx context.Context, volumes, previous []*fleetv1.Disk, querySMART func(name string) smartResult) (disks []*fleetv1.Disk, err error) {
	const maxEmptyBays, maxBays = 8, 128
	names, err := m.scanControllers(ctx)
	// If the scan has failed, keep the disks from the last reading.
	for _, d := range previous {
		if err != nil && isBehindController(d) {
			names = append(names, d.Name)
		}
	}
	// Without such disks, a failed scan is no error if smartctl is missing, or if the kernel sees
	// no disk either.
	if len(names) == 0 && (causeOf(err) == causeUnsupported || len(volumes) == 0) {
		err = nil
	}

	// The scan misses the disks of an HPE Smart Array. smartctl recognises its volumes, and
	// suggests "-d cciss,N". Try the bays in turn, until maxEmptyBays in a row are empty.
	for _, v := range volumes {
		if !strings.Contains(querySMART(v.Name).detail, "-d cciss,N") {
			continue
		}
		for bay, lastOccupied := 0, -1; bay <= lastOccupied+maxEmptyBays && bay < maxBays; bay++ {
			name := fmt.Sprintf("%s cciss,%d", v.Name, bay)
			// A bay is occupied if its disk reports its health or is asleep, or if the query has
			// failed for a disk that was there at the last reading.
			if answer := querySMART(name); answer.health != "" || answer.detail == detailAsleep || slices.ContainsFunc(previous, func(d *fleetv1.Disk) bool { return d.Name == name && answer.err != nil }) {
				names = append(names, name)
				lastOccupied = bay
			}
		}
	}

	for _, name := range sortedUnique(names) {
		answer := querySMART(name)
		d := &fleetv1.Disk{Name: name, Model: sanitiseText(answer.model), Serial: sanitiseText(answer.serial), SizeBytes: answer.size}
		// A disk that does not answer is assumed to be the one that had this name before.
		if i := slices.IndexFunc(previous, func(d *fleetv1.Disk) bool { return d.Name == name }); i >= 0 && d.Serial == "" {
			d.Model = previous[i].Model
			d.Serial = previous[i].Serial
			d.SizeBytes = previous[i].SizeBytes
		}

		// Skip duplicates. Each volume leads to all disks of its controller, and a controller may
		// also pass a disk through to the kernel.
		isSameDisk := func(other *fleetv1.Disk) bool {
			return other.Serial == d.Serial && querySMART(other.Name).health == answer.health
		}
		if d.Serial == "" || !slices.ContainsFunc(slices.Concat(volumes, disks), isSameDisk) {
			disks = append(disks, d)
		}
	}
	return disks, err
}
