package documents

import (
	"testing"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/fleet"
)

func TestAManagerReadsOnlyTheSourcesThatManagersAdded(t *testing.T) {
	manager := fleet.Scope{Name: "jo", Manages: []string{"acme"}}
	for _, delegated := range []bool{true, false} {
		body, _ := proto.Marshal(&agentlessv1.Source{Customer: "acme", Delegated: delegated})
		v := &document.Version{DocumentHeader: &warrenv1.DocumentHeader{Kind: document.Source, Customer: "acme"}, Body: body}
		if hidden := isHiddenFrom(v, manager); hidden == delegated {
			t.Errorf("delegated is %t, and hidden %t", delegated, hidden)
		}
	}
}
