package proposer

import (
	"testing"

	"warren/mesh/identity"
)

// TestTheOneRemovedIsNotAsked: it would take its own answer with it.
func TestTheOneRemovedIsNotAsked(t *testing.T) {
	t.Parallel()
	one, two := Controller{Node: identity.NodeID{1}}, Controller{Node: identity.NodeID{2}}
	all := []Controller{one, two}
	if got := withoutController(all, one.Node); len(got) != 1 || got[0].Node != two.Node || all[0].Node != one.Node {
		t.Errorf("asks %v of %v", got, all)
	}
	if got := withoutController(all[:1], one.Node); len(got) != 1 {
		t.Errorf("nobody is asked where only the one removed is known: %v", got)
	}
}
