package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/fleet/update"
)

func TestMacTarball(t *testing.T) {
	t.Chdir("../..") // for the licence
	r := release{options: options{to: t.TempDir()}, version: "1.2.3", when: time.Unix(1e9, 0), system: "darwin", arch: "arm64", scratch: t.TempDir()}
	program := filepath.Join(r.scratch, "warren")
	const machO = "\xcf\xfa\xed\xfe\x0c\x00\x00\x01, and the rest of a program"
	if err := errors.Join(write(program, []byte(machO)), r.packMac(program, nil)); err != nil {
		t.Fatal(err)
	}
	tarball := filepath.Join(r.to, "warren_1.2.3_darwin_arm64.tar.gz")
	const script = `tar -C "$1" -xzf "$2" && cd "$1/warren-1.2.3" && test -x warren && ls && cat README.txt`
	printed, err := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", t.TempDir(), tarball).CombinedOutput()
	for _, want := range []string{"LICENSE\n", "third-party.txt.gz\n", "has never run on a Mac"} {
		if err != nil || !strings.Contains(string(printed), want) {
			t.Errorf("the tarball lacks %q: %v\n%s", want, err, printed)
		}
	}
	if p, err := update.Inspect(tarball); !errors.Is(err, update.ErrNoPackage) {
		t.Errorf("warren update would send it to Linux machines as %+v: %v", p, err)
	}
}
