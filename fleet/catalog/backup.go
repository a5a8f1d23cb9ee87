package catalog

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/disk"
)

// SensorFiles reads the sensors' records from a catalogue's directory, for a controller's backup.
// People have entered a sensor's area and desired settings, so no device could report them again.
//
// It returns one file for each source, keyed by its slash-separated path below dir. A catalogue
// that starts with these files knows the sensors, but not their events and readings. incomplete
// counts the files that were damaged or could not be read. The catalogue may be running during the
// call.
func SensorFiles(dir string) (files map[string][]byte, incomplete uint32) {
	files = map[string][]byte{}
	names, incomplete := listDeviceSetFiles(dir)

	for _, name := range names {
		content, isIntact := readSensorRecords(filepath.Join(dir, name))
		if !isIntact {
			incomplete++
		}
		if len(content) > 0 {
			files[name] = content
		}
	}
	return files, incomplete
}

// listDeviceSetFiles lists the files of device sets below dir, and counts the folders that it
// cannot read.
func listDeviceSetFiles(dir string) (names []string, unreadable uint32) {
	// WalkDir cannot fail, because the callback always returns nil.
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			unreadable++
		case strings.HasPrefix(entry.Name(), devicesPrefix) && !strings.HasSuffix(name, disk.TempSuffix):
			names = append(names, name)
		}
		return nil
	})
	return names, unreadable
}

// readSensorRecords returns the newest record of each sensor in a device set's file, without events
// and encoded as in that file. isIntact is false if any part of the file was damaged or unreadable.
func readSensorRecords(path string) (content []byte, isIntact bool) {
	sensors := map[string]*fleetv1.CatalogDevice{}
	file := recordFile{path: path}
	damaged, err := file.scanRecords(func(d *fleetv1.CatalogDevice, _ recordSpan) {
		// A later record replaces the earlier ones. One with neither a sensor nor desired settings
		// means that there is nothing to back up for this device.
		if d.GetInventory().GetSensor() == nil && d.GetDesired() == nil {
			delete(sensors, d.GetId())
			return
		}
		d.Events = nil
		sensors[d.GetId()] = d
	})
	isIntact = !damaged && err == nil

	for _, id := range slices.Sorted(maps.Keys(sensors)) {
		content, err = appendRecord(content, sensors[id])
		if err != nil {
			return nil, false
		}
	}
	return content, isIntact
}
