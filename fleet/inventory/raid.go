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

// The kernel sees only the volumes of a RAID controller. A disk behind one goes by the
// device and the type that smartctl needs for it: "bus/0 megaraid,3", "sda cciss,0".

func behindController(d *fleetv1.Disk) bool { return strings.Contains(d.GetName(), ",") }

// scanControllers names the disks that smartctl finds by itself, as those of MegaRAID
// and Dell's PERC. It opens none of them.
func (m machine) scanControllers(ctx context.Context) (names []string, err error) {
	var scan *struct{ Devices []struct{ Name, Type string } }
	err = m.run(ctx, func(r io.Reader) error { return json.NewDecoder(r).Decode(&scan) }, "smartctl", "--json=c", "--scan")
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

// controllerDisks finds the disks behind RAID controllers, and asks each through ask.
// Those of an HPE Smart Array, which one of the volumes leads to, are found by trying.
func (m machine) controllerDisks(ctx context.Context, volumes, before []*fleetv1.Disk, ask func(name string) smartAnswer) (disks []*fleetv1.Disk, err error) {
	const emptyBays, maxBays = 8, 128
	names, err := m.scanControllers(ctx)
	for _, d := range before {
		if err != nil && behindController(d) {
			names = append(names, d.Name)
		}
	}
	if len(names) == 0 && (causeOf(err) == unsupported || len(volumes) == 0) {
		err = nil
	}
	for _, v := range volumes {
		if !strings.Contains(ask(v.Name).detail, "-d cciss,N") {
			continue
		}
		for bay, last := 0, -1; bay <= last+emptyBays && bay < maxBays; bay++ {
			name := fmt.Sprintf("%s cciss,%d", v.Name, bay)
			if a := ask(name); a.health != "" || a.detail == asleep || slices.ContainsFunc(before, func(d *fleetv1.Disk) bool { return d.Name == name && a.err != nil }) {
				names = append(names, name)
				last = bay
			}
		}
	}
	for _, name := range distinct(names) {
		a := ask(name)
		d := &fleetv1.Disk{Name: name, Model: tidyText(a.model), Serial: tidyText(a.serial), SizeBytes: a.size}
		// One that does not answer is taken to be the one that was there.
		if i := slices.IndexFunc(before, func(d *fleetv1.Disk) bool { return d.Name == name }); i >= 0 && d.Serial == "" {
			d.Model = before[i].Model
			d.Serial = before[i].Serial
			d.SizeBytes = before[i].SizeBytes
		}
		// Each volume leads to all disks of its controller, which may also pass a disk through.
		twin := func(other *fleetv1.Disk) bool { return other.Serial == d.Serial && ask(other.Name).health == a.health }
		if d.Serial == "" || !slices.ContainsFunc(slices.Concat(volumes, disks), twin) {
			disks = append(disks, d)
		}
	}
	return disks, err
}
