package book

import (
	"time"

	"warren/feature/register/value"
)

// Join is the admission of a machine to the mesh.
type Join struct {
	// Device is the machine's ID.
	Device string
	Time   time.Time
	// Sequence is the position of the admission in the trust log.
	Sequence uint64
}

// JoinLookup returns the admission of the customer's machine that used an invite, even if the
// machine has been revoked since. It returns the zero Join if no such machine exists.
type JoinLookup func(invite, customer string) Join

// receiveLoans marks each shipped loan as received once a machine has joined with the loan's
// invite. The result maps the ID of each such machine to the index of the lent component in c.rows.
// If a component was lent several times, the latest join counts.
func (c *contents) receiveLoans(findJoin JoinLookup) (lentByDevice map[string]int32) {
	latestByComponent := map[int32]Join{}
	for i := range c.rows {
		loan := &c.rows[i]
		if findJoin == nil || loan.Table != Loans || loan.Get("invite") == "" {
			continue
		}
		join := findJoin(loan.Get("invite"), loan.Customer)
		if join.Device == "" {
			continue
		}

		if loan.Get("state") == "shipped" {
			loan.Fields = loan.With(map[string]string{"state": "received", "received": value.DateOf(join.Time.Local()).String()})
		}

		// Remember the join for the lent component, provided that it is a component of the loan's
		// customer.
		id, _ := ParseID(loan.Get("component"))
		index, ok := c.indexByID[id]
		if !ok || c.rows[index].Table != Components || c.rows[index].Customer != loan.Customer {
			continue
		}
		if join.Sequence > latestByComponent[index].Sequence {
			latestByComponent[index] = join
		}
	}

	lentByDevice = map[string]int32{}
	for index, join := range latestByComponent {
		lentByDevice[join.Device] = index
	}
	return lentByDevice
}
