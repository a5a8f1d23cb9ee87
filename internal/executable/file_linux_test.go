package executable

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"warren/internal/testing/needtest"
)

// harden runs the test again in namespaces of its own, with a value of vm.memfd_noexec and a folder
// that has a mount option. It returns that folder there, and "" in the outer test.
func harden(t *testing.T, sysctl, option string) string {
	t.Helper()
	if dir := os.Getenv("WARREN_TEST_HARDENED"); dir != "" {
		return dir
	}
	needtest.Root(t)
	if _, err := os.Stat("/proc/sys/vm/memfd_noexec"); err != nil {
		needtest.Missing(t, "Linux 6.3")
	}
	if exec.Command("unshare", "--pid", "--fork", "--mount-proc", "true").Run() != nil {
		needtest.Missing(t, "namespaces")
	}

	script := fmt.Sprintf(`echo %s >/proc/sys/vm/memfd_noexec; mount -t tmpfs -o %s none "$WARREN_TEST_HARDENED"; "$0" "$@"`, sysctl, option)
	cmd := exec.Command("unshare", "--pid", "--fork", "--mount-proc", "sh", "-ec", script, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "WARREN_TEST_HARDENED="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "PASS: "+t.Name()) {
		t.Fatalf("%v\n%s", err, out)
	}
	return ""
}

func runShellFrom(dir string) error {
	shell, err := os.ReadFile("/bin/sh")
	if err != nil {
		return err
	}
	file, err := Create("sh", dir, bytes.NewReader(shell))
	if err != nil {
		return err
	}
	defer file.Close()
	cmd := exec.Cmd{Path: "/proc/self/fd/3", Args: []string{"sh", "-c", ":"}, ExtraFiles: []*os.File{file}}
	return cmd.Run()
}

func TestAProgramRunsWhereOnePlaceIsAllowed(t *testing.T) {
	for _, c := range []struct{ sysctl, option string }{{"0", "noexec"}, {"1", "noexec"}, {"2", "exec"}} {
		t.Run(c.sysctl+"-"+c.option, func(t *testing.T) {
			dir := harden(t, c.sysctl, c.option)
			if dir == "" {
				return
			}
			if err := Check(dir); err != nil {
				t.Error(err)
			}

			var runs sync.WaitGroup
			for range 100 { // some fork while others write
				runs.Go(func() {
					if err := runShellFrom(dir); err != nil {
						t.Error(err)
					}
				})
			}
			runs.Wait()
			if left, _ := os.ReadDir(dir); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

func TestBothSettingsAreNamedWhereNoPlaceIsAllowed(t *testing.T) {
	dir := harden(t, "2", "noexec")
	if dir == "" {
		return
	}
	for _, err := range []error{Check(dir), runShellFrom(dir)} {
		if said := fmt.Sprint(err); !strings.Contains(said, "vm.memfd_noexec=2") || !strings.Contains(said, dir+" is mounted noexec") {
			t.Errorf("got %v", err)
		}
	}
}
