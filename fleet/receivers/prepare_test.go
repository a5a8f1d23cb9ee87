package receivers

import (
	"fmt"
	"testing"
	"time"

	"warren/internal/outline"
)

func parsed(t *testing.T, text string) *File {
	t.Helper()
	f, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAReceiverKeepsItsStartUnlessItGetsMoreTickets(t *testing.T) {
	const (
		then, now = "2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z"
		mail      = "receivers: [{name: a, mail: a@example.com, tickets: true, tickets_since: 2020-01-01T00:00:00Z}]\n"
	)
	inForce := parsed(t, "receivers: [{name: a, mail: b@example.com, tickets: true, tickets_since: "+then+"}]\nroutes: [{to: a, customer: [acme, bolt]}]")
	for file, want := range map[string]string{
		mail + "routes: [{to: a, customer: acme}]":                             then,
		mail + "routes: [{to: a, customer: [acme, cord]}]":                     now,
		mail + "routes: [{to: a}]":                                             now,
		"receivers: [{name: b, teams: x, tickets: true}]":                      now,
		"receivers: [{name: a, webhook: x, tickets: true}]":                    "",
		"receivers: [{name: a, mail: a@example.com, tickets_since: anything}]": "",
	} {
		f := parsed(t, file)
		f.SetTicketsSince(inForce, time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC))
		if got := f.Items()[1].GetFields()[TicketsSince]; got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

func TestPlacesWithOneMeaningAreStoredAsThat(t *testing.T) {
	places := NewPlaces()
	places.AddDevice("acme/Main Office", "acme")
	places.AddDevice("bolt/Main Office", "bolt")
	places.AddDevice("bolt/Depot", "bolt")
	places.AddDevice("acme/Lab", "acme")
	places.AddDevice("Lab", "")
	places.AddCustomer("acme", "Acme Dental Ltd")

	f := parsed(t, "routes: [{site: [depot, Main Office, Lab, Ulm]}, {site: main-office, customer: acme dental ltd}, {customer: [BOLT, cord]}]")
	f.ResolvePlaces(places)
	got := fmt.Sprintf("%q %q", f.RouteValues("site"), f.RouteValues("customer"))
	if want := `["bolt/Depot" "Main Office" "Lab" "Ulm" "acme/Main Office"] ["acme" "BOLT" "cord"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOutlinesDifferByReceiver(t *testing.T) {
	before := "receivers: [{name: a, desk: true}, {name: b, mail: b@example.com}, {name: c, desk: true}]\nroutes: [{to: [a, b]}]"
	after := "timezone: UTC\nreceivers: [{name: b, mail: b@example.com}, {desk: true, name: a}] # moved\nroutes: [{to: a}, {to: b, severity: [info, warning]}]"
	got := fmt.Sprint(outline.Compare(OutlineOf([]byte(before)), OutlineOf([]byte(after))))
	if want := `[~ receiver b: routes "everything" -> "severity info or warning" - receiver c + settings: timezone "UTC"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAFileThatAliasesBloatHasNoOutline(t *testing.T) {
	if got := OutlineOf([]byte("receivers: [&loop {name: a, mail: *loop}]")); got != nil {
		t.Errorf("got %v", got)
	}
}
