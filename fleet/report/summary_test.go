package report

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestMonthAndUntil(t *testing.T) {
	berlin, _ := time.LoadLocation("Europe/Berlin")
	now := time.Date(2026, 3, 31, 9, 0, 0, 0, berlin)
	for _, c := range [][3]string{
		{"", "", "02-01 00:00 CET to 03-01 00:00 CET"},
		{"2026-03", "", "03-01 00:00 CET to 03-31 09:00 CEST"},
		{"", "2026-01-31", "01-01 00:00 CET to 02-01 00:00 CET"},
		{"2026-03", "2026-03-29", "03-01 00:00 CET to 03-30 00:00 CEST"},
		{"", "2026-02-28T23:30:00Z", "03-01 00:00 CET to 03-01 00:30 CET"},
		{"2026-02", "2026-03-01", "is not in the month"},
		{"2026-04", "", "has not begun"},
		{"", "yesterday", "is not a date"},
	} {
		from, to, err := MonthPeriod(c[0], c[1], now)
		contains(t, fmt.Sprint(from.Format("01-02 15:04 MST"), " to ", to.Format("01-02 15:04 MST"), err), c[2])
	}
}

func TestTheNearMatchIsAmongWhatTheReaderMayRead(t *testing.T) {
	f := &fakeFleet{}
	f.add("web").Record.Site = "acme/Main Office"
	theirs := f.add("theirs")
	theirs.Record.Customer, theirs.InventoryState = "globex", fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS
	src := Source{Search: func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) { return &f.found, nil }}
	for word, want := range map[string]string{"customer:acem": "customer:acme", "tag:acme": "customer:acme", "site:main ofice": "'site:Main Office'", "customer:globx": "", "tag:x": ""} {
		if got := src.suggestGroup(t.Context(), word); got != want {
			t.Errorf("%s is near %q, want %q", word, got, want)
		}
	}
}

func TestReportsInGerman(t *testing.T) {
	f := &fakeFleet{
		alerts: []*fleetv1.Alert{{Node: "web", Name: "DiskFull", Thing: "/", State: "firing", Severity: "critical", Summary: "/ is full", DefaultRule: true}},
		events: []*fleetv1.DeviceEvent{{Node: "web", Time: noon.UnixMilli() - 1, Event: &fleetv1.Event{Kind: "package.added", Subject: "nginx", After: "1.24"}}},
	}
	inventory := f.add("web").Summary.Inventory
	inventory.Hardware, inventory.Updates.ListsTime = &fleetv1.Hardware{MemoryBytes: 8 << 30}, 1
	for name, want := range map[string][]string{
		"health":       {"1 Gerät: 1 kritisch.", "Datenträger fast voll: /. Ob Sicherheitsupdates ausstehen, ist unbekannt<", ">02.03.2026 12:00<"},
		"availability": {"Von 1 Gerät wurde in diesem Zeitraum nichts aufgezeichnet."},
		"inventory":    {">Seriennummer<", ">8,6 GB<"},
		"changes":      {"1 Änderung auf 1 Gerät.", "Paket nginx 1.24 hinzugekommen"},
	} {
		r, err := f.render(t.Context(), &fleetv1.RenderReportRequest{Report: name, Language: "de", Timezone: "UTC"})
		if err != nil || strings.Contains(string(r.GetContent()), "%!") {
			t.Fatalf("%s: %v\n%s", name, err, r.GetContent())
		}
		contains(t, string(r.GetContent()), append(want, `<html lang="de">`)...)
	}
}

func TestEveryDefaultRuleHasPlainWords(t *testing.T) {
	rules, err := os.ReadFile("../../programs/telemetry/alert/rule/default.yaml")
	names := regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(rules, -1)
	if len(names) == 0 {
		t.Fatal("no rules: ", err)
	}
	for _, name := range names {
		if German.RuleTitle(string(name[1])) == "" {
			t.Errorf("ruleTitles lacks %s", name[1])
		}
	}
}

func TestAConditionHasWhatToPlanForAndAdmitsDoubt(t *testing.T) {
	inv := &fleetv1.Inventory{
		Updates: &fleetv1.Updates{Pending: 4, Security: 1, ListsTime: noon.UnixMilli()},
		Disks:   []*fleetv1.Disk{{Name: "sda", Health: "ok"}, {Name: "sdb", Model: "WD", Health: "failing"}},
		Certificates: []*fleetv1.WatchedCertificate{
			{Subject: "later", NotAfter: noon.Add(Horizon + day).UnixMilli()}, {Subject: "soon", NotAfter: noon.Add(day).UnixMilli()},
		},
	}
	c := conditionOf(&fleetv1.DeviceSummary{Inventory: inv}, inv, noon)
	if diff := cmp.Diff([]any{true, []string{"sdb WD"}, map[string]int64{"soon": noon.Add(day).Unix()}}, []any{c.UpdatesKnown, c.Failing, c.Certificates}); diff != "" {
		t.Error(diff)
	}
	if conditionOf(&fleetv1.DeviceSummary{Inventory: inv}, inv, noon.Add(30*day)).UpdatesKnown {
		t.Error("lists that are a month old vouch for the updates")
	}
}
