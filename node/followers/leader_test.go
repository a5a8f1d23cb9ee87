package followers_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/followers"
	"warren/node/host/hosttest"
)

func TestDevicesHearOnlyOfALastingChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &mesh{World: hosttest.New(t), t: t, sent: map[string][]*warrenv1.View{}}
		m.hub = followers.New(followers.Config{
			Self: m.Self, View: m.View, Presence: heartbeat.NewTable(m.Log().Mesh()), Checkpoints: func() []*warrenv1.Statement { return nil },
		})
		device, relay := m.Device("device", "device"), m.Device("relay", "relay")
		lead := func(id identity.NodeID) { m.Merge(&warrenv1.View{FromSequence: m.Log().Len(), Leader: id[:]}) }
		told := func(what string, within time.Duration, want identity.NodeID) {
			t.Helper()
			sent := m.reaches(what, within, 2)["device"]
			if len(sent) != 1 || identity.NodeID(sent[0].GetLeader()) != want {
				t.Errorf("after %s the device was sent %v, want one message with the leader %s", what, sent, want)
			}
		}
		var nobody identity.NodeID
		first, second := m.Self, m.Node("second").ID()
		lead(first)
		ctx, cancel := context.WithCancel(t.Context())
		defer m.running.Wait()
		defer cancel()
		m.running.Go(func() { _ = m.hub.Run(ctx) })
		synctest.Wait()
		m.follow(ctx, device, relay.ID)
		m.follow(ctx, relay) // it wants everything
		told("following", time.Second, first)

		for range 20 { // longer than a beat
			for _, leader := range []identity.NodeID{nobody, second, nobody, first} {
				lead(leader)
				m.reaches("an election", followers.LeaderSettles/2, 1)
			}
		}
		lead(nobody)
		told("a lasting loss of the leader", followers.LeaderSettles+time.Second, nobody)
		lead(second)
		told("its end", time.Second, second)
		lead(first)
		told("a lasting change", followers.LeaderSettles+time.Second, first)
	})
}
