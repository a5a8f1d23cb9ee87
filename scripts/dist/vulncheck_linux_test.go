package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// databaseOf returns a folder with an invented vulnerability in every version of each package, by module.
func databaseOf(t *testing.T, packages map[string]string) string {
	t.Helper()
	const entry = `{"id": %q, "modified": "2026-01-01T00:00:00Z", "summary": "A hole in %s", "database_specific": {}, "affected": [{
		"package": {"ecosystem": "Go", "name": %q}, "ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}],
		"ecosystem_specific": {"imports": [{"path": %[2]q}]}}]}`
	dir := t.TempDir()
	count := 0
	for module, name := range packages {
		count++
		id := fmt.Sprintf("GO-2000-%04d", count)
		if err := os.WriteFile(filepath.Join(dir, id+".json"), fmt.Appendf(nil, entry, id, name, module), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// runMake runs make in the repository, with the Go that is installed.
func runMake(t *testing.T, args ...string) (string, error) {
	t.Helper()
	needtest.Programs(t, "make")
	cmd := exec.CommandContext(t.Context(), "make", append([]string{"-C", "../.."}, args...)...)
	cmd.Env = append(cmd.Environ(), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestAReleaseStopsOnAFindingOrWithoutADatabase(t *testing.T) {
	waittest.Long(t)
	stops := func(database string, texts ...string) {
		t.Helper()
		out, err := runMake(t, "-o", "release-toolchain", "release", "GOVULNDB="+database, "KEY=none")
		if err == nil || strings.Contains(out, "fingerprint") {
			t.Errorf("with %s the release went on: %v\n%s", database, err, out)
		}
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("with %s the output lacks %q:\n%s", database, text, out)
			}
		}
	}
	stops(filepath.Join(t.TempDir(), "missing"), "is no vulnerability database")
	stops(t.TempDir(), "is no vulnerability database")
	stops(databaseOf(t, map[string]string{"stdlib": "net/http"}), "A hole in net/http")

	// Each of these is in one program alone, and the first only on Windows.
	stops(databaseOf(t, map[string]string{
		"golang.org/x/sys":                 "golang.org/x/sys/windows/svc/mgr",
		"github.com/prometheus/prometheus": "github.com/prometheus/prometheus/promql",
		"github.com/gosnmp/gosnmp":         "github.com/gosnmp/gosnmp",
		"github.com/restic/chunker":        "github.com/restic/chunker",
	}), "did not pass ./go.mod programs/telemetry/go.mod programs/poller/go.mod tools/restic/go.mod")

	clean := databaseOf(t, map[string]string{"example.com/unused": "example.com/unused"})
	if out, err := runMake(t, "vulncheck", "GOVULNDB=file://"+clean); err != nil || !strings.Contains(out, "no known vulnerability") {
		t.Errorf("without a finding: %v\n%s", err, out)
	}
}

func TestAReleaseNeedsTheToolchain(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for version, isNewEnough := range map[string]bool{"go1.26.8": false, "go1.99rc1": false, "go1.26.100": true, "go1.99.0": true} {
		if err := os.WriteFile(filepath.Join(dir, "go"), []byte("#!/bin/sh\necho "+version+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		if out, err := runMake(t, "release-toolchain"); (err == nil) != isNewEnough {
			t.Errorf("with %s: %v\n%s", version, err, out)
		}
	}
}
