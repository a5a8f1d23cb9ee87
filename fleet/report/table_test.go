package report

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/testing/needtest"
)

func TestPageHasRulesForPrinting(t *testing.T) {
	f := &fakeFleet{}
	f.add("web")
	page := f.text(t, "inventory", "html")
	for promise, pattern := range map[string]string{
		"headings repeat on each sheet":     `<thead><tr><th>Device</th>.*</tr></thead>`,
		"no row is split":                   `\ntr {[^}]*break-inside: avoid`,
		"a site stays with its first row":   `(?s)\.group {[^}]*break-after: avoid.*<tr class="group">`,
		"long words wrap":                   `\ntd {[^}]*overflow-wrap:`,
		"sheets lie on their side":          `@page {[^}]*size: landscape`,
		"sheets are numbered":               `@page {[^}]*counter\(page\)`,
		"the table takes the sheet's width": `@media print {[^}]*max-width: none`,
	} {
		if !regexp.MustCompile(pattern).MatchString(page) {
			t.Errorf("nothing ensures that %s", promise)
		}
	}
}

func TestCSVOpensInRealSpreadsheet(t *testing.T) {
	needtest.Programs(t, "ssconvert")
	f := &fakeFleet{}
	hit := f.add("web")
	hit.Record.Customer = `Müller, "Söhne" & Co`
	hit.Summary.Readings.Disk = &fleetv1.DiskReading{Size: 59.5e9}
	hit.Summary.Inventory = &fleetv1.Inventory{
		Hostname: "=cmd", Os: &fleetv1.OperatingSystem{Version: "12.10"}, Hardware: &fleetv1.Hardware{Model: "=1+1", Serial: "0042", Cores: 4},
	}
	got := openInGnumeric(t, f.text(t, "inventory", "csv"))
	for heading, want := range map[string]string{
		"device": "text web", "site": "text köln", "customer": `text Müller, "Söhne" & Co`,
		"hostname": "text =cmd", "model": "text =1+1", "os_version": "text 12.10", "serial": "text 0042",
		"cores": "number 4", "disk_gb": "number 59.5", "memory_gib": "",
		"last_seen_utc": "number 46083.5", // a date, as spreadsheets count days
	} {
		if got[heading] != want {
			t.Errorf("%s is %q, want %q", heading, got[heading], want)
		}
	}
}

// openInGnumeric returns the type and value of each cell in the only row, by heading.
func openInGnumeric(t *testing.T, sheet string) map[string]string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "report.csv")
	if err := os.WriteFile(file, []byte(sheet), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "ssconvert", "--export-type=Gnumeric_XmlIO:sax:0", file, "fd://1")
	cmd.Env, cmd.Stderr = []string{"HOME=" + dir, "LC_ALL=C.UTF-8", "GSETTINGS_BACKEND=memory"}, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var book struct {
		Cells []struct {
			Row   int    `xml:"Row,attr"`
			Col   int    `xml:"Col,attr"`
			Type  int    `xml:"ValueType,attr"`
			Value string `xml:",chardata"`
		} `xml:"Sheets>Sheet>Cells>Cell"`
	}
	if err := xml.Unmarshal(out, &book); err != nil {
		t.Fatal(err)
	}
	kinds := map[int]string{0: "formula", 40: "number", 60: "text"}
	headings, cells := map[int]string{}, map[string]string{}
	for _, c := range book.Cells {
		if c.Row == 0 {
			headings[c.Col] = c.Value
		} else {
			cells[headings[c.Col]] = kinds[c.Type] + " " + c.Value
		}
	}
	return cells
}
