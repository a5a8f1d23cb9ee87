package presence

import (
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh"
	"warren/mesh/identity"
)

func TestARoundOfPingsIsNotReusedForOtherPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		known := mesh.Peer{ID: identity.NodeID{1}}
		joined := mesh.Peer{ID: identity.NodeID{2}}
		tracker := &Tracker{roundAt: time.Now(), roundPaths: []Path{{ID: known.ID}}}

		if _, ok := tracker.recentRound([]mesh.Peer{known}, nil); !ok {
			t.Error("the same peer is pinged again")
		}
		for _, peers := range [][]mesh.Peer{{known, joined}, {joined}, nil} {
			if _, ok := tracker.recentRound(peers, nil); ok {
				t.Errorf("the round is reused for %d other peers", len(peers))
			}
		}
	})
}
