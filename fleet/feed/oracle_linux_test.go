package feed

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// randomVersion returns a version in which the parts that are hard to order are frequent.
func randomVersion(random *rand.Rand, endings ...string) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	return pick("", "", "", "1:") + pick("1", "2") + "." + pick("0", "2", "02", "10") + pick("", "", "~rc1", "+dfsg", "a", ".1", "p1") + "-" + pick("1", "2", "10") + pick(endings...)
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFindingsAgreeWithDebsecan(t *testing.T) {
	needtest.Programs(t, "debsecan")
	random := faulttest.Rand(t)
	version := func() string { return randomVersion(random, "", "+deb12u1", "+deb12u10", "~deb12u2", "+b1", ".1") }

	var records []fakefeed.Record
	var names, entries, status strings.Builder
	machine := debian()
	for source := range waittest.Rounds(200, 2000) {
		name := fmt.Sprint("source", source)
		for range 5 {
			fixed := version()
			if random.IntN(10) == 0 {
				fixed = ""
			}
			cve := fmt.Sprint("CVE-2024-", 1000+len(records))
			fmt.Fprintf(&names, "%s,,\n", cve)
			fmt.Fprintf(&entries, "%s,%d,S ?F,%s,\n", name, len(records), fixed)
			records = append(records, fakefeed.Debian12(cve, name, fixed))
		}

		p := &fleetv1.InstalledPackage{Name: "lib" + name, Version: version(), Source: name, SourceVersion: version()}
		machine.Packages = append(machine.Packages, p)
		fmt.Fprintf(&status, "Package: %s\nStatus: install ok installed\nSource: %s (%s)\nVersion: %s\n\n", p.GetName(), name, p.GetSourceVersion(), p.GetVersion())
	}

	var tracker bytes.Buffer
	compressor := zlib.NewWriter(&tracker)
	fmt.Fprintf(compressor, "VERSION 1\n%s\n%s\n\n", &names, &entries)
	_ = compressor.Close() // a buffer takes everything
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "bookworm"), tracker.Bytes())
	writeFile(t, filepath.Join(dir, "status"), []byte(status.String()))
	out, err := exec.CommandContext(t.Context(), "debsecan", "--suite", "bookworm", "--source", "file://"+dir+"/", "--status", filepath.Join(dir, "status"), "--format", "bugs").Output()
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Fields(string(out))

	c := newController(t)
	c.imports(fakefeed.Zip(c.now, records...))
	var got []string
	for _, finding := range c.report(machine, &fleetv1.VulnerabilityFilter{All: true}).GetFindings() {
		got = append(got, finding.GetCve())
	}
	equal(t, "the CVEs", slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
	if len(want) < len(records)/4 {
		t.Errorf("debsecan finds only %d of %d", len(want), len(records))
	}
}

// TestVersionsAreOrderedAsByThePackageManagers makes each pair of versions a package and its fix.
func TestVersionsAreOrderedAsByThePackageManagers(t *testing.T) {
	for _, system := range []struct {
		name, release, ecosystem, program string
		endings                           []string
		// script reads pairs, and prints for each whether the first is lower.
		script string
	}{
		{
			"debian", "12", "Debian:12", "dpkg",
			[]string{"", "+deb12u1", "~deb12u2", "ubuntu0.1", "ubuntu0.1~esm1", "+b1"},
			`while read -r a b; do dpkg --compare-versions "$a" lt "$b" && echo true || echo false; done`,
		},
		{
			"almalinux", "9", "AlmaLinux:9", "rpm",
			[]string{".el9", ".el9_2", ".el9_2.1", ".el9_10", ".el9_2.alma.1", "^git1.el9", "~pre.el9"},
			`rpm --eval '%{lua: for line in io.lines() do local a, b = line:match("(%S+) (%S+)"); print(tostring(rpm.ver(a) < rpm.ver(b)) .. "\n") end}'`,
		},
	} {
		t.Run(system.program, func(t *testing.T) {
			needtest.Programs(t, system.program)
			random := faulttest.Rand(t)
			machine := linux(system.name, system.release)
			var records []fakefeed.Record
			var pairs []string
			for i := range waittest.Rounds(300, 3000) {
				name := fmt.Sprint("package", i)
				have := randomVersion(random, system.endings...)
				fixed := randomVersion(random, system.endings...)
				if i%2 == 0 { // so that the release decides
					fixed = have[:strings.Index(have, "-")] + fixed[strings.Index(fixed, "-"):]
				}
				pairs = append(pairs, have+" "+fixed)
				machine.Packages = append(machine.Packages, installed(name, "", have))
				records = append(records, fakefeed.Record{ID: fmt.Sprint("CVE-2024-", 1000+i), Affected: []fakefeed.Affected{{Ecosystem: system.ecosystem, Package: name, Fixed: fixed}}})
			}

			oracle := exec.CommandContext(t.Context(), "sh", "-c", system.script)
			oracle.Stdin = strings.NewReader(strings.Join(pairs, "\n") + "\n")
			out, err := oracle.Output()
			verdicts := strings.Fields(string(out))
			if err != nil || len(verdicts) != len(pairs) {
				t.Fatalf("%s has judged %d of %d pairs: %v", system.program, len(verdicts), len(pairs), err)
			}

			c := newController(t)
			c.imports(fakefeed.Zip(c.now, records...))
			found := map[string]bool{}
			for _, finding := range c.report(machine, nil).GetFindings() {
				found[finding.GetCve()] = true
			}
			for i, record := range records {
				if fmt.Sprint(found[record.ID]) != verdicts[i] {
					t.Errorf("for %s, %s says that the first is lower: %s", pairs[i], system.program, verdicts[i])
				}
			}
		})
	}
}
