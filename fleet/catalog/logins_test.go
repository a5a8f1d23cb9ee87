package catalog

import (
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestAFloodOfLoginsOrKeysPushesOutNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		flood := []*fleetv1.Entry{admin(1, time.Hour, "eve"), entry(2, time.Hour, &fleetv1.Event{Kind: fleet.LoginAfterFailures})}
		for _, kind := range []string{fleet.LoginSucceeded, fleet.LoginFailed, "ssh_key.added"} {
			for range 2 * minKeptEvents {
				flood = append(flood, entry(uint64(len(flood)+1), 0, &fleetv1.Event{Kind: kind}))
			}
		}
		c.send("web", fleet.Events, 1, flood...)

		countKinds := func(withoutLogins bool) map[string]int {
			kinds := map[string]int{}
			for _, e := range must(c.as("admin").Events(t.Context(), &fleetv1.EventsRequest{Limit: maxEvents, WithoutLogins: withoutLogins})).GetEvents() {
				kinds[e.GetEvent().GetKind()]++
			}
			return kinds
		}
		same(t, "changes", countKinds(true), map[string]int{"admin.added": 1, "ssh_key.added": minKeptEvents})
		same(t, "all events", countKinds(false), map[string]int{
			"admin.added": 1, "ssh_key.added": minKeptEvents, fleet.LoginAfterFailures: 1, fleet.LoginSucceeded: minKeptEvents, fleet.LoginFailed: minKeptEvents,
		})
	})
}
