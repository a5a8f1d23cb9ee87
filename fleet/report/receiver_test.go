package report

import (
	"context"
	"fmt"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestAReceiverOfSomeCustomersGetsOnlyTheirReports(t *testing.T) {
	known := &fleetv1.ReceiverList{Receivers: []*fleetv1.ReceiverState{
		{Name: "desk", Kind: "mail"},
		{Name: "acme", Kind: "mail", Customers: []string{"acme"}},
		{Name: "both", Kind: "mail", Customers: []string{"acme", "globex"}},
		{Name: "acme:jo", Kind: "mail", Customers: []string{"acme"}},
	}}
	owners := map[string][]string{"tag:till": {"ACME"}, "tag:server": {"acme", "globex"}, "hq": {""}}
	src := Source{Search: func(_ context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
		var f fakeFleet
		for _, word := range req.GetSelector() {
			for _, customer := range owners[word] {
				f.add("pc").Record.Customer = customer
			}
		}
		return &f.found, nil
	}}

	for _, c := range []struct {
		to       string
		selector []string
		want     string
	}{
		{"desk", nil, "<nil>"},
		{"desk", []string{"customer:globex"}, "<nil>"},
		{"acme", []string{"customer:ACME"}, "<nil>"},
		{"acme", []string{"tag:till"}, "<nil>"},
		{"both", []string{"tag:server"}, "<nil>"},
		{"acme", nil, "covers all machines"},
		{"acme", []string{"customer:globex"}, "is only for acme, and the report covers the customer globex"},
		{"acme", []string{"customer:acme", "customer:globex"}, "the customer globex"},
		{"acme", []string{"tag:server"}, "pc of the customer globex"},
		{"acme", []string{"customer:acme", "hq"}, "belongs to no customer"},
		{"acme:jo", []string{"customer:acme"}, "gets no reports"},
		{"nobody", nil, "there is no mail receiver"},
	} {
		contains(t, fmt.Sprint(src.CheckReceiver(t.Context(), known, c.to, c.selector)), c.want)
	}
}
