package feed

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
)

// copyFor runs a controller's copying for a time.
func (c *controller) copyFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	defer cancel()
	if err := c.Run(ctx); err != nil {
		c.t.Error(err)
	}
}

func TestControllersEndUpWithTheSameParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newController(t)
		b := openController(t, "b", t.TempDir(), a.peers)
		machine := debian(installed("curl", "", "1"))
		withFix := func(date time.Time, fixed string) []byte {
			return fakefeed.Zip(date, fakefeed.Debian12("CVE-2024-0001", "curl", fixed))
		}
		agreeOn := func(fixed string) {
			t.Helper()
			for _, c := range []*controller{a, b} {
				c.copyFor(time.Second)
				c.finds(machine, "CVE-2024-0001 curl fixable "+fixed)
			}
		}

		a.imports(withFix(a.now, "2"))
		b.imports(withFix(a.now.Add(-day), "3"))
		a.recordAttempt(&fleetv1.FeedAttempt{Feed: "ubuntu", Time: 1, Error: "it failed"})
		agreeOn("2")
		equal(t, "the failure that the other controller shows", b.Status(b.now)[1].GetError(), "it failed")

		b.imports(withFix(a.now, "4")) // a correction with the same date
		agreeOn("4")

		if err := a.tryImport(withFix(a.now.Add(-2*day), "5"), true); err != nil {
			t.Fatal(err)
		}
		agreeOn("5")

		b = openController(t, "b", b.cfg.Dir, fakeNetwork{})
		b.finds(machine, "CVE-2024-0001 curl fixable 5")
	})
}

func TestASmallFeedOfANewControllerDoesNotReplaceAWholeOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newController(t)
		b := openController(t, "b", t.TempDir(), a.peers)
		other := fakefeed.Debian12("CVE-2024-0003", "vim", "2")
		a.imports(fakefeed.Zip(a.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2"), fakefeed.Debian12("CVE-2024-0002", "vim", "2"), other))
		b.imports(fakefeed.Zip(a.now.Add(time.Hour), other))

		a.copyFor(time.Second)
		a.finds(debian(installed("curl", "", "1")), "CVE-2024-0001 curl fixable 2")
	})
}

func TestADamagedPartIsUnknownAndCopiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newController(t)
		b := openController(t, "b", t.TempDir(), a.peers)
		a.imports(fakefeed.Zip(a.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2")))
		go b.copyFor(time.Minute)
		time.Sleep(time.Second)

		path := b.filePath(partFileName("debian", "12"))
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		content[len(content)-3]++
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}

		machine := debian(installed("curl", "", "1"))
		b.isUnknown(machine, "cannot read its copy")
		time.Sleep(time.Minute)
		b.finds(machine, "CVE-2024-0001 curl fixable 2")
	})
}

func TestAStoreTakesNoPartWithAPathOrABrokenIndex(t *testing.T) {
	c := newController(t)
	for name, part := range map[string]struct {
		release string
		index   *fleetv1.FeedIndex
	}{
		"a path":         {"../../x", &fleetv1.FeedIndex{}},
		"a broken index": {"12", &fleetv1.FeedIndex{Texts: []string{""}, Entries: map[string][]byte{"curl": {9}}}},
	} {
		made, err := newPart(&fleetv1.FeedPartHeader{Feed: "debian", Release: part.release, AsOf: 1, Records: 1}, part.index)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Put(made, false, c.now); err == nil {
			t.Errorf("a part with %s was stored", name)
		}
	}
}

func TestARemovedFeedLeavesEveryControllerAndCanReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newController(t)
		b := openController(t, "b", t.TempDir(), a.peers)
		machine := debian(installed("curl", "", "1"))
		a.imports(fakefeed.Zip(a.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2")), fakefeed.KEV(a.now, "CVE-2024-0001"))
		b.copyFor(time.Second)

		// The second controller hears of the removal late, and still offers its copy.
		removal := &fleetv1.FeedSettings{Removed: map[string]int64{"debian": a.Status(a.now)[0].GetFetched()}}
		for _, c := range []*controller{a, b} {
			c.configure(removal)
			c.copyFor(time.Minute)
			c.isUnknown(machine, "has not been fetched or imported")
			equal(t, "the feeds that are left after a restart", len(openController(t, "c", c.cfg.Dir, fakeNetwork{}).Status(c.now)), 1)
		}

		a.imports(fakefeed.Zip(a.now.Add(-day), fakefeed.Debian12("CVE-2024-0001", "curl", "3")))
		for _, c := range []*controller{a, b} {
			c.copyFor(time.Second)
			c.finds(machine, "CVE-2024-0001 curl fixable 3")
		}
	})
}
