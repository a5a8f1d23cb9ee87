package store

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

func TestSamplesStayWithTheEarlierCustomer(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	c.deliver("01", minutes(1, 10)...)
	c.deliver("01", entry(base+11, 0, fleet.Sample{Name: series.DiskFree, LabelValue: "/north", Value: 1}))
	m.pass(time.Minute)
	m.machines[0] = &fleetv1.Machine{Id: "01", Name: "web", Customer: "south", Moves: []*fleetv1.CustomerMove{{Time: m.clock.UnixMilli(), From: "north"}}}
	m.pass(3 * time.Minute)
	c.deliver("01", minutes(12, 13)...)

	for count, customers := range map[string][]string{"2": {"south"}, "12": {"north", "south"}} {
		reader := &fleetv1.Reader{Name: "sue", Machines: []string{"01"}, Confined: true, Customers: customers}
		scope := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{reader}}).ScopeOf("sue")
		if got := c.eval(scope, "sum(count_over_time(warren_load1[1h]))"); got != count {
			t.Errorf("a technician of %v reads %s samples, want %s", customers, got, count)
		}
		q, err := c.Queryable(scope).Querier(0, m.clock.UnixMilli())
		m.must(err)
		mounts, _, err := q.LabelValues(t.Context(), "mount", nil, labels.MustNewMatcher(labels.MatchEqual, nameLabel, series.DiskFree))
		m.must(err)
		m.must(q.Close())
		if slices.Contains(mounts, "/north") != slices.Contains(customers, "north") {
			t.Errorf("a technician of %v finds the mounts %v", customers, mounts)
		}
	}
	c.want("sum(count_over_time(warren_load1[1h]))", "12")
}
