package view_test

import (
	"bytes"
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
		if got := len(c.First(0).GetFacts()); got != want {
			t.Errorf("among %d machines a newcomer gets %d statements, want %d", machines, got, want)
		}
	}
}

func TestARevisionAloneIsToldFromOtherNews(t *testing.T) {
	t.Parallel()
	m := founded(t, "firm")
	c := openOn(t, m, &disk{})
	merge(t, c, m.whole(0))
	onlyRevises := func(edit func(*warrenv1.View)) bool {
		before := c.Now()
		v := m.whole(before.Log.Len())
		v.Revision = before.Revision + 1
		edit(v)
		merge(t, c, v)
		return c.Now().OnlyRevised(before)
	}
	if !onlyRevises(func(*warrenv1.View) {}) {
		t.Error("an audit record counts as a change of the mesh")
	}
	m.device("till", "device")
	if onlyRevises(func(*warrenv1.View) {}) {
		t.Error("a new machine counts as no change")
	}
	if onlyRevises(func(v *warrenv1.View) { v.Leader = bytes.Repeat([]byte{1}, len(c.Now().Leader)) }) {
		t.Error("a new leader counts as no change")
	}
}
