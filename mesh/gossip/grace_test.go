package gossip

import (
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh/identity"
)

func TestAStrandedMemberShowsADeathOnlyIfItLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := testKey(1, 1).ID()
		table := newPeerTable(testKey(1, 0).ID(), identity.MeshID{1}, func(identity.NodeID) bool { return true })
		table.setPeers([]identity.NodeID{id})
		table.setGraceEnabled(true)
		shows := func(online bool, since time.Time) {
			t.Helper()
			if m := table.displayedMembers()[0]; m.Online != online || !m.Since.Equal(since) {
				t.Errorf("it is shown as %+v, want %t since %s", m, online, since)
			}
		}
		came := time.Now()
		table.setOnline(id, true, came)
		time.Sleep(time.Minute)
		table.setOnline(id, false, time.Now())
		time.Sleep(gracePeriod - time.Second)
		shows(true, came)
		table.setOnline(id, true, time.Now())
		time.Sleep(time.Minute)
		shows(true, came)

		went := time.Now()
		table.setOnline(id, false, went)
		<-table.watchChanges()
		shows(false, went)

		table.setOnline(id, true, time.Now())
		table.setGraceEnabled(false)
		table.setOnline(id, false, time.Now())
		shows(false, time.Now())
	})
}
