package notify

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

const mailToJo = "receivers: [{name: jo, mail: jo@example.com}]\n"

func withAcmeFile(mesh, acme string) *fleet.Roster {
	r := rosterWith(mesh)
	r.Documents = append(r.Documents, &fleetv1.Document{Kind: fleet.CustomerReceiversDocument, Name: "acme", Revision: 1, Body: []byte(acme)})
	return fleet.NewRoster(r)
}

func TestEscalation10AManagerRoutesOtherAlerts(t *testing.T) {
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings)
	for file, reason := range map[string]string{
		mailToJo + "routes: [{to: jo, customer: [acme, beta]}]":   "another customer",
		"receivers: [{name: jo, webhook: 'http://127.0.0.1:1/'}]": `unknown key "webhook"`,
		"heartbeat: http://127.0.0.1:1/":                          `unknown key "heartbeat"`,
		"smtp: {server: '127.0.0.1:1', from: warren@example.com}": `unknown key "smtp"`,
	} {
		c.Apply(withAcmeFile(sink.settings, file))
		contains(t, strings.Join(c.failures(), "\n"), reason)
	}

	c.Apply(withAcmeFile(sink.settings, mailToJo+"routes: [{to: jo}]"))
	alert := func(name, customer, summary string) *fleetv1.Alert {
		return fires(summary, func(a *fleetv1.Alert) {
			a.Name = name
			a.Customer, a.Summary = customer, summary
		})
	}
	c.Notify([]*fleetv1.Alert{
		alert("DiskFull", "acme", "their own"), alert("DiskFull", "beta", "hidden customer"),
		alert("DiskFull", "", "hidden provider"), alert(rule.Due, "acme", "hidden register"),
	})
	if text := mailText(t, <-sink.mails); !strings.Contains(text, "their own") || strings.Contains(text, "hidden") {
		t.Errorf("the manager is sent:\n%s", text)
	}
	if _, err := c.as(t, fleet.UnfilteredHeader, "1").Mail(t.Context(), &fleetv1.MailReportRequest{Id: "1", Receiver: "acme:jo"}); err == nil {
		t.Error("a report went to a manager's receiver")
	}
}

func TestAShortNameFindsOnlyOneCustomersReceiver(t *testing.T) {
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings)
	r := rosterWith(sink.settings)
	for _, code := range []string{"acme", "beta"} {
		r.Documents = append(r.Documents, &fleetv1.Document{Kind: fleet.CustomerReceiversDocument, Name: code, Revision: 1, Body: []byte(mailToJo)})
	}
	c.Apply(fleet.NewRoster(r))
	found, _, err := service{c.Notifier}.findReceivers("jo", func(r *receiver) bool { return r.customer == "beta" })
	if err != nil || len(found) != 1 || found[0].name != "beta:jo" {
		t.Errorf("the manager of beta finds %v, %v", found, err)
	}
	if _, _, err := (service{c.Notifier}).findReceivers("jo", func(*receiver) bool { return true }); err == nil || !strings.Contains(err.Error(), "several customers") {
		t.Errorf("an admin is told %v", err)
	}
}
