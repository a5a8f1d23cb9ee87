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

func TestAJobThatSucceedsMayHaveMissedTheFix(t *testing.T) {
	const meta = "linux-image-generic-hwe-24.04"
	type finding = fleetv1.VulnerabilityFinding
	kernel := &finding{Source: "linux-hwe-6.14", Installed: "6.14.0-30.30", Fixed: "6.17", Updates: []string{meta}}
	glibc := &finding{Source: "glibc", Installed: "1", Fixed: "3", Updates: []string{"libc6", "locales"}}
	windows := &finding{Source: "windows", Fixed: "10.0.26100.4061"}
	changed := func(name, before, after string) []*jobv1.Change {
		return []*jobv1.Change{{Subject: name, Before: before, After: after}}
	}

	for name, c := range map[string]struct {
		finding  *finding
		changes  []*jobv1.Change
		isMissed bool
	}{
		"no kernel is offered":           {kernel, nil, true},
		"the old series has an update":   {kernel, changed(meta, "6.14.0-36.36", "6.14.0-37.37~24.04.1"), true},
		"the metapackage has moved":      {kernel, changed(meta, "6.14.0-36.36", "6.17.0-14.14~24.04.1"), false},
		"another package is updated":     {glibc, changed("vim", "1", "3"), true},
		"the update is older":            {glibc, changed("libc6", "1", "2"), true},
		"the fix is installed":           {glibc, changed("libc6", "1", "3"), false},
		"it is installed beside the old": {glibc, changed("libc6", "1", "1, 3"), false},
		"an older one is added to two":   {glibc, changed("libc6", "0, 1", "0, 1, 2"), true},
		"the package has other numbers":  {glibc, changed("locales", "0.1", "0.3"), false},
		"the package is replaced":        {glibc, changed("libc6", "1", ""), false},
		"Windows is offered nothing":     {windows, nil, true},
		"Windows is updated":             {windows, changed("KB5058411", "", "installed"), false},
	} {
		c.finding.Cve = "CVE-1"
		c.finding.State = "fixable"
		c.finding.Machines = []uint32{0, 1, 2}
		held := &finding{Cve: "CVE-2", State: "held", Updates: []string{"nginx"}, Machines: []uint32{0}}
		results := []*jobv1.Result{{Node: "WEB", State: jobv1.State_STATE_DONE, Changes: c.changes}, {Node: "DB", State: jobv1.State_STATE_FAILED}}

		var want []MissedFix
		if c.isMissed {
			want = []MissedFix{{CVE: "CVE-1", Fixed: c.finding.GetFixed(), Devices: []string{"web"}}}
		}
		if diff := cmp.Diff(want, MissedFixes(reportOn("web db later", c.finding, held), results)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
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
