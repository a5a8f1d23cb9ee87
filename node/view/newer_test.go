package view_test

import (
	"fmt"
	"testing"

	warrenv1 "warren/api/warren/v1"
)

func TestANewcomerToALargeMeshGetsOnlyTheControllersFacts(t *testing.T) {
	t.Parallel()
	for machines, want := range map[int]int{5: 6, 100: 1} {
		m := founded(t, "firm")
		facts := []*warrenv1.Statement{m.endpoints("hub", 1)}
		for i := range machines {
			m.device(fmt.Sprint("till-", i), "device")
			facts = append(facts, m.endpoints(fmt.Sprint("till-", i), 1))
		}
		c, v := openOn(t, m, &disk{}), m.whole(0)
		v.Facts = facts
		merge(t, c, v)
		if got := len(c.First(nil).GetFacts()); got != want {
			t.Errorf("among %d machines a newcomer gets %d statements, want %d", machines, got, want)
		}
	}
}
