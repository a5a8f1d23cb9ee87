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
		table.apply([]identity.NodeID{id})
		table.setPatient(true)
		shows := func(online bool, since time.Time) {
			t.Helper()
			if m := table.picture()[0]; m.Online != online || !m.Since.Equal(since) {
				t.Errorf("it is shown as %+v, want %t since %s", m, online, since)
			}
		}
		came := time.Now()
		table.mark(id, true, came)
		time.Sleep(time.Minute)
		table.mark(id, false, time.Now())
		time.Sleep(grace - time.Second)
		shows(true, came)
		table.mark(id, true, time.Now())
		time.Sleep(time.Minute)
		shows(true, came)

		went := time.Now()
		table.mark(id, false, went)
		<-table.watch()
		shows(false, went)

		table.mark(id, true, time.Now())
		table.setPatient(false)
		table.mark(id, false, time.Now())
		shows(false, time.Now())
	})
}
