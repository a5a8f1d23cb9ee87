package notify

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestMessagesNameTheCustomer(t *testing.T) {
	about := func(l language, device string, customers ...string) *message {
		m := &message{mesh: "home", language: l, customers: customerNames{"acme": "Acme\r\nLtd", "bolt": ""}}
		for _, customer := range customers {
			m.alerts = append(m.alerts, newNotice(english, &fleetv1.Alert{Name: "DiskFull", Node: "1", Device: device, Customer: customer}))
		}
		return m
	}
	for want, m := range map[string]*message{
		"[home] FIRING: DiskFull on web-1":                             about("", "web-1", ""),
		"[home] FIRING: DiskFull on web-1 at Acme Ltd":                 about("", "web-1", "ACME"),
		"[home] AUSGELÖST: DiskFull auf web-1 bei bolt":                about(german, "web-1", "bolt"),
		"[home] FIRING: 3 alerts (DiskFull) at Acme Ltd, bolt":         about("", "web-1", "bolt", "acme", "bolt"),
		"[home] FIRING: 2 alerts (DiskFull) at Acme Ltd and elsewhere": about("", "web-1", "", "acme"),
		"[home] FIRING: 3 alerts (DiskFull) at 3 customers":            about("", "web-1", "acme", "bolt", "cork"),
	} {
		if got := m.subjectLine(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := about("", strings.Repeat("x", 300), "acme").subjectLine(); !strings.HasSuffix(got, "… at Acme Ltd") || len(got) > maxSubject+len("…") {
		t.Errorf("a long subject: %q", got)
	}
	contains(t, about("", "web-1", "acme", "bolt").formatBody(maxMailText), "Customer: acme (Acme Ltd)\n", "Customer: bolt\n")
}

func TestTheCustomersNameComesFromItsProfile(t *testing.T) {
	profile, err := proto.Marshal(&customerv1.Profile{Name: "Acme Ltd"})
	if err != nil {
		t.Fatal(err)
	}
	n := &Notifier{roster: fleet.NewRoster(&fleetv1.Roster{Documents: []*fleetv1.Document{{Kind: fleet.CustomerDocument, Name: "acme", Body: profile}}})}
	alert := newNotice(english, &fleetv1.Alert{Name: "DiskFull", Customer: "acme"})
	contains(t, n.composeMessage(&receiver{}, pendingMessage{entries: []*entry{{Alert: alert}}}).subjectLine(), "DiskFull at Acme Ltd")
}

func TestGermanMessagesTranslateTheAdvice(t *testing.T) {
	down := &fleetv1.Alert{Name: "DeviceDown", DefaultRule: true, Device: "shop", Annotations: map[string]string{"advice": "service"}}
	contains(t, german.localNotice(down).Annotations["action"], "Protokoll")
	down.Annotations = nil
	contains(t, german.localNotice(down).Annotations["action"], "Stromversorgung")
}

func TestALongListOfMachinesEndsInGerman(t *testing.T) {
	outage := &fleetv1.Alert{Name: "DeviceDown"}
	for range maxNamedMachines + 5 {
		outage.Machines = append(outage.Machines, nil)
	}
	contains(t, german.localNotice(outage).Annotations["machines"], "und 5 weitere")
}

func TestTheCustomersThatAReceiverIsOnlyFor(t *testing.T) {
	roster := fleet.NewRoster(&fleetv1.Roster{Machines: []*fleetv1.Machine{
		{Id: "a", Site: "Shop", Customer: "ACME"}, {Id: "b", Site: "Berlin"},
	}})
	for routes, want := range map[string]string{
		``:                           "",
		`{to: desk}`:                 "",
		`{to: desk, customer: ACME}`: "acme",
		`{to: desk, site: Shop}`:     "acme",
		`{to: desk, site: Berlin}`:   "",
		`{to: desk, customer: acme}, {to: desk, site: globex/Lab}`:   "acme globex",
		`{to: desk, customer: acme}, {to: desk, severity: critical}`: "",
	} {
		s, _ := mustParse(t, "receivers: [{name: desk, desk: true}]\nroutes: ["+routes+"]")
		if got := strings.Join(s.receivers[0].limitedToCustomers(roster), " "); got != want {
			t.Errorf("with the routes [%s] it is for %q, want %q", routes, got, want)
		}
	}
}
