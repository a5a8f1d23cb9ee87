package settings

import (
	"testing"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/node/host/hosttest"
	"warren/node/records"
)

func TestAControllerFindsWhatWouldLoseARenamedMachine(t *testing.T) {
	schedule := func(name, word string, machines map[string]string) *fleetv1.Document {
		body, _ := proto.Marshal(&fleetv1.ReportSchedule{Selector: []string{word}, Machines: machines})
		return &fleetv1.Document{Kind: fleet.ReportDocument, Name: name, Body: body}
	}
	e := Editor{hosttest.New(t).Host.Documents}
	for d, want := range map[*fleetv1.Document]int{
		schedule("without-ids", "till", nil):                                                                       1,
		schedule("expression", `device.name == "till"`, nil):                                                       1,
		schedule("with-ids", "till", map[string]string{"till": "ab"}):                                              0,
		schedule("other", "web", nil):                                                                              0,
		{Kind: fleet.RulesDocument, Body: []byte(`groups: [{rules: [{alert: Down, expr: 'up{device="till"}'}]}]`)}: 1,
	} {
		roster := fleet.NewRoster(&fleetv1.Roster{Documents: []*fleetv1.Document{d}})
		if got, err := e.DependentsIn(roster, records.Rename{Old: []string{"till"}, New: "shop"}); err != nil || len(got) != want {
			t.Errorf("%s %s: %v, %v", d.GetKind(), d.GetName(), got, err)
		}
	}
}
