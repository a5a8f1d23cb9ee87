package desk

import (
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/desk/ticket"
	"warren/fleet"
)

func TestMailNeedsAServer(t *testing.T) {
	for file, want := range map[string]bool{"receivers: []": false, "smtp: {server: 'mail.example:587'}": true} {
		roster := fleet.NewRoster(&fleetv1.Roster{Documents: []*fleetv1.Document{{Kind: fleet.ReceiversDocument, Body: []byte(file)}}})
		if got := mayHaveMailServer(roster); got != want {
			t.Errorf("%s: got %v", file, got)
		}
	}
}

func TestADeadlineThatPassesIsAnOccasionHoweverOldTheTicketIs(t *testing.T) {
	o := newOffice(t)
	o.roster.Documents = []*fleetv1.Document{{Kind: fleet.ReceiversDocument}}
	opened := o.write(&event{Kind: ticket.Opened, Title: "The printer jams"})
	deadline := time.UnixMilli(opened.GetDeadline())
	store := must(o.desk.server.openStore())

	for after, want := range map[time.Duration]int64{-time.Minute: 0, time.Minute: opened.GetDeadline(), maxNotifyAge - time.Hour: opened.GetDeadline()} {
		got, listed := o.desk.server.recentTriggers(store, deadline.Add(after))[opened.GetId()]
		if !listed || got.missedDeadline != want {
			t.Errorf("%s after the deadline: got %v, %v", after, got, listed)
		}
	}
	if got := o.desk.server.recentTriggers(store, deadline.Add(maxNotifyAge+time.Hour)); len(got) > 0 {
		t.Errorf("a deadline that the notifier may have forgotten is listed: %v", got)
	}
}
