package node

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/plan"
)

func TestThePictureIsMadeAgainOnlyAfterAChange(t *testing.T) {
	peer := identity.NodeID{1}
	pooled := &plan.Plan{Mesh: mesh.Config{Peers: []mesh.Peer{{ID: peer}}}, Pool: &plan.Pool{}}
	sources := pictureSources{plan: pooled, table: heartbeat.NewTable(identity.MeshID{})}
	gossiped := []gossip.Member{{ID: peer, Since: time.Now()}}

	var cache pictureCache
	expect := func(when string, online bool) {
		t.Helper()
		if got := cache.current(sources, gossiped); got[0].Online != online {
			t.Errorf("%s the picture has %+v", when, got)
		}
		if allocations := testing.AllocsPerRun(10, func() { cache.current(sources, gossiped) }); allocations > 0 {
			t.Errorf("%s each reading allocates %.0f times", when, allocations)
		}
	}

	expect("at first", false)
	sources.table.Take([]*warrenv1.MemberPresence{{Node: peer[:], Online: true, Since: 1}})
	expect("after a controller's word", true)
	sources.stranded = true
	expect("without a controller", false)
	sources.stranded = false
	expect("with a controller again", true)
	sources.stranded = true
	expect("without a controller again", false)
	gossiped = []gossip.Member{{ID: peer, Online: true, Since: time.Now()}}
	expect("after news from gossip", true)
}
