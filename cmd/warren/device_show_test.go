package main

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestDescriptionShowsWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	a := &app{}
	a.out = &out
	err := a.printDescription(description{DescribeResponse: &fleetv1.DescribeResponse{
		Hit: &fleetv1.SearchHit{
			InventoryState: fleetv1.InventoryState_INVENTORY_STATE_REPORTED,
			Summary:        &fleetv1.DeviceSummary{Readings: &fleetv1.LatestReadings{Disk: &fleetv1.DiskReading{Free: 60e9, Size: 2e12}}},
		},
		Inventory: &fleetv1.Inventory{
			Antivirus:    &fleetv1.Antivirus{Name: "ClamAV"},
			Certificates: []*fleetv1.WatchedCertificate{{Path: "/a.pem", Subject: "example.org", NotAfter: 1e12}},
			Backups:      []*fleetv1.WatchedBackup{{Path: "/db", Time: 1e12}, {Path: "/mail"}},
		},
	}})
	for _, want := range []string{
		"ClamAV without signatures", "60.0 GB of 2.0 TB free", "certificate /a.pem: example.org, valid until 2001-09-",
		"backup /db: last written 2001-09-", "backup /mail: none found",
	} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("no %q (%v) in:\n%s", want, err, &out)
		}
	}
}
