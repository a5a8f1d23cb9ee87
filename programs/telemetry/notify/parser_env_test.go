package notify

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

func TestRoutesThatMatchNothingAreWarnedOf(t *testing.T) {
	const (
		file = `receivers: [{name: desk, webhook: "http://127.0.0.1:9000/"}]
routes: [{to: desk, alert: [machinedown, Hot, ControllerCutOff], site: Bern, customer: [ACME, acne]}]`
		noHot  = `line 2: no rule is named "Hot"; warren alerts rules show prints them`
		noDown = `line 2: no rule is named "machinedown"; warren alerts rules show prints them`
	)
	mesh := &fleetv1.Roster{
		Machines:  []*fleetv1.Machine{{Id: "a", Customer: "acme"}},
		Documents: []*fleetv1.Document{{Kind: fleet.RulesDocument, Body: []byte("groups: [{name: a, rules: [{alert: Hot, expr: warren_up}]}]")}},
	}
	for name, one := range map[string]struct {
		roster *fleetv1.Roster
		admin  bool
		want   []string
	}{
		"in no mesh": {nil, true, []string{noHot}},
		"no admin":   {mesh, false, []string{noDown}},
		"admin": {mesh, true, []string{
			noDown,
			`line 2: no machine has the site "Bern" at the route's customer`, `line 2: no machine has the customer "acne"`,
			`line 2: as it is, this route to "desk" can never match`,
		}},
	} {
		_, result := parseFile([]byte(file), newParserEnv(fleet.NewRoster(one.roster), fleet.Scope{Admin: one.admin}))
		if diff := cmp.Diff(one.want, result.GetWarnings()); diff != "" {
			t.Errorf("%s: %v\n%s", name, result.GetErrors(), diff)
		}
	}
}

const toDesk = "receivers: [{name: desk, webhook: 'http://127.0.0.1:9000/'}]\n"

// withTwoCustomers has a Main Office of acme and of bolt, and a Depot of bolt.
func withTwoCustomers(file string) *fleet.Roster {
	r := rosterWith(file)
	r.Machines = []*fleetv1.Machine{
		{Id: "1", Customer: "acme", Site: "acme/Main Office"}, {Id: "2", Customer: "bolt", Site: "bolt/Main Office"}, {Id: "3", Customer: "bolt", Site: "bolt/Depot"},
	}
	profile, _ := proto.Marshal(&customerv1.Profile{Name: "Acme Dental Ltd"})
	r.Documents = append(r.Documents, &fleetv1.Document{Kind: fleet.CustomerDocument, Name: "acme", Body: profile})
	return fleet.NewRoster(r)
}

func TestSitesAndCustomersOfRoutesAreResolved(t *testing.T) {
	for conditions, want := range map[string]string{
		"site: depot":                       `[] [line 2: the site "depot" is stored as "bolt/Depot"]`,
		"customer: Acme Dental Ltd":         `[] [line 2: the customer "Acme Dental Ltd" is stored as "acme"]`,
		"site: Main Office, customer: acme": `[] []`,
		"site: Main Office":                 `is ambiguous; write \"acme/Main Office\" or \"bolt/Main Office\"`,
		"site: Depot, customer: acme":       `this route to "desk" can never match`,
		"severity: critcal":                 `this route to "desk" can never match`,
	} {
		file := toDesk + "routes: [{to: desk, " + conditions + "}]"
		_, result := parseFile([]byte(file), newParserEnv(withTwoCustomers(toDesk), fleet.Scope{Admin: true}))
		contains(t, fmt.Sprint(result.GetErrors(), result.GetWarnings()), want)
	}
}

func TestASavedRouteThatCanNeverMatchIsNamedAndBlocksNoEdit(t *testing.T) {
	const file = toDesk + "routes: [{to: desk, site: Main Office}, {to: desk, customer: Acme Dental Ltd}, {to: desk, site: [bolt/Depot, Ulm]}]"
	c := alone(t, file)
	c.Apply(withTwoCustomers(file))

	list, err := c.as(t, fleet.CallerHeader, "ann").ListReceivers(t.Context(), &fleetv1.ListReceiversRequest{})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		`the site "Main Office" is ambiguous; write "acme/Main Office" or "bolt/Main Office"`,
		`the customer "Acme Dental Ltd" has to be stored as "acme"; apply the file again`,
	}
	if diff := cmp.Diff(want, list.GetReceivers()[0].GetDeadRoutes()); diff != "" {
		t.Error(diff)
	}

	list, err = c.as(t, fleet.CallerHeader, "bob").ListReceivers(t.Context(), &fleetv1.ListReceiversRequest{})
	if err != nil || len(list.GetReceivers()[0].GetDeadRoutes()) > 0 {
		t.Errorf("somebody who may not read the file is told %v, %v", list, err)
	}

	checked, err := c.as(t, fleet.CallerHeader, "ann").Check(t.Context(), &fleetv1.CheckReceiversRequest{Text: []byte(file), Placeholders: true})
	if err != nil || len(checked.GetErrors()) > 0 {
		t.Errorf("the file in force is refused: %v, %v", checked, err)
	}
}
