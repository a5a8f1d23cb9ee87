package notify

import (
	"fmt"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/programs/telemetry/alert/rule"
)

// sealedSingly is a roster with a file as an admin's machine would store it.
func sealedSingly(t *testing.T, text string) *fleetv1.Roster {
	t.Helper()
	file, err := receivers.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	secrets, _ := file.Hide([]byte("key"))
	if text, err = file.Text(); err != nil || strings.Contains(text, "SECRET") {
		t.Fatal(text, err)
	}
	r := rosterWith(text)
	for name, body := range secrets {
		r.Documents = append(r.Documents, &fleetv1.Document{Kind: fleet.ReceiverSecretDocument, Name: name, Body: body})
	}
	return r
}

func TestEverySecretIsSealedSingly(t *testing.T) {
	for _, text := range []string{everything, oauthClientFile} {
		r := sealedSingly(t, text)
		if s, result := parseFile(r.Documents[0].Body, parserEnv{secrets: secretsOf(fleet.NewRoster(r))}); s == nil {
			t.Error(result)
		}
	}
}

func TestTheSenderRefusesASecretForAnotherDestination(t *testing.T) {
	host, requests := listen(t)
	elsewhere, _ := listen(t)
	r := sealedSingly(t, "receivers: [{name: desk, webhook: 'http://"+host+"/SECRET', token: SECRET}]")
	c := alone(t, deskOnly)
	r.Documents[0].Revision = 2
	c.Apply(fleet.NewRoster(r))
	admin := c.as(t, fleet.CallerHeader, "ann")
	if _, err := admin.Test(t.Context(), &fleetv1.TestReceiversRequest{}); err != nil {
		t.Fatal(err)
	}
	got := <-requests
	contains(t, got.URL.Path+" "+got.Header.Get("Authorization"), "/SECRET Bearer SECRET")

	shown := r.Documents[0].Body
	for name, allowed := range map[string]bool{"ann": true, "bob": false} {
		result, err := c.as(t, fleet.CallerHeader, name).Check(t.Context(), &fleetv1.CheckReceiversRequest{Text: shown, Placeholders: true})
		if err != nil || (len(result.GetErrors()) == 0) != allowed {
			t.Errorf("%s checks the shown file: %v, %v", name, result, err)
		}
	}
	moved := rosterWith(strings.Replace(string(shown), host, elsewhere, 1))
	moved.Documents[0].Revision = 3
	moved.Documents = append(moved.Documents, r.Documents[1:]...)
	c.Apply(fleet.NewRoster(moved))
	contains(t, fmt.Sprint(c.failures()), "sends no notifications", "was given for another server")
}

func TestAnAliasDoesNotCarryASecretElsewhere(t *testing.T) {
	r := sealedSingly(t, everything)
	text := strings.Replace(string(r.Documents[0].Body), "password: <", "password: &it <", 1) + "  - {to: desk, timezone: *it}\n"
	if s, result := parseFile([]byte(text), parserEnv{secrets: secretsOf(fleet.NewRoster(r))}); s != nil || strings.Contains(result.String(), "SECRET") {
		t.Error(result)
	}
}

func TestACustomersReceiverHearsNothingOfAnother(t *testing.T) {
	s, _ := mustParse(t, deskOnly+"    customer: acme-gmbh\n  - {to: desk, alert: DiskFull}\n  - {to: desk, site: HQ}")
	outage := &fleetv1.Alert{Name: rule.MachineDown, Summary: "theirs", Site: "marker/HQ", Machines: []*fleetv1.AlertMachine{
		{Device: "till", Customer: "ACME GmbH"}, {Device: "marker-1", Customer: "marker", Site: "marker/HQ"},
	}}
	got := fmt.Sprint(s.receivers[0].routedNotice(outage, time.Now()))
	contains(t, got, "till is down")
	if strings.Contains(got, "marker") {
		t.Error(got)
	}
	s, _ = mustParse(t, deskOnly+"    customer: acme\n    site: HQ")
	if s.receivers[0].routedNotice(&fleetv1.Alert{Customer: "acme", Site: "acme/HQ"}, time.Now()) == nil {
		t.Error("a site is not found by its short name beside its customer")
	}
}

func TestGerman(t *testing.T) {
	defaults, err := rule.Parse([]byte(rule.Defaults))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range defaults.Rules {
		if _, known := germanRules()[r.Alert]; r.Alert != "" && !known {
			t.Errorf("%s has no German words", r.Alert)
		}
	}
	s, _ := mustParse(t, "receivers: [{name: desk, webhook: 'http://a.invalid/', language: de}]\nroutes: [to: desk]")
	m := &message{language: s.receivers[0].language, alerts: []*notice{s.receivers[0].routedNotice(fires("disk", func(a *fleetv1.Alert) {
		a.DefaultRule = true
		a.Thing = "/srv"
		a.Value = 0.855
		a.Threshold = &fleetv1.Adjustment{On: "site", Value: new(80.0)}
		a.ThresholdUnit = "%"
	}), time.Now())}}
	contains(t, m.subjectLine()+m.formatBody(maxMailText), "AUSGELÖST: DiskFull auf web-1", "web-1: Datenträger /srv ist zu 86 % belegt (Schwellenwert 80%, festgelegt für diesen Standort)", "Was zu tun ist: Löschen")
}
