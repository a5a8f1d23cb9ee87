package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// TestResticPackage packs this system's restic under all three names, and reads what nfpm is told.
func TestResticPackage(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restic := restictest.Program(t)
	r := release{
		options: options{restic: t.TempDir(), to: t.TempDir(), nfpm: "true"},
		version: "1.2.3", when: time.Unix(1795800000, 0), arch: "all", scratch: t.TempDir(),
	}
	const module = "../../tools/restic"
	if err := r.makeResticFolder(module); err == nil || !strings.Contains(err.Error(), "restic-linux-amd64") {
		t.Errorf("without the programs: %v", err)
	}
	for _, name := range resticFiles() {
		if err := os.Symlink(restic, filepath.Join(r.restic, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.makeResticFolder(module); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(r.to); err != nil || len(files) > 0 {
		t.Errorf("the folder that people give to warren update has %v: %v", files, err)
	}
	for format, licence := range map[string]string{"deb": "/usr/share/doc/warren-restic/copyright", "rpm": "/usr/share/licenses/warren-restic/LICENSE"} {
		var c recipe
		text, err := os.ReadFile(filepath.Join(r.scratch, format+".yaml"))
		if err != nil || yaml.Unmarshal(text, &c) != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		var got []string
		for _, one := range c.Contents {
			got = append(got, one.Dst)
		}
		want := []string{
			"/usr/lib/warren/restic-linux-amd64", "/usr/lib/warren/restic-linux-arm64", "/usr/lib/warren/restic-windows-amd64.exe",
			licence, "/usr/share/doc/warren-restic/third-party.txt.gz",
		}
		// The scripts of the package warren would restart its service.
		if !slices.Equal(got, want) || c.Name != "warren-restic" || c.License != "BSD-2-Clause" || len(c.Scripts) > 0 {
			t.Errorf("the recipe of the %s is\n%s", format, text)
		}
	}
	unpack := exec.CommandContext(t.Context(), "sh", "-ec", `sha256sum -c SHA256SUMS; tar -xzf warren-restic_1.2.3_all.tar.gz; cd warren-restic-1.2.3
		cmp restic-windows-amd64.exe "$0"; test -x restic-linux-arm64; grep -q "Alexander Neumann" LICENSE; zgrep -q minio-go third-party.txt.gz`, restic)
	unpack.Dir = r.to + "-restic"
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Errorf("the archive: %v\n%s", err, out)
	}
}
