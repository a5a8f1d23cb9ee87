package desk

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestMailNeedsAServer(t *testing.T) {
	for file, want := range map[string]bool{"receivers: []": false, "smtp: {server: 'mail.example:587'}": true} {
		roster := fleet.NewRoster(&fleetv1.Roster{Documents: []*fleetv1.Document{{Kind: fleet.ReceiversDocument, Body: []byte(file)}}})
		if got := mayMail(roster); got != want {
			t.Errorf("%s: got %v", file, got)
		}
	}
}
