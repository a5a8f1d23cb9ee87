package trust

import (
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Move is a change of a machine's customer.
type Move struct {
	// Time is when the change was signed, by the signer's clock.
	Time time.Time
	// From is the code of the customer that the machine had until then; empty for none.
	From string
}

// Moves returns the moves of each machine that has any, oldest first. Another spelling of the same
// customer is not a move. Moves reads all changes, so cache the result until LastChange differs.
func (l *Log) Moves() map[identity.NodeID][]Move {
	moves := map[identity.NodeID][]Move{}
	labels := map[identity.NodeID]string{}
	for _, s := range l.Changes(0) {
		var change warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &change) != nil {
			continue // a verified change always decodes
		}

		for _, member := range change.GetMembers() {
			original, known := l.devices.get(member.GetNode())
			if member.Customer == nil || !known {
				continue
			}

			before, changed := labels[original.ID]
			if !changed {
				before = original.Customer
			}
			labels[original.ID] = member.GetCustomer()
			if from := identity.CustomerCode(before); from != identity.CustomerCode(member.GetCustomer()) {
				moves[original.ID] = append(moves[original.ID], Move{Time: time.UnixMilli(change.GetTime()), From: from})
			}
		}
	}
	return moves
}
