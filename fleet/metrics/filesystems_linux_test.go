package metrics

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"warren/internal/testing/needtest"
)

// mountsOf lists the volumes of a fake machine, the broken ones with a "!".
func mountsOf(t *testing.T, files map[string]string) (points []string) {
	t.Helper()
	root, tree := t.TempDir(), fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	for _, v := range readVolumes(root) {
		if v.broken {
			v.mountPoint += "!"
		}
		points = append(points, v.mountPoint)
	}
	return points
}

func TestReadOnlyAfterErrorsInFakeKernelFiles(t *testing.T) {
	const self, ofInit = "proc/self/mountinfo", "proc/1/mountinfo"
	line := func(options, kind, super string) string {
		return "5 1 8:1 / /a " + options + " - " + kind + " /dev/sda1 " + super + "\n"
	}
	silent := func(kernel, errorTime, policy string) map[string]string {
		return map[string]string{
			self: line("rw", "ext4", "rw"), "proc/sys/kernel/osrelease": kernel, "proc/stat": "cpu 1\nbtime 1000\n",
			"sys/fs/ext4/sda1/last_error_time": errorTime, "proc/fs/ext4/sda1/options": "rw\nerrors=" + policy + "\n",
		}
	}
	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"healthy":                       {map[string]string{self: line("rw", "ext4", "rw,errors=remount-ro")}, "/a"},
		"read-only on purpose":          {map[string]string{self: line("ro", "ext4", "ro")}, "/a"},
		"emergency_ro":                  {map[string]string{self: line("rw", "ext4", "rw,errors=remount-ro,emergency_ro")}, "/a!"},
		"the superblock alone":          {map[string]string{self: line("rw", "btrfs", "ro")}, "/a!"},
		"an image with errors":          {map[string]string{self: "5 1 7:0 / /a rw - ext4 /dev/loop0 ro\n"}, "/a!"},
		"errors, seen by the service":   {map[string]string{self: line("ro", "btrfs", "ro"), ofInit: line("rw", "btrfs", "ro")}, "/a!"},
		"remounted outside the service": {map[string]string{self: line("rw", "ext4", "ro"), ofInit: line("ro", "ext4", "ro")}, "/a"},
		"errors that ext4 has counted":  {map[string]string{self: line("ro", "ext4", "ro"), "sys/fs/ext4/sda1/errors_count": "2\n"}, "/a!"},
		"Linux 6.12":                    {silent("6.12.48+deb13-amd64", "1001", "remount-ro"), "/a!"},
		"Linux 6.12, before the boot":   {silent("6.12.48+deb13-amd64", "999", "remount-ro"), "/a"},
		"Linux 6.12, told to go on":     {silent("6.12.48+deb13-amd64", "1001", "continue"), "/a"},
		"Debian's Linux 6.1":            {silent("6.1.0-50-cloud-amd64", "1001", "remount-ro"), "/a!"},
		"Linux 5.15":                    {silent("5.15.0-140-generic", "1001", "remount-ro"), "/a!"},
		"Linux 6.15, mounted again":     {silent("6.15.0", "1001", "remount-ro"), "/a"},
		"btrfs, read-only on purpose":   {map[string]string{self: line("ro", "btrfs", "ro")}, "/a"},
		"btrfs beside its snapshot":     {map[string]string{self: line("rw", "btrfs", "ro") + "6 1 8:1 /old /b ro - btrfs /dev/sda1 ro\n"}, "/a!"},
	} {
		if got := mountsOf(t, c.files); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRealExt4TurnsReadOnlyAfterAnError(t *testing.T) {
	needtest.Root(t)
	dir := t.TempDir()
	// The namespace ends with the script, so it leaves copies of what the kernel said.
	script := exec.Command("unshare", "--mount", "sh", "-ec", `PATH=$PATH:/usr/sbin
		truncate -s 8M image; mkfs.ext4 -q image; mkdir mnt
		mount -o loop,errors=remount-ro image mnt || exit 77
		name=$(basename "$(findmnt -no SOURCE mnt)")
		keep() {
			for file in /proc/self/mountinfo /proc/stat /proc/sys/kernel/osrelease /proc/fs/ext4/$name/options /sys/fs/ext4/$name/errors_count /sys/fs/ext4/$name/last_error_time; do
				mkdir -p "$1${file%/*}"; cat $file >"$1$file"
			done
		}
		keep before
		echo test >/sys/fs/ext4/$name/trigger_fs_error || exit 77
		keep after`)
	script.Dir = dir
	out, err := script.CombinedOutput()
	if script.ProcessState.ExitCode() == 77 {
		t.Skipf("this machine mounts no images: %s", out)
	} else if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for when, want := range map[string]bool{"before": false, "after": true} {
		all := readVolumes(filepath.Join(dir, when))
		if i := slices.IndexFunc(all, func(v volume) bool { return strings.HasPrefix(v.mountPoint, dir) }); i < 0 || all[i].broken != want {
			t.Errorf("%s the error: %+v", when, all)
		}
	}
}
