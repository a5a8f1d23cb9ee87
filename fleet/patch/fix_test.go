package patch

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
)

// reportOn has a machine of each name, whose ID is the name in capitals. The findings of "old" are unknown.
func reportOn(names string, findings ...*fleetv1.VulnerabilityFinding) *fleetv1.VulnerabilityReport {
	report := &fleetv1.VulnerabilityReport{Findings: findings}
	for name := range strings.FieldsSeq(names) {
		m := &fleetv1.MachineVulnerabilities{Id: strings.ToUpper(name), Device: name}
		if name != "old" {
			m.Open = new(uint32(1))
		}
		report.Machines = append(report.Machines, m)
	}
	return report
}

func TestAFixNamesPackagesOnLinuxAndGivesWindowsAJobOfItsOwn(t *testing.T) {
	plan, err := PlanFix(reportOn("web db pc old bare clean",
		&fleetv1.VulnerabilityFinding{Cve: "CVE-1", Source: "glibc", State: "fixable", Fixed: "2", Updates: []string{"libc6", "locales"}, Machines: []uint32{0, 1}},
		&fleetv1.VulnerabilityFinding{Cve: "CVE-2", Source: "windows", State: "fixable", Machines: []uint32{2}},
		&fleetv1.VulnerabilityFinding{Cve: "CVE-3", Source: "linux", State: "reboot", Updates: []string{"linux-image-amd64"}, Machines: []uint32{1}},
		&fleetv1.VulnerabilityFinding{Cve: "CVE-3", Source: "linux", State: "fixable", Machines: []uint32{4}},
	), 1000)
	if err != nil {
		t.Fatal(err)
	}

	want := &jobv1.FixPlan{
		Jobs: []*jobv1.FixJob{
			{Selector: []string{"WEB", "DB"}, Devices: []string{"web", "db"}, Cves: []string{"CVE-1"}, Action: &jobv1.Action{Name: "patch.apply", Args: []string{"libc6", "locales"}}},
			{Selector: []string{"PC"}, Devices: []string{"pc"}, Cves: []string{"CVE-2"}, Action: &jobv1.Action{Name: "patch.apply", Options: map[string]string{"security": "true"}}},
		},
		Unfixed: []*jobv1.UnfixedMachines{{Why: "no-metapackage", Devices: []string{"bare"}}, {Why: "reboot", Devices: []string{"db"}}, {Why: "unknown", Devices: []string{"old"}}},
	}
	if diff := cmp.Diff(want, plan, protocmp.Transform()); diff != "" {
		t.Errorf("the plan (-want +got):\n%s", diff)
	}
}

func TestAFixTakesNoVersionOrOptionFromAController(t *testing.T) {
	for _, name := range []string{"libc6=1.0", "--purge", ""} {
		finding := &fleetv1.VulnerabilityFinding{State: "fixable", Updates: []string{name}, Machines: []uint32{0}}
		if plan, err := PlanFix(reportOn("web", finding), 1000); err == nil {
			t.Errorf("the package %q makes the plan %v", name, plan)
		}
	}
}

func TestAFixForManyMachinesFitsIntoASelector(t *testing.T) {
	finding := &fleetv1.VulnerabilityFinding{State: "fixable", Updates: []string{"libc6"}, Machines: []uint32{0, 1, 2}}
	plan, err := PlanFix(reportOn("a b c", finding), 2)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{`device.id in ["A", "B", "C"]`}, plan.GetJobs()[0].GetSelector()); diff != "" {
		t.Errorf("the selector (-want +got):\n%s", diff)
	}
}

func TestTheSpreadsheetOfFindingsKeepsTextAndUnknownMachines(t *testing.T) {
	report := reportOn("web old", &fleetv1.VulnerabilityFinding{Cve: "CVE-1", State: "accepted", AcceptedReason: "=1+1", Machines: []uint32{0}})
	report.Machines[1].Unknown = "it has not reported"
	sheet := string(FindingsCSV(report))
	if !strings.Contains(sheet, "web,,accepted,'=1+1,CVE-1") || !strings.Contains(sheet, "old,,unknown,it has not reported,") {
		t.Errorf("the spreadsheet is:\n%s", sheet)
	}
}
