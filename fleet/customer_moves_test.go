package fleet

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestThePastStaysWithTheCustomerOfThatTime(t *testing.T) {
	// It had no customer, then south, north for a while, and south again.
	m := &fleetv1.Machine{Customer: "South", Moves: []*fleetv1.CustomerMove{{Time: 10}, {Time: 20, From: "south"}, {Time: 30, From: "north"}}}
	south := Scope{Name: "sue", customers: []string{"south"}}
	present := Scope{Name: "ann", everyCustomer: true, PresentCustomer: true}
	for at, customer := range map[int64]string{5: "", 10: "south", 19: "south", 20: "north", 29: "north", 30: "South"} {
		hidden := customer == "north"
		if CustomerAt(m, at) != customer || south.HidesPast(m, at) != hidden || present.HidesPast(m, at) != hidden {
			t.Errorf("at %d the customer is %q, hidden %v", at, CustomerAt(m, at), south.HidesPast(m, at))
		}
		if (Scope{All: true}).HidesPast(m, at) || (Scope{Name: "ann", everyCustomer: true}).HidesPast(m, at) {
			t.Errorf("at %d something is hidden from the rules or from an admin", at)
		}
	}
	if !south.HidesPastSince(m, 0) || south.HidesPastSince(m, 30) {
		t.Error("only periods that begin before the last move have something hidden")
	}
}
