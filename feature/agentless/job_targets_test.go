package agentless

import (
	"fmt"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/agentless/signed"
)

func TestAControllerCannotMakeASelectorTakeADevice(t *testing.T) {
	t.Parallel()
	s := signed.Source{Source: &agentlessv1.Source{Id: "0123456789abcdef", Name: "db", Kind: "ping", Tags: []string{"live"}, Site: "paris"}}
	r := recordOf(s, "gw", &fleetv1.DeviceRecord{
		Name: "spare", Tags: []string{"lab"}, Site: "lyon", Customer: "acme", State: "online", Agentless: &fleetv1.AgentlessRecord{Kind: "ipmi", Actions: []string{"off"}},
	})
	got := fmt.Sprintf("%s %v %s %q %s %v %s", r.GetName(), r.GetTags(), r.GetSite(), r.GetCustomer(), r.GetAgentless().GetKind(), r.GetAgentless().GetActions(), r.GetState())
	if want := `db [live] paris "" ping [] online`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
