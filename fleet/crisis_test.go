package fleet

import (
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestACrisisCoversItsCustomerOrEverybody(t *testing.T) {
	for _, c := range []struct {
		kind, of, asked string
		want            bool
	}{
		{CrisisDocument, "acme", "acme", true},
		{CrisisDocument, "acme", "Acme", true},
		{CrisisDocument, "acme", "globex", false},
		{CrisisDocument, "acme", "", false},
		{CrisisDocument, "*", "globex", true},
		{CrisisDocument, "*", "", true},
		{SearchDocument, "*", "acme", false},
	} {
		r := NewRoster(&fleetv1.Roster{Documents: []*fleetv1.Document{{Kind: c.kind, Customer: c.of}}})
		if got := r.InCrisis(c.asked); got != c.want {
			t.Errorf("with a %s of %q, InCrisis(%q) is %t", c.kind, c.of, c.asked, got)
		}
	}
}
