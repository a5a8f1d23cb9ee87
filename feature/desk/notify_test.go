package desk

import (
	"testing"
	"time"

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

func TestAControllerThatDoesNotSendWarnsOfANotificationThatIsStuck(t *testing.T) {
	p := progress{since: time.Now()}
	if got := p.trouble(p.since.Add(time.Second)); got != "" {
		t.Errorf("a new notification gives the warning %q", got)
	}
	late := p.since.Add(2 * stuckAfter)
	if p.trouble(late) == "" {
		t.Error("an old notification gives no warning")
	}
	p.done = true
	if got := p.trouble(late); got != "" {
		t.Errorf("a notification that was sent gives the warning %q", got)
	}
}
