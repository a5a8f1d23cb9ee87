package view_test

import (
	"errors"
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/node/view"
)

// change has by change a machine's tags.
func (m *mesh) change(by, name, tag string) {
	m.t.Helper()
	id := node(m.t, name).ID()
	s, err := trust.SignChange(m.DraftChange(noon, &warrenv1.MemberChange{Node: id[:], Tags: &warrenv1.TextList{Values: []string{tag}}}), person(by))
	if err != nil {
		m.t.Fatal(err)
	}
	if m.Log, err = m.Amend(nil, s); err != nil {
		m.t.Fatal(err)
	}
}

func tagsOf(t *testing.T, c *view.Cache, name string) []string {
	t.Helper()
	d, ok := c.Now().Log.DeviceByName(name)
	if !ok {
		t.Fatalf("no %s", name)
	}
	return d.Tags
}

// has is what a machine tells of what it holds.
func has(c *view.Cache) view.Held {
	now := c.Now()
	return view.Held{
		Entries: now.Log.Len(), Policy: now.PolicyHash(), Changes: now.Log.Changed(), LastChange: now.Log.LastChange(),
	}
}

func TestChangesTravelAndStay(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("cam", "device")
	var a, b, c disk
	ahead := openOn(t, m, &a)
	behind := openOn(t, m, &b)
	newcomer := openOn(t, m, &c)
	m.change("owner", "cam", "one")
	if err := ahead.Adopt(m.Log, m.policy, 5, view.Standing{}); err != nil {
		t.Fatal(err)
	}
	merge(t, newcomer, ahead.First(0))
	merge(t, behind, ahead.Newer(view.Held{}))
	if got := tagsOf(t, behind, "cam"); !slices.Equal(got, []string{"one"}) {
		t.Errorf("cam bears %q", got)
	}
	if got := tagsOf(t, openOn(t, m, &b), "cam"); !slices.Equal(got, []string{"one"}) {
		t.Errorf("from disk cam bears %q", got)
	}

	// Only what is new goes out.
	m.change("owner", "cam", "two")
	if err := ahead.Adopt(m.Log, m.policy, 6, view.Standing{}); err != nil {
		t.Fatal(err)
	}
	v := ahead.Newer(has(behind))
	if len(v.GetChanges()) != 1 || v.GetFromChange() != 1 {
		t.Errorf("%d changes from %d", len(v.GetChanges()), v.GetFromChange())
	}
	// The newcomer catches up: it is further in the log than the entry
	// the changes were signed on.
	if _, err := newcomer.Merge(v); !errors.Is(err, view.ErrGap) {
		t.Errorf("with a gap before: %v", err)
	}
	merge(t, newcomer, ahead.Newer(has(newcomer)))
	merge(t, behind, v)
	for _, c := range []*view.Cache{newcomer, behind} {
		if got := tagsOf(t, c, "cam"); !slices.Equal(got, []string{"two"}) {
			t.Errorf("cam bears %q", got)
		}
	}

	// A replica that has just started reads its log anew.
	fresh, err := trust.Open(m.Mesh(), m.Entries(0), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := behind.Adopt(fresh, m.policy, 1, view.Standing{}); err != nil || !slices.Equal(tagsOf(t, behind, "cam"), []string{"two"}) {
		t.Errorf("a replica without changes yet took them away: %v", err)
	}
}

// Changes that cannot be taken keep nothing else out.
func TestBadChangesKeepNothingOut(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("cam", "device")
	m.device("lab", "device")
	other := &mesh{Log: m.Log, t: t, policy: m.policy}
	var d disk
	c := openOn(t, m, &d)
	merge(t, c, m.whole(0))

	other.change("owner", "cam", "theirs")
	m.change("owner", "cam", "ours")
	v := m.whole(0)
	v.Changes = m.Changes(0)
	merge(t, c, v)

	other.revoke("lab")
	v = other.whole(0)
	v.Changes = other.Changes(0)
	merge(t, c, v)
	if lab, _ := c.Now().Log.DeviceByName("lab"); !lab.Revoked {
		t.Error("the revocation was kept out")
	}
	if got := tagsOf(t, c, "cam"); !slices.Equal(got, []string{"ours"}) || !errors.Is(c.Now().Astray, view.ErrFork) {
		t.Errorf("cam bears %q, %v", got, c.Now().Astray)
	}
}
