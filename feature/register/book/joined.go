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

// Joins returns the admission of the customer's machine that used an invite, even if the machine
// was revoked since. It returns the zero Join if no such machine exists.
type Joins func(invite, customer string) Join

// receiveLoans marks each shipped loan as received once a machine has joined with its invite. It
// returns the index of the lent component for each such machine, by the machine's ID. If a
// component was lent several times, the latest join counts.
func (c *contents) receiveLoans(joins Joins) (lent map[string]int32) {
	latestByComponent := map[int32]Join{}
	for i := range c.rows {
		loan := &c.rows[i]
		if joins == nil || loan.Table != Loans || loan.Get("invite") == "" {
			continue
		}
		join := joins(loan.Get("invite"), loan.Customer)
		if join.Device == "" {
			continue
		}
		if loan.Get("state") == "shipped" {
			loan.Fields = loan.With(map[string]string{"state": "received", "received": value.DateOf(join.Time.Local()).String()})
		}
		id, _ := ParseID(loan.Get("component"))
		index, ok := c.indexByID[id]
		if !ok || c.rows[index].Table != Components || c.rows[index].Customer != loan.Customer {
			continue
		}
		if join.Sequence > latestByComponent[index].Sequence {
			latestByComponent[index] = join
		}
	}
	lent = map[string]int32{}
	for index, join := range latestByComponent {
		lent[join.Device] = index
	}
	return lent
}
