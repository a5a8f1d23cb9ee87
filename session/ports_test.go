package session_test

import (
	"crypto/ed25519"
	"testing"

	"warren/session"
)

func TestPortsAddUp(t *testing.T) {
	tess := make(ed25519.PublicKey, 32)
	plan := session.Plan{Technicians: []session.Technician{{Key: tess}}}
	for _, r := range []session.PortRange{{First: 91, Last: 99}, {First: 80, Last: 90}, {First: 101, Last: 65535}, {UDP: true, First: 100, Last: 100}} {
		plan.Grants = append(plan.Grants, session.Grant{
			Technician: tess, Verbs: []string{"forward"}, Users: []string{""}, Rights: session.Rights{Ports: session.Ports{r}},
		})
	}
	sum, err := plan.Authorise(tess, "", "forward", "")
	if err != nil {
		t.Fatal(err)
	}
	for r, want := range map[session.PortRange]bool{
		{First: 80, Last: 99}:              true,
		{First: 65535, Last: 65535}:        true,
		{UDP: true, First: 100, Last: 100}: true,
		{First: 79, Last: 80}:              false,
		{First: 99, Last: 101}:             false,
		{UDP: true, First: 80, Last: 80}:   false,
	} {
		if got := (session.Rights{Ports: session.Ports{r}}).Within(sum); got != want {
			t.Errorf("%+v is within the grants: %v, want %v", r, got, want)
		}
	}
}
