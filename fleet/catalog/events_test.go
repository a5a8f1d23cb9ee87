package catalog

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// sendEvents delivers n events of web, whose subjects are numbered by their sequence.
func (c controller) sendEvents(n int, age time.Duration, kind, summary string) {
	sent := c.send("web", fleet.Events, 1)
	var entries []*fleetv1.Entry
	for i := sent + 1; i <= sent+n; i++ {
		entries = append(entries, entry(uint64(i), age, &fleetv1.Event{Kind: kind, Subject: fmt.Sprintf("pkg%05d", i), Summary: summary}))
	}
	c.send("web", fleet.Events, 1, entries...)
}

// wantEvents compares how many events match, and how long ago the last was dropped. 0 is never.
func (c controller) wantEvents(what string, req *fleetv1.EventsRequest, total int, dropped time.Duration) {
	c.t.Helper()
	got := must(c.as("admin").Events(c.t.Context(), req))
	var age time.Duration
	if got.GetDroppedUntil() != 0 {
		age = time.Since(time.UnixMilli(got.GetDroppedUntil()))
	}
	if int(got.GetTotal()) != total || age != dropped {
		c.t.Errorf("%s: %d events, and the last was dropped %s ago; want %d and %s", what, got.GetTotal(), age, total, dropped)
	}
}

func TestChangesAreKeptByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.sendEvents(1200, time.Hour, "package.changed", "")
		c.sendEvents(1200, time.Minute, "service.added", "")
		same(t, "events", len(c.events("admin")), 2400)
		c.wantEvents("the first package", &fleetv1.EventsRequest{Text: "pkg00001"}, 1, 0)
		c.wantEvents("a period", &fleetv1.EventsRequest{Until: time.Now().Add(-time.Minute).UnixMilli()}, 1200, 0)
		last := must(c.as("admin").Events(t.Context(), &fleetv1.EventsRequest{Offset: 2399}))
		same(t, "the last page", []any{len(last.GetEvents()), last.GetEvents()[0].GetEvent().GetSubject(), last.GetMore()}, []any{1, "pkg00001", false})

		c.sendEvents(1, 0, "package.changed", "")
		held := must(c.readLane("web", fleet.Events))
		for _, e := range held.GetEvents()[:1200] {
			e.Time -= (401 * 24 * time.Hour).Milliseconds()
		}
		if err := c.writeFile(c.lanePath("web", fleet.Events), held); err != nil {
			t.Fatal(err)
		}
		c.sendEvents(1, 0, "package.changed", "")
		c.wantEvents("after 401 days", &fleetv1.EventsRequest{Text: "package"}, minKeptEvents, 401*24*time.Hour+time.Hour)
	})
}

func TestAListFromWhichEventsWereDroppedSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.sendEvents(minKeptEvents, 3*time.Hour, fleet.LoginFailed, "")
		c.wantEvents("a class that is just full", &fleetv1.EventsRequest{}, minKeptEvents, 0)
		c.sendEvents(1, 2*time.Hour, fleet.LoginFailed, "")
		c = c.open("a", c.dir)
		c.wantEvents("logins", &fleetv1.EventsRequest{}, minKeptEvents, 3*time.Hour)
		c.wantEvents("later logins", &fleetv1.EventsRequest{Since: time.Now().Add(-2 * time.Hour).UnixMilli()}, 1, 0)
		c.wantEvents("changes", &fleetv1.EventsRequest{WithoutLogins: true}, 0, 0)

		c.sendEvents(5000, time.Hour, "service.added", strings.Repeat("x", maxText))
		flood := must(c.as("admin").Events(t.Context(), &fleetv1.EventsRequest{WithoutLogins: true}))
		if n := flood.GetTotal(); n <= minKeptEvents || n >= 5000 || flood.GetDroppedUntil() != time.Now().Add(-time.Hour).UnixMilli() {
			t.Errorf("of a flood of changes %d are kept, and the last was dropped at %d", n, flood.GetDroppedUntil())
		}
	})
}

func TestAFullClassInAnOlderFileCountsAsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.sendEvents(minKeptEvents, time.Hour, "package.changed", "")
		held := must(c.readLane("web", fleet.Events))
		held.DroppedUntil = nil
		if err := c.writeFile(c.lanePath("web", fleet.Events), held); err != nil {
			t.Fatal(err)
		}
		c.wantEvents("as it was stored", &fleetv1.EventsRequest{}, minKeptEvents, time.Hour)
		c.sendEvents(1, 0, "package.changed", "")
		c.wantEvents("after another event", &fleetv1.EventsRequest{}, minKeptEvents+1, time.Hour)
	})
}
