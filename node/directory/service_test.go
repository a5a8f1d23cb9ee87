package directory

import (
	"testing"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestABriefHitHasWhatTheListShows(t *testing.T) {
	brief := &fleetv1.DeviceSummary{
		Node: "id", LastSeen: 7, Users: []string{"ann"},
		Readings:  &fleetv1.LatestReadings{Time: 6, FullestDisk: &fleetv1.DiskReading{Mount: "/"}},
		Inventory: &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{Name: "debian"}, Updates: &fleetv1.Updates{Security: 2}},
	}
	whole := proto.CloneOf(brief)
	whole.Ips = []string{"192.0.2.1"}
	whole.Readings.Load = new(0.5)
	whole.Inventory.AgentVersion = "1.0"
	record := &fleetv1.DeviceRecord{Id: "id"}

	if got := briefHit(&fleetv1.SearchHit{Record: record, Summary: whole}); !proto.Equal(got, &fleetv1.SearchHit{Summary: brief}) {
		t.Errorf("the brief hit is %v", got)
	}
	if got := briefHit(&fleetv1.SearchHit{Record: record}); got.GetSummary() != nil {
		t.Errorf("a device without access has the summary %v", got.GetSummary())
	}
}
