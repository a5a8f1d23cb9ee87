package fleet

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestGroupsMatchAnyTagSiteOrCustomer(t *testing.T) {
	g := GroupsOf(&fleetv1.Silence{Tags: []string{"db", "web"}, Sites: []string{"berlin"}, Customers: []string{"acme"}})
	for _, c := range []struct {
		tags           []string
		site, customer string
		want           bool
	}{
		{[]string{"till", "web"}, "", "", true},
		{nil, "berlin", "other", true},
		{nil, "rome", "acme", true},
		{[]string{"berlin"}, "acme", "db", false},
		{nil, "Berlin", "", false},
		{nil, "", "", false},
	} {
		if got := g.Match(c.tags, c.site, c.customer); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
	if (Groups{}).Match(nil, "", "") || !(Groups{Sites: []string{""}}).Match(nil, "", "acme") {
		t.Error("only an empty name matches a machine without a site")
	}
}
