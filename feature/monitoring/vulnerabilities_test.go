package monitoring

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/catalog"
	"warren/fleet/feed"
	"warren/fleet/vulnerability"
	"warren/node/host"
)

// fakeController has nothing but a roster.
type fakeController struct {
	host.Controller
	roster *fleet.Roster
}

func (c fakeController) Roster() *fleet.Roster { return c.roster }

// holdFeeds gives the catalogue those of the named feeds, by which glibc has an exploited hole before version 2.
func holdFeeds(m *monitor, names ...string) {
	const cve = "CVE-2023-4911"
	var debian vulnerability.IndexBuilder
	debian.Add("glibc", vulnerability.Entry{CVE: cve, Fixed: "2"})
	indexes := map[string]*fleetv1.FeedIndex{"debian": debian.Index(), "ubuntu": {}, "kev": {Exploited: []string{cve}}}
	releases := map[string]string{"debian": "13", "ubuntu": "24.04"}

	var parts []*fleetv1.FeedPartHeader
	for _, name := range names {
		parts = append(parts, &fleetv1.FeedPartHeader{Feed: name, Release: releases[name], AsOf: time.Now().UnixMilli()})
	}
	m.catalog.ApplyFeeds(vulnerability.NewFeeds(parts, func(h *fleetv1.FeedPartHeader) (*fleetv1.FeedIndex, error) { return indexes[h.GetFeed()], nil }))
}

// reportGlibc has the machine web report Debian with one package.
func reportGlibc(t *testing.T, m *monitor, sequence uint64, version string, isForeign bool) {
	t.Helper()
	glibc := &fleetv1.InstalledPackage{Name: "libc6", Source: "glibc", Version: version, Foreign: isForeign}
	for lane, message := range map[fleet.Lane]proto.Message{
		fleet.Inventory: &fleetv1.Inventory{Os: &fleetv1.OperatingSystem{Name: "debian", Version: "13"}},
		fleet.Packages:  &fleetv1.PackageList{HasSources: true, Packages: []*fleetv1.InstalledPackage{glibc}},
	} {
		body, err := proto.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		batch := &fleetv1.Batch{Node: "web", Lane: string(lane), Stream: 1, Entries: []*fleetv1.Entry{{Sequence: sequence, Body: body}}}
		if _, err := m.catalog.Deliver(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheAlertOfAnExploitedHoleEndsOnlyWithItsFix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roster := fleet.NewRoster(&fleetv1.Roster{Self: "hq", Controllers: []string{"hq"}, Machines: []*fleetv1.Machine{{Id: "web"}}})
		m := &monitor{controller: fakeController{roster: roster}}
		log := slog.New(slog.DiscardHandler)
		m.feeds = feed.Open(feed.Config{Dir: t.TempDir(), Roster: m.controller.Roster, Changed: func(*vulnerability.Feeds) {}, Log: log})
		m.catalog = catalog.New(catalog.Config{Dir: t.TempDir(), Log: log})
		m.catalog.Apply(roster)
		go func() { _ = m.catalog.RecordFindings(t.Context()) }() // synctest waits for its end

		var held []fleet.ComputedAlert
		judge := func() []fleet.ComputedAlert {
			t.Helper()
			time.Sleep(time.Minute + time.Second)
			var err error
			if held, err = m.listAdvisoryAlerts(t.Context(), time.Now(), held); err != nil {
				t.Fatal(err)
			}
			return held
		}
		staysAsItIs := func(when string) {
			t.Helper()
			want := []fleet.ComputedAlert{{Rule: fleet.VulnerabilityExploited, Node: "web", Unknown: true}}
			if diff := cmp.Diff(want, judge()); diff != "" {
				t.Fatalf("the alerts %s (-want +got):\n%s", when, diff)
			}
		}

		holdFeeds(m, "debian", "kev")
		reportGlibc(t, m, 1, "1", false)
		if alerts := judge(); len(alerts) != 1 || alerts[0].Severity != "critical" {
			t.Fatalf("with the hole the alerts are %v", alerts)
		}

		holdFeeds(m, "debian")
		staysAsItIs("without CISA's list")
		holdFeeds(m, "kev")
		staysAsItIs("without any advisories")
		holdFeeds(m, "kev", "ubuntu")
		staysAsItIs("with the advisories of another system only")

		holdFeeds(m, "debian", "kev")
		judge()
		reportGlibc(t, m, 2, "3", true)
		staysAsItIs("after an unchecked build has replaced the package")

		reportGlibc(t, m, 3, "2", false)
		if alerts := judge(); len(alerts) > 0 {
			t.Errorf("after the fix the alerts are %v", alerts)
		}
	})
}
