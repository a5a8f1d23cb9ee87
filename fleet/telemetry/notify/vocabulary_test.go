package notify

import (
	"testing"

	"github.com/google/go-cmp/cmp"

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
		"admin":      {mesh, true, []string{noDown, `line 2: no machine has the site "Bern"`, `line 2: no machine has the customer "acne"`}},
	} {
		_, result := parse([]byte(file), vocabularyOf(fleet.NewRoster(one.roster), fleet.Scope{Admin: one.admin}))
		if diff := cmp.Diff(one.want, result.GetWarnings()); diff != "" {
			t.Errorf("%s: %v\n%s", name, result.GetErrors(), diff)
		}
	}
}
