package catalog

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/support"
	"warren/fleet/vulnerability"
)

const glibcHole, haproxyHole = "CVE-2023-4911", "CVE-2023-25725"

// feedsWith returns current feeds in which glibc has one exploited vulnerability, and haproxy another.
func feedsWith(fixed string, ends support.Table) *vulnerability.Feeds {
	var debian vulnerability.IndexBuilder
	debian.Add("glibc", vulnerability.Entry{CVE: glibcHole, Fixed: fixed})
	debian.Add("haproxy", vulnerability.Entry{CVE: haproxyHole, Fixed: "2"})
	indexes := map[string]*fleetv1.FeedIndex{"debian": debian.Index(), "kev": {Exploited: []string{glibcHole}}, "support": {SupportEnds: ends}}
	now := time.Now().UnixMilli()
	parts := []*fleetv1.FeedPartHeader{{Feed: "debian", Release: "13", AsOf: now}, {Feed: "kev", AsOf: now}, {Feed: "support"}}
	return vulnerability.NewFeeds(parts, func(h *fleetv1.FeedPartHeader) (*fleetv1.FeedIndex, error) { return indexes[h.GetFeed()], nil })
}

func glibcList(version string) *fleetv1.PackageList {
	return &fleetv1.PackageList{HasSources: true, Packages: []*fleetv1.InstalledPackage{{Name: "libc6", Source: "glibc", Version: version}}}
}

// install has a machine with Debian report a version of glibc.
func (c controller) install(node string, sequence uint64, version string) {
	c.send(node, fleet.Inventory, 1, entry(sequence, 0, &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{Name: "debian", Version: "13"}}))
	c.send(node, fleet.Packages, 1, entry(sequence, 0, glibcList(version)))
}

// vulnerable returns each machine that a reader is told of with its open findings, and then the states of all findings.
func (c controller) vulnerable(reader string) (out []string) {
	req := &fleetv1.VulnerabilitiesRequest{Nodes: []string{"web", "db", "laptop", "web", "stranger"}, Filter: &fleetv1.VulnerabilityFilter{All: true}}
	report := must(c.as(reader).Vulnerabilities(c.t.Context(), req))
	for _, m := range report.GetMachines() {
		open := "unknown"
		if m.Open != nil {
			open = fmt.Sprint(m.GetOpen())
		}
		out = append(out, m.GetId()+" "+open)
	}
	for _, f := range report.GetFindings() {
		out = append(out, fmt.Sprint(f.GetState(), f.GetMachines()))
	}
	return out
}

func TestFindingsFollowInventoriesFeedsAndTheReadersScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.install("web", 1, "1")
		c.install("db", 1, "1")
		same(t, "without a feed", c.vulnerable("admin"), []string{"web unknown", "db unknown"})

		c.ApplyFeeds(feedsWith("2", nil))
		same(t, "with a feed", c.vulnerable("admin"), []string{"web 1", "db 1", "fixable[0 1]"})
		same(t, "for a reader of one machine", c.vulnerable("anna"), []string{"web 1", "fixable[0]"})

		c.install("web", 2, "2")
		same(t, "after an update", c.vulnerable("admin"), []string{"web 0", "db 1", "fixable[1]"})

		// Both machines are off from now on.
		time.Sleep(8 * 24 * time.Hour)
		c.ApplyFeeds(feedsWith("2", nil))
		same(t, "after a week", c.vulnerable("admin"), []string{"web unknown", "db 1", "fixable[1]"})
		c.ApplyFeeds(feedsWith("3", nil))
		same(t, "with a newer fix", c.vulnerable("admin"), []string{"web 1", "db 1", "fixable[1]", "fixable[0]"})
	})
}

func TestASearchForACVEIsUndecidedWhereMoreMayBeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.install("web", 1, "1")
		c.install("db", 1, "2")
		c.ApplyFeeds(feedsWith("2", nil))
		search := func(expression string) *fleetv1.MatchResponse {
			return must(c.as("admin").Match(t.Context(), &fleetv1.MatchRequest{Expression: expression, Records: []*fleetv1.DeviceRecord{{Id: "web"}, {Id: "db"}, {Id: "laptop"}}}))
		}
		has := `"` + glibcHole + `" in device.cves`
		same(t, "who has it", search(has), &fleetv1.MatchResponse{Matching: []string{"web"}, Undecided: []string{"laptop"}})

		time.Sleep(8 * 24 * time.Hour)
		same(t, "who has it, by an old feed", search(has), &fleetv1.MatchResponse{Matching: []string{"web"}, Undecided: []string{"db", "laptop"}})
		same(t, "who lacks another", search(`!("CVE-2026-0001" in device.cves)`), &fleetv1.MatchResponse{Undecided: []string{"web", "db", "laptop"}})
	})
}

func TestASearchIsUndecidedOnlyWhereAnUncheckedPackageCouldChangeIt(t *testing.T) {
	c := first(t)
	for node, version := range map[string]string{"web": "1", "db": "2"} {
		c.install(node, 1, version)
		list := glibcList(version)
		list.Packages = append(list.Packages, &fleetv1.InstalledPackage{Name: "haproxy", Version: "1~bpo13+1", Foreign: true})
		list.SandboxedApps = []string{"snap:firefox"}
		c.send(node, fleet.Packages, 1, entry(2, 0, list))
	}
	c.ApplyFeeds(feedsWith("2", nil))
	report := must(c.ReportVulnerabilities(t.Context(), []string{"db"}, nil))
	same(t, "what is not checked", report.GetMachines()[0].GetUncheckedPackages(), []string{"haproxy", "kernel", "snap:firefox"})

	// Each result is the matching machines, and the undecided ones. Only web is known to have a hole.
	for expression, want := range map[string]string{
		`"` + glibcHole + `" in device.cves`:                        "[web] []",
		`has(device.cves) && !("` + glibcHole + `" in device.cves)`: "[db] []",
		`!("` + haproxyHole + `" in device.cves)`:                   "[] [web db]",
		`" ` + strings.ToLower(glibcHole) + `" in device.cves`:      "[web] []",
		`!("` + strings.ToLower(haproxyHole) + `" in device.cves)`:  "[] [web db]",
		`size(device.cves) == 0`:                                    "[] [db]",
		`device.cves.size() >= 1`:                                   "[web] [db]",
		`5 > size(device.cves)`:                                     "[] [web db]",
		`size(device.cves) != 3`:                                    "[] [web db]",
		`size(device.cves) + 1 < 5`:                                 "[] [web db]",
		`device.cves == []`:                                         "[] [db]",
		`device.cves.exists(c, c.endsWith("4911"))`:                 "[web] [db]",
		`device.cves.all(c, c.endsWith("4911"))`:                    "[] [web db]",
	} {
		got := must(c.as("admin").Match(t.Context(), &fleetv1.MatchRequest{Expression: expression, Records: []*fleetv1.DeviceRecord{{Id: "web"}, {Id: "db"}}}))
		same(t, expression, fmt.Sprint(got.GetMatching(), got.GetUndecided()), want)
	}
}

func TestAnAcceptanceHoldsForItsCustomerUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.install("web", 1, "1")
		c.install("db", 1, "1")
		c.ApplyFeeds(feedsWith("2", nil))

		roster := rosterOf(c.name)
		roster.Machines[0].Customer = "Acme"
		roster.Machines[1].Customer = "globex"
		body := &fleetv1.Acceptance{Cve: glibcHole, Machines: []string{"db", "web"}, Until: time.Now().Add(time.Hour).UnixMilli()}
		roster.Documents = []*fleetv1.Document{{Kind: fleet.AcceptanceDocument, Customer: "acme", Body: must(proto.Marshal(body))}}
		c.Apply(fleet.NewRoster(roster))
		same(t, "while it holds", c.vulnerable("admin"), []string{"web 0", "db 1", "accepted[0]", "fixable[1]"})

		time.Sleep(time.Hour)
		same(t, "afterwards", c.vulnerable("admin"), []string{"web 1", "db 1", "fixable[0 1]"})
	})
}

func TestOnlyANewInventoryCountsAsClosing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		record := func() {
			ctx, cancel := context.WithTimeout(t.Context(), recordInterval+time.Second)
			defer cancel()
			if err := c.RecordFindings(ctx); err != nil {
				t.Fatal(err)
			}
		}
		c.install("web", 1, "1")
		c.install("db", 1, "2")
		c.ApplyFeeds(feedsWith("3", nil))
		record()

		// The controller restarts, and two days pass.
		c = c.open(c.name, c.dir)
		time.Sleep(48 * time.Hour)
		c.ApplyFeeds(feedsWith("2", nil))
		c.install("web", 2, "2")
		updated := time.Now().UnixMilli()
		record()

		same(t, "what web's update has closed", must(c.ClosedFindings("web")), []*fleetv1.ClosedFindings{{Time: updated, Count: 1, AfterDay: 1, Exploited: []string{glibcHole}}})
		same(t, "how often the corrected feed has closed something on db", len(must(c.ClosedFindings("db"))), 0)
	})
}

func TestAnExploitedHoleIsNotClosedByABuildThatCannotBeChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := first(t)
		c.ApplyFeeds(feedsWith("2", nil))
		var sequence uint64
		report := func(node, version string, isForeign bool) (mayBeExploited bool) {
			sequence += 2
			c.install(node, sequence, version)
			list := glibcList(version)
			list.Packages[0].Foreign = isForeign
			c.send(node, fleet.Packages, 1, entry(sequence+1, 0, list))

			m, _ := c.findManagedMember(node)
			if err := c.updateFindingHistory(m, node, c.Feeds()); err != nil {
				t.Fatal(err)
			}
			return c.MayStillBeExploited(node)
		}

		same(t, "a machine that never had the hole", report("db", "1", true), false)
		report("web", "1", false)
		same(t, "after a backport has replaced the package", report("web", "3", true), true)
		same(t, "after the next backport", report("web", "4", true), true)
		same(t, "after the distribution's fix", report("web", "2", false), false)
		same(t, "how often it was closed", len(must(c.ClosedFindings("web"))), 1)
	})
}

func TestPackagesThatAnOlderControllerStoredAreAskedForAgain(t *testing.T) {
	c := first(t)
	c.install("web", 1, "1")
	m, _ := c.findMachine("web")
	withoutSources := &fleetv1.Inventory{Packages: []*fleetv1.InstalledPackage{{Name: "libc6", Version: "1"}}}
	if err := c.storeLane(m, "web", fleet.Packages, &fleetv1.CatalogLane{Mark: &fleetv1.CatalogMark{Stream: 1, Sequence: 1}, Inventory: withoutSources}); err != nil {
		t.Fatal(err)
	}
	c.ApplyFeeds(feedsWith("2", nil))
	same(t, "before", c.vulnerable("anna"), []string{"web unknown"})

	same(t, "the receipt", c.send("web", fleet.Packages, 1), 0)
	c.send("web", fleet.Packages, 1, entry(1, 0, glibcList("1")))
	same(t, "afterwards", c.vulnerable("anna"), []string{"web 1", "fixable[0]"})
}

func TestImportedEndsOfSupportReachTheSummaries(t *testing.T) {
	c := first(t)
	c.install("web", 1, "1")
	c.ApplyFeeds(feedsWith("2", support.Table{"debian 13": 1000}))
	c.install("db", 1, "1")
	same(t, "the ends", []int64{c.Summary("web").GetImportedSupportEnd(), c.Summary("db").GetImportedSupportEnd()}, []int64{1000, 1000})
}
