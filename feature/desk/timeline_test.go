package desk

import (
	"testing"

	deskv1 "warren/api/warren/desk/v1"
)

func TestSessionsDoNotReorderMisdatedEvents(t *testing.T) {
	timeline := []*deskv1.TicketEvent{{Kind: "opened", Time: 10}, {Kind: "answer", Time: 9000}, {Kind: "closed", Time: 30}}
	for _, e := range []*deskv1.TicketEvent{{Kind: "late", Time: 40}, {Kind: "early", Time: 5}} {
		timeline = insertByTime(timeline, e)
	}

	var got string
	for _, e := range timeline {
		got += e.GetKind() + " "
	}
	if got != "opened early answer closed late " {
		t.Error(got)
	}
}
