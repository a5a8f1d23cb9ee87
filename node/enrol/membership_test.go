package enrol_test

import (
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/enrol"
	"warren/node/platform"
	"warren/node/statedir"
	"warren/node/view"
)

// Who leaves reads the name that the machine has now, and what goes with it.
func TestWhoLeaves(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	c, err := view.Open(w.mesh, w.files.View())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Merge(&warrenv1.View{FromSequence: w.log().Len(), Changes: []*warrenv1.Statement{w.renamed("till-3")}}); err != nil {
		t.Fatal(err)
	}
	if got := enrol.NameOf(w.files); got != "till-3" {
		t.Errorf("hub is now till-3, and it says %q", got)
	}
	if got := enrol.LastOf(w.files); got != (enrol.Last{Controller: true, Admin: enrol.Owner}) {
		t.Errorf("the founder's machine is the last of %+v", got)
	}
	nowhere := statedir.At(platform.Dir(t.TempDir()))
	if name, last := enrol.NameOf(nowhere), enrol.LastOf(nowhere); name != "" || last != (enrol.Last{}) {
		t.Errorf("a machine in no mesh is %q, the last of %+v", name, last)
	}
}
