package heartbeat

import (
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

func TestAMachineThatANewSourceOmitsIsNoLongerOnline(t *testing.T) {
	named, omitted := identity.NodeID{1}, identity.NodeID{2}
	dead, elsewhere := identity.NodeID{3}, identity.NodeID{4}
	up, down := State{Online: true, Since: time.UnixMilli(1)}, State{Since: time.UnixMilli(2)}
	table := NewTable(meshID)
	table.Take([]*warrenv1.MemberPresence{up.Wire(named), up.Wire(omitted), down.Wire(dead), up.Wire(elsewhere)})
	table.Replace([]*warrenv1.MemberPresence{up.Wire(named)}, []identity.NodeID{named, omitted, dead})
	for id, want := range map[identity.NodeID]State{named: up, omitted: {}, dead: down, elsewhere: up} {
		if got := table.Get(id); got != want {
			t.Errorf("machine %d is %+v, want %+v", id[0], got, want)
		}
	}
}
