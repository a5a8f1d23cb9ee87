//go:build linux

package service

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/node/fault"
)

func TestNotify(t *testing.T) {
	for name, address := range map[string]string{"file": filepath.Join(t.TempDir(), "notify"), "abstract": "@warren-test-" + t.Name()} {
		t.Run(name, func(t *testing.T) {
			c, err := net.ListenPacket("unixgram", address)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			t.Setenv("NOTIFY_SOCKET", address)
			Notify("READY=1", "STATUS=ready")
			got := make([]byte, 100)
			n, _, err := c.ReadFrom(got)
			if err != nil || string(got[:n]) != "READY=1\nSTATUS=ready" {
				t.Errorf("got %q, %v", got[:n], err)
			}
		})
	}
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "nobody"))
	Notify("READY=1") // nobody listens
}

func TestWhatOthersCanChangeIsNotInstalled(t *testing.T) {
	needtest.Root(t)
	if err := checkOnlyRootCanChange("/bin/sh"); err != nil {
		t.Errorf("/bin/sh: %v", err)
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "in", "warren")
	if err := os.Mkdir(filepath.Dir(program), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(program, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := checkOnlyRootCanChange(program); err != nil {
		t.Errorf("root's own: %v", err)
	}
	refused := func(what string) {
		t.Helper()
		if err := checkOnlyRootCanChange(program); fault.KindOf(err) != fault.Denied {
			t.Errorf("%s: %v", what, err)
		}
	}
	for _, path := range []string{program, filepath.Dir(program), dir} {
		if err := os.Chmod(path, 0o777); err != nil {
			t.Fatal(err)
		}
		refused(path + " that all can write")
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(path, 12345, 0); err != nil {
			t.Fatal(err)
		}
		refused(path + " of somebody else")
		if err := os.Chown(path, 0, 0); err != nil {
			t.Fatal(err)
		}
	}
	program = filepath.Join(dir, "none")
	if err := checkOnlyRootCanChange(program); fault.KindOf(err) != fault.NotFound {
		t.Errorf("a program that is not there: %v", err)
	}
}

// TestUnitIsWholeLines: a path never becomes a setting of its own.
func TestUnitIsWholeLines(t *testing.T) {
	text := Unit("/usr/bin/warren", "/srv/a b%c\"d")
	for _, want := range []string{
		`ExecStart=/usr/bin/warren --state "/srv/a b%%c\"d" up --host-files`,
		`ExecStopPost=-/usr/bin/warren let-go-of-keys "/srv/a b%%c\"d/held"`,
		`ReadWritePaths="/srv/a b%%c\"d"`,
		`ConditionPathExists=/srv/a b%%c"d/member`,
	} {
		if !strings.Contains(text, "\n"+want+"\n") {
			t.Errorf("no line %s in\n%s", want, text)
		}
	}
	if got := PackageUnit(); !strings.Contains(got, "\nExecStart=/usr/bin/warren --state /var/lib/warren up --host-files\n") ||
		strings.TrimPrefix(got, packageHeader) != strings.TrimPrefix(Unit(PackageProgram, systemFolder), installHeader) {
		t.Errorf("a package's unit is another:\n%s", got)
	}
	for _, word := range []string{"MARK", "PROGRAM", "FOLDER", "HELD", "CAPABILITIES"} {
		if strings.Contains(text, word) {
			t.Errorf("%s was not filled in", word)
		}
	}
}

// TestOlderUnit: what an earlier version installed is known, wherever its
// program lies, and nobody else's unit is meddled with.
func TestOlderUnit(t *testing.T) {
	const dir = "/var/lib/warren"
	now := Unit("/opt/warren", dir)
	before := strings.Replace(now, "KillMode=process", "KillMode=mixed", 1)
	for name, tt := range map[string]struct {
		text string
		want bool
	}{
		"this version's":   {now, false},
		"an earlier one's": {before, true},
		"another folder's": {strings.ReplaceAll(before, dir, "/srv/other"), false},
		"another hand's":   {strings.TrimPrefix(before, installHeader), false},
		"masked":           {"", false},
	} {
		if got := isOutdatedUnit(tt.text, dir); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
