package view_test

import (
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/mesh/identity"
	"warren/node/view"
)

// outdatedIn returns the names of the members that are older than the previous release.
func outdatedIn(c *view.Cache) []string {
	older, _ := c.Unready(command.Previous, identity.NodeID{})
	return older
}

// What members say of the format they read is told on between controllers, the
// newest word counts, and it outlasts a restart.
func TestFormatsOfMembers(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("cam", "device")
	m.device("box", "device")
	var a, b disk
	one, two := openOn(t, m, &a), openOn(t, m, &b)
	merge(t, one, m.whole(0))
	merge(t, two, m.whole(0))
	now := time.Now()
	for _, name := range []string{"hub", "cam"} {
		one.Heard(node(t, name).ID(), 0, now)
	}
	one.Heard(node(t, "box").ID(), view.Format, now)
	if got := outdatedIn(one); !slices.Equal(got, []string{"cam", "hub"}) || !slices.Equal(one.ControllersBefore(command.Previous), []string{"hub"}) {
		t.Errorf("older are %q, controllers %q", got, one.ControllersBefore(command.Previous))
	}
	if one.Reads(node(t, "cam").ID(), view.Format) || !one.Reads(node(t, "box").ID(), view.Format) || !one.Reads(node(t, "nobody").ID(), view.Format) {
		t.Error("it is not known who reads what")
	}
	news, told := one.Formats(0)
	merge(t, two, &warrenv1.View{FromSequence: m.Len(), Formats: news})
	if got := outdatedIn(two); !slices.Equal(got, []string{"cam", "hub"}) {
		t.Errorf("the other controller knows %q", got)
	}
	if news, _ := one.Formats(told); len(news) != 0 {
		t.Errorf("told again: %v", news)
	}

	// The other one sees cam updated; an older word does not undo that.
	two.Heard(node(t, "cam").ID(), view.Format, now.Add(time.Minute))
	news, _ = two.Formats(0)
	merge(t, one, &warrenv1.View{FromSequence: m.Len(), Formats: news})
	one.Heard(node(t, "cam").ID(), 0, now.Add(time.Second))
	if got := outdatedIn(one); !slices.Equal(got, []string{"hub"}) {
		t.Errorf("older are %q", got)
	}
	if err := one.Save(); err != nil {
		t.Fatal(err)
	}
	if got := outdatedIn(openOn(t, m, &a)); !slices.Equal(got, []string{"hub"}) {
		t.Errorf("after a restart older are %q", got)
	}
}

func TestAnUpgradeCountsAfterAClockWasAhead(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("cam", "device")
	c := openOn(t, m, &disk{})
	merge(t, c, m.whole(0))
	cam := node(t, "cam").ID()
	c.Heard(cam, 0, time.Now().AddDate(5, 0, 0))
	stale, _ := c.Formats(0)

	c.Heard(cam, view.Format, time.Now())
	merge(t, c, &warrenv1.View{FromSequence: m.Len(), Formats: stale})
	if !c.Reads(cam, view.Format) {
		t.Error("the word from the future hides the upgrade")
	}
}

// A member was upgraded, and who still holds it for older is put right: by a
// controller that never heard of an older version, too.
func TestUpgradeIsNotMissed(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	m.device("cam", "device")
	one, two := openOn(t, m, &disk{}), openOn(t, m, &disk{})
	merge(t, one, m.whole(0))
	merge(t, two, m.whole(0))
	cam, now := node(t, "cam").ID(), time.Now()

	two.Heard(cam, view.Format, now)
	if news, _ := two.Formats(0); len(news) != 1 {
		t.Errorf("of a member of this version it tells %v", news)
	}
	one.Heard(cam, 0, now.Add(-time.Hour))
	old, _ := one.Formats(0)
	merge(t, two, &warrenv1.View{FromSequence: m.Len(), Formats: old})
	if got := outdatedIn(two); got != nil {
		t.Errorf("an older word made %q older", got)
	}
	news, _ := two.Formats(0)
	merge(t, one, &warrenv1.View{FromSequence: m.Len(), Formats: news})
	if got := outdatedIn(one); got != nil {
		t.Errorf("still older: %q", got)
	}

	// Who waits for a controller hears at once that it was upgraded.
	hub := node(t, "hub").ID()
	one.Heard(hub, 0, now)
	watch := one.Watch()
	one.Heard(hub, view.Format, now.Add(time.Second))
	select {
	case <-watch:
	default:
		t.Error("nobody was woken")
	}
}

// A machine that has lost its view hears controllers before it has their log.
func TestFormatsBeforeTheLog(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	c, hub := openOn(t, m, &disk{}), node(t, "hub").ID()
	c.Heard(hub, 0, time.Now())
	merge(t, c, m.whole(0))
	if got := c.ControllersBefore(command.Previous); !slices.Equal(got, []string{"hub"}) {
		t.Errorf("older are %q", got)
	}
}

func TestWhoHasSaidNothingIsNotReady(t *testing.T) {
	t.Parallel()
	m := founded(t, "one")
	for _, name := range []string{"cam", "box", "off"} {
		m.device(name, "device")
	}
	var d disk
	c := openOn(t, m, &d)
	merge(t, c, m.whole(0))
	news := c.WatchFormats()
	c.Heard(node(t, "cam").ID(), view.Format-1, time.Now())
	c.Heard(node(t, "box").ID(), view.Format, time.Now())
	c.Heard(node(t, "stranger").ID(), view.Format, time.Now())
	select {
	case <-news:
	default:
		t.Error("nobody was told")
	}
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	c = openOn(t, m, &d)
	if older, silent := c.Unready(view.Format, node(t, "hub").ID()); !slices.Equal(older, []string{"cam"}) || !slices.Equal(silent, []string{"off"}) {
		t.Errorf("older are %q, silent %q", older, silent)
	}
	if kept, _ := c.Formats(0); len(kept) != 2 {
		t.Errorf("it has kept %v, and only two are members", kept)
	}
}
