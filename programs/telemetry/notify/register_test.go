package notify

import (
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/telemetry/alert/rule"
)

func TestMessagesAboutTheRegister(t *testing.T) {
	s, _ := mustParse(t, `receivers: [{name: en, webhook: 'http://a.invalid/'}, {name: de, webhook: 'http://a.invalid/', language: de}]
routes: [{to: [en, de], customer: acme}]`)
	text := func(receiver int, a *fleetv1.Alert) string {
		r := s.receivers[receiver]
		m := &message{language: r.language, alerts: []*notice{r.routedNotice(a, time.Now())}}
		return m.subjectLine() + "\n" + m.formatBody(maxMailText)
	}
	due := &fleetv1.Alert{
		Name: rule.Due, Row: "contracts/r1", Customer: "acme", DefaultRule: true, Summary: "Notice for Fibre must be given by 2027-01-26",
		Labels: map[string]string{"kind": "notice", "row": "r1", "date": "2027-01-26"}, Annotations: map[string]string{"row_name": "Fibre"},
	}
	contains(t, text(0, due), "FIRING: RegisterDue: Fibre", "given by 2027-01-26", "Customer: acme")
	contains(t, text(1, due), "Fibre: Die Kündigungsfrist endet am 2027-01-26")

	outage := &fleetv1.Alert{Name: rule.MachineDown, Machines: []*fleetv1.AlertMachine{
		{Device: "till", Customer: "acme", Operations: []*fleetv1.AffectedOperation{{Name: "Sales", Customer: "acme"}, {Customer: "acme"}}},
		{Device: "db", Customer: "marker", Operations: []*fleetv1.AffectedOperation{{Name: "marker's", Customer: "marker"}}},
	}}
	contains(t, text(1, outage), "Betrifft: Sales, und weitere\n")
	contains(t, text(0, outage), "Affects: Sales, and others\n")
	if strings.Contains(text(0, outage), "marker") {
		t.Error(text(0, outage))
	}
}
