package catalog

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/disk"
)

func TestABackupHasTheNewestRecordOfEachSensor(t *testing.T) {
	t.Parallel()
	record := func(id, area string) *fleetv1.CatalogDevice {
		return &fleetv1.CatalogDevice{Id: id, Inventory: &fleetv1.Inventory{Area: area, Sensor: &fleetv1.Sensor{}}}
	}
	dir := t.TempDir()
	const name = "broker/devices-mqtt"
	sensors := recordFile{path: filepath.Join(dir, name)}
	places, err := sensors.appendRecords([]*fleetv1.CatalogDevice{
		record("a", "cellar"), record("b", "hall"), record("c", "roof"), record("a", "vault"), {Id: "b", Removed: &fleetv1.CatalogMark{}},
	})
	if err != nil {
		t.Fatal(err)
	}
	machines := recordFile{path: filepath.Join(dir, "cloud", "devices-aws")}
	if _, err := machines.appendRecords([]*fleetv1.CatalogDevice{{Id: "vm", Inventory: &fleetv1.Inventory{}}}); err != nil {
		t.Fatal(err)
	}
	expect := func(when string, wantIncomplete uint32, wantAreas ...string) {
		t.Helper()
		files, incomplete := SensorFiles(dir)
		restored := recordFile{path: filepath.Join(t.TempDir(), name)}
		if err := disk.Save(restored.path, files[name]); err != nil {
			t.Fatal(err)
		}
		var areas []string
		_, err := restored.scanRecords(func(d *fleetv1.CatalogDevice, _ recordSpan) { areas = append(areas, d.GetInventory().GetArea()) })
		if err != nil || len(files) != 1 || incomplete != wantIncomplete || !slices.Equal(areas, wantAreas) {
			t.Errorf("%s: %d files, %d incomplete, areas %v, error %v", when, len(files), incomplete, areas, err)
		}
	}
	expect("with whole files", 0, "vault", "roof")

	content, err := os.ReadFile(sensors.path)
	if err != nil {
		t.Fatal(err)
	}
	content[places[2].offset+recordHeaderSize] ^= 1
	if err := disk.Save(sensors.path, content); err != nil {
		t.Fatal(err)
	}
	expect("with a damaged record", 1, "vault")
}
