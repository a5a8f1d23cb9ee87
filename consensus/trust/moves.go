package trust

import (
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Move is a change of a machine's customer.
type Move struct {
	// Time is by the signer's clock.
	Time time.Time
	// From is the code of the customer that the machine had until then; empty for none.
	From string
}

// Moves gives the moves of each machine that has any, oldest first. Another spelling of the same
// customer is no move. It reads all changes, so keep the result until LastChange differs.
func (l *Log) Moves() map[identity.NodeID][]Move {
	moves := map[identity.NodeID][]Move{}
	labels := map[identity.NodeID]string{}
	for _, s := range l.Changes(0) {
		var change warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &change) != nil {
			continue // a verified change always decodes
		}
		for _, member := range change.GetMembers() {
			first, known := l.devices.get(member.GetNode())
			if member.Customer == nil || !known {
				continue
			}
			before, changed := labels[first.ID]
			if !changed {
				before = first.Customer
			}
			labels[first.ID] = member.GetCustomer()
			if from := identity.CustomerCode(before); from != identity.CustomerCode(member.GetCustomer()) {
				moves[first.ID] = append(moves[first.ID], Move{Time: time.UnixMilli(change.GetTime()), From: from})
			}
		}
	}
	return moves
}
