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

// SensorFiles reads the sensors in a catalog's folder for a controller's backup. A sensor's area
// and desired settings are what people have entered, so no device can report them again.
//
// It returns one file for each source, by its path below dir with slashes. A catalog that finds
// such a file at its start has the sensors, without their events and readings. incomplete counts
// the files that were damaged or could not be read. The catalog may be running meanwhile.
func SensorFiles(dir string) (files map[string][]byte, incomplete uint32) {
	files = map[string][]byte{}
	names, incomplete := deviceFiles(dir)
	for _, name := range names {
		content, whole := sensorFile(filepath.Join(dir, name))
		if !whole {
			incomplete++
		}
		if len(content) > 0 {
			files[name] = content
		}
	}
	return files, incomplete
}

// deviceFiles lists the files of device sets below dir, and counts the folders that it cannot read.
func deviceFiles(dir string) (names []string, unread uint32) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error { // it returns no error
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			unread++
		case strings.HasPrefix(entry.Name(), devicesPrefix) && !strings.HasSuffix(name, disk.TempSuffix):
			names = append(names, name)
		}
		return nil
	})
	return names, unread
}

// sensorFile returns the newest record of each sensor in the file of a device set.
func sensorFile(path string) (content []byte, whole bool) {
	sensors := map[string]*fleetv1.CatalogDevice{}
	file := recordFile{path: path}
	damaged, err := file.scan(func(d *fleetv1.CatalogDevice, _ recordSpan) {
		if d.GetInventory().GetSensor() == nil && d.GetDesired() == nil {
			delete(sensors, d.GetId())
			return
		}
		d.Events = nil
		sensors[d.GetId()] = d
	})
	whole = !damaged && err == nil
	for _, id := range slices.Sorted(maps.Keys(sensors)) {
		content, err = appendRecord(content, sensors[id])
		if err != nil {
			return nil, false
		}
	}
	return content, whole
}
