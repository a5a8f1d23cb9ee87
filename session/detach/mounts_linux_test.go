package detach

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
)

// TestFiles runs itself in mount and process namespaces of its own, in which a
// folder is hidden from all but process 1, and looks into that folder from a
// program that it starts.
func TestFiles(t *testing.T) {
	needtest.Root(t)
	if dir := os.Getenv("WARREN_TEST_HIDDEN"); dir != "" {
		if got, err := exec.CommandContext(t.Context(), "ls", dir).Output(); err != nil || len(got) > 0 {
			t.Fatalf("the folder is not hidden: %q, %v", got, err)
		}
		for i := range 200 { // enough for every thread to have its turn
			err := Files(func() error {
				if got, err := exec.CommandContext(t.Context(), filepath.Join(dir, "seen"), "a").Output(); string(got) != "seen a\n" {
					t.Errorf("the program sees %q, %v", got, err)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(filepath.Join(dir, "seen")); err == nil {
				t.Fatal("the node itself sees the folder now")
			}
			if t.Failed() {
				t.Fatalf("round %d", i)
			}
		}
		return
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "seen"), []byte("#!/bin/sh\necho seen $1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	again(t, `mount -t tmpfs none "$0"`, dir, "WARREN_TEST_HIDDEN")
}

// TestWritable starts where a folder is read-only for a moment, as a service
// does that begins while the system's disk is.
func TestWritable(t *testing.T) {
	needtest.Root(t)
	dir := os.Getenv("WARREN_TEST_READONLY")
	if dir == "" {
		again(t, `mount --bind "$0" "$0" && mount -o remount,bind,ro,nosuid "$0"`, t.TempDir(), "WARREN_TEST_READONLY")
		return
	}
	file := filepath.Join(dir, "file")
	system := func(command string) {
		if out, err := exec.CommandContext(t.Context(), "nsenter", "-t", "1", "-m", "sh", "-c", command, dir).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
	system(`mount --bind "$0" "$0" && mount -o remount,bind,ro "$0"`)
	if ok, err := Writable(dir); ok || err != nil || os.WriteFile(file, nil, 0o600) == nil {
		t.Fatalf("read-only for the system: %v, %v", ok, err)
	}
	system(`mount -o remount,bind,rw "$0"`)
	for range 2 {
		if ok, err := Writable(dir); !ok || err != nil {
			t.Fatalf("writable for the system: %v, %v", ok, err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil || st.Flags&unix.ST_NOSUID == 0 {
		t.Errorf("other options of the mount were lost: %x, %v", st.Flags, err)
	}
}

// again runs t's test once more: mount changes what it sees of dir, and process
// 1, an outer shell, sees dir as it is. The variable tells it dir.
func again(t *testing.T, mount, dir, variable string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "unshare", "--pid", "--fork", "--mount", "--mount-proc", "sh", "-c",
		`unshare --mount sh -c '`+mount+` && exec "$@"' "$0" "$@"; exit $?`,
		dir, os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), variable+"="+dir)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "PASS") {
		if strings.Contains(string(out), unix.EPERM.Error()) {
			t.Skip("this machine lets nobody make mount namespaces")
		}
		t.Fatalf("%v\n%s", err, out)
	}
}
