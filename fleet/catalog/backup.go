package catalog

import (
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
	names, _ := fs.Glob(os.DirFS(dir), "*/"+devicesPrefix+"*") // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, disk.TempSuffix) {
			continue
		}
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

// sensorFile returns the newest record of each sensor in a file of many devices.
func sensorFile(path string) (content []byte, whole bool) {
	sensors := map[string]*fleetv1.CatalogDevice{}
	whole = true
	var end int64
	file := recordFile{path: path}
	// Bytes after the last record are no damage: they were never acknowledged, or are being written.
	_, err := file.open(func(d *fleetv1.CatalogDevice, at recordPlace) {
		if at.offset != end {
			whole = false
		}
		end = at.offset + at.size
		if d.GetInventory().GetSensor() == nil {
			delete(sensors, d.GetId())
			return
		}
		d.Events = nil
		sensors[d.GetId()] = d
	})
	if err != nil {
		whole = false
	}
	for _, id := range slices.Sorted(maps.Keys(sensors)) {
		content, err = appendRecord(content, sensors[id])
		if err != nil {
			return nil, false
		}
	}
	return content, whole
}
