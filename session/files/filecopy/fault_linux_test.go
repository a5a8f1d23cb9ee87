package filecopy

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
)

// hasOwnMounts reports whether the test runs in a mount namespace of its own. If not, it runs the
// test again in one.
func hasOwnMounts(t *testing.T) bool {
	needtest.Root(t)
	const inside = "WARREN_TEST_OWN_MOUNTS"
	if os.Getenv(inside) != "" {
		return true
	}

	again := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), inside+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if out, err := again.CombinedOutput(); os.IsPermission(err) {
		t.Skip("cannot make a mount namespace")
	} else if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

func TestFullTarget(t *testing.T) {
	if !hasOwnMounts(t) {
		return
	}
	onEachRoute(t, func(t *testing.T, r route) {
		check(t, os.WriteFile("big", noise(32*blockSize), 0o644), os.Mkdir("out", 0o755), syscall.Mount("", "out", "tmpfs", 0, "size=512k"))
		defer func() { check(t, syscall.Unmount("out", 0)) }() // fails if a file was left open
		create(t, "out/big")
		r.copies(t, recursive("big", "out"), nil, Full)
		if old, _ := os.ReadFile("out/big"); string(old) != "out/big" || listing(t, "out") != "big" {
			t.Errorf("out has %q, the old file %d bytes", listing(t, "out"), len(old))
		}
	})
}

func TestFileWithoutASize(t *testing.T) {
	t.Chdir(t.TempDir())
	upload.copies(t, recursive("/proc/version", "."), nil)
	want, err := os.ReadFile("/proc/version")
	check(t, err)
	if got, _ := os.ReadFile("version"); string(got) != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFolderIsNotCopiedIntoItself(t *testing.T) {
	onEachRoute(t, func(t *testing.T, r route) {
		create(t, "d/file", "d/sub/deep/", "to-deep->d/sub/deep")
		here, err := os.Getwd()
		check(t, err)
		before := listing(t, ".")
		for _, c := range [][2]string{{".", "backup"}, {"d", here + "/d/sub"}, {"d", "to-deep/new"}, {"[d]", "d/sub/deep"}} {
			r.copies(t, recursive(c[0], c[1]), nil, Invalid)
			if after := listing(t, "."); after != before {
				t.Fatalf("copying %q left %.200q", c, after)
			}
		}
		r.copies(t, recursive("d/sub", "d/beside"), nil)
	})
}
