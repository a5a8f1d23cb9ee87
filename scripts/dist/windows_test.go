package main

import (
	"archive/zip"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"warren/fleet/update"
	"warren/internal/testing/waittest"
	"warren/scripts/msi/msitest"
)

func TestWindowsFilesAreTheSameTwice(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	p := msitest.Fake(t)
	var base string
	var lists [2]string
	for i := range lists {
		r := release{options: options{to: t.TempDir()}, version: "1.2.3", when: p.When, system: "windows", arch: "amd64", scratch: t.TempDir()}
		if err := r.packWindows(p, nil); err != nil {
			t.Fatal(err)
		}
		if err := sums(r.to); err != nil {
			t.Fatal(err)
		}
		list, err := os.ReadFile(filepath.Join(r.to, "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		lists[i], base = string(list), filepath.Join(r.to, r.name())
	}
	if names := regexp.MustCompile(`  warren_1.2.3_windows_amd64.(cdx.json|msi|zip)\n`).FindAllString(lists[0], -1); len(names) != 3 || lists[0] != lists[1] {
		t.Errorf("first:\n%s\nthen:\n%s", lists[0], lists[1])
	}

	if p, err := update.Inspect(base + ".zip"); err != nil || p.Version != "1.2.3" || p.Arch != "amd64" {
		t.Errorf("warren update takes the zip for %+v: %v", p, err)
	}
	archive, err := zip.OpenReader(base + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	program, err := fs.ReadFile(archive, "warren.exe")
	if err != nil {
		t.Fatal(err)
	}
	bom, err := os.ReadFile(base + ".cdx.json")
	if err != nil || !strings.Contains(string(bom), fmt.Sprintf("%x", sha256.Sum256(program))) || !strings.Contains(string(bom), `"windows"`) {
		t.Errorf("the bill is not that of the program in the zip: %v\n%s", err, bom)
	}
}
