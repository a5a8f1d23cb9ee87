package store

import (
	"fmt"
	"math"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

const loadCount = "sum(count_over_time(warren_load1[30d]))"

func TestThreeDaysLateArriveOnce(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	backlog := minutes(1, 73*60)
	c.deliver("01", backlog[:1000]...)
	m.pass(time.Second) // the receipt was lost
	c.deliver("01", backlog[:2000]...)
	c.restart()
	if got := c.deliver("01"); got != base+2000 {
		t.Errorf("after a restart the receipt is for entry %d, want 2000", got-base)
	}
	m.pass(time.Second)
	c.deliver("01", backlog...)
	c.want(loadCount, "4380")
	c.want("sum(resets(warren_load1[4d]))", "0")
	c.want("sum(warren_load1 offset 72h)", "60")

	m.pass(time.Minute)
	_, err := c.Deliver(t.Context(), batch("01", 2, minutes(1, 1)...))
	m.must(err)
	c.want(loadCount, "4381")
}

func TestDeliveryGoesOnAfterSeriesLeftMemory(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	c.deliver("01", minutes(1, 5)...)
	m.pass(6 * time.Hour)
	m.must(c.db.Compact(t.Context()))
	c.deliver("01", minutes(6, 6)...)
	c.want(loadCount, "6")
}

func TestWrongClocks(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	c.deliver("02", entry(1, time.Minute, fleet.Sample{Name: series.Time, Value: float64(m.clock.Unix() - 60 + 86400)}))
	c.want("sum(warren_clock_offset_seconds)", "86400")
	c.want("sum(time() - timestamp(warren_clock_offset_seconds))", "61")

	m.pass(24 * time.Hour) // the controller's own
	c.deliver("01", minutes(1, 1)...)
	m.pass(-24 * time.Hour)
	c.deliver("01", minutes(2, 2)...)
	c.want("sum(warren_load1)", "2")
}

func TestOnlyAFreshReadingEndsASeries(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	failed := func(name string) fleet.Sample {
		return fleet.Sample{Name: series.ServiceFailed, LabelValue: name, Value: 1}
	}
	c.deliver("01", entry(1, time.Minute, failed("cron"), failed("nginx")), entry(2, 0, failed("nginx")))
	m.pass(time.Minute)
	c.restart()
	c.want("sum by (service) (warren_service_failed)", `{service="nginx"} => 1`)
	c.deliver("01", entry(3, 0))
	c.want("warren_service_failed", "")
}

func TestBadEntriesBlockNoOthers(t *testing.T) {
	c := newMesh(t).add()
	ancient := entry(2, 0, fleet.Sample{Name: series.Load1})
	ancient.AgeMs = math.MaxUint64
	if got := c.deliver("01", &fleetv1.Entry{Sequence: 1, Body: []byte{0xff}}, ancient); got != 2 {
		t.Errorf("the receipt is %d, want 2", got)
	}
	c.deliver("01", minutes(1, 1)...)
	c.want(loadCount, "1")
	c.wantProblem("web sent a reading that was dropped")
	for _, id := range []string{"03", "99", writtenOwner} {
		if _, err := c.Deliver(t.Context(), batch(id, 1, minutes(1, 1)...)); err == nil {
			t.Errorf("samples of %s were taken", id)
		}
	}
}

func TestChurnAndFloodsAreBounded(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	var churn []*fleetv1.Entry
	for i := range uint64(maxSeries + 100) {
		churn = append(churn, entry(i+1, time.Minute, fleet.Sample{Name: series.DiskFree, LabelValue: fmt.Sprint(i)}))
	}
	c.deliver("01", churn...)
	c.want("count(last_over_time(warren_disk_free_bytes[1h]))", fmt.Sprint(maxSeries))
	c.wantProblem("web has more than 1000 series")
	m.pass(4 * time.Hour)
	c.deliver("01", entry(5000, 0, fleet.Sample{Name: series.DiskFree, LabelValue: "/new"}))
	c.want("count(warren_disk_free_bytes)", "1")

	flood := batch("02", 1)
	for i := range uint64(sampleBurst/entryCost + 1) {
		flood.Entries = append(flood.Entries, &fleetv1.Entry{Sequence: i + 1, AgeMs: math.MaxInt64})
	}
	if _, err := c.Deliver(t.Context(), flood); connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("a flood gave %v", err)
	}
	c.wantProblem("db sends too many samples")
	c.deliver("01", minutes(1, 1)...)
	m.pass(time.Second)
	c.deliver("02", minutes(1, 1)...)
	c.want(loadCount, "2")

	for i := range uint64(streamBurst + 1) {
		if _, err := c.Deliver(t.Context(), batch("01", 2+i)); (err != nil) != (i == streamBurst) {
			t.Errorf("new stream %d gave %v", i, err)
		}
	}
}
