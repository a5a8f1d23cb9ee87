package action

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
)

func TestFoldersThatAreNeverErased(t *testing.T) {
	for _, folder := range []string{
		"", "home/anna", "~/x", "/", "//", "/.", "/home/..", "/home/../etc", "/etc", "/etc/ssh/", "//usr/bin", "/var", "/var/lib/warren", "/home/a\nb",
		`C:`, `C:x`, `C:\`, `c:/`, `\Users`, `\\server\share`, `\\?\C:\Users`, `C:\WINDOWS\System32`, `c:/program files/x`, `C:\PROGRA~1`, `C:\Windows.`,
		`C:\Windows \x`, `C:\Windows::$INDEX_ALLOCATION`, `C:\Users\..\Windows`,
	} {
		if CheckFolders([]string{"/home/anna", folder}) == nil {
			t.Errorf("%q would be erased", folder)
		}
	}
	if err := CheckFolders([]string{"/home", "/home/anna/", "/var/home/anna", "/srv/a b", "/etcetera", `C:\Users\anna`, `d:/work`}); err != nil {
		t.Error(err)
	}
}

func TestEraseFollowsNoLink(t *testing.T) {
	f := newFakeMachine(t)
	for _, name := range []string{"home/anna/a/b/c", "home/anna/.hidden", "home/ben/work/kept", "home/file"} {
		f.put(name, "x")
	}
	for link, to := range map[string]string{"home/anna/a/relative": "../../ben", "home/anna/absolute": f.hostPath("home/ben"), "home/link": "ben"} {
		if err := os.Symlink(to, f.hostPath(link)); err != nil {
			t.Fatal(err)
		}
	}
	f.fails("not everything", Secure, "/home/link", "/home/link/work", "/home/file", "/home/nobody", `C:\Users\ben`, "/home/anna")
	f.changed("folder /home/anna:  -> entries deleted: 6")
	equal(t, []bool{f.fileExists("home/anna"), f.fileExists("home/link/work/kept"), f.fileExists("home/file")}, []bool{false, true, true})
	f.fails("invalid", Secure)
	f.fails("invalid", Secure, "lock=yes")
}

func TestEraseCrossesNoMount(t *testing.T) {
	needtest.Root(t)
	f := newFakeMachine(t)
	for _, name := range []string{"home/anna/gone", "home/anna/share/hidden", "srv/share/kept"} {
		f.put(name, "x")
	}
	// The thread stays locked, so it ends with the test, and its mounts with it.
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skipf("no mount namespace: %v", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	// A bind mount has the device number of the folder around it.
	if err := unix.Mount(f.hostPath("srv/share"), f.hostPath("home/anna/share"), "", unix.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(f.hostPath("home/anna/share"), 0) //nolint:errcheck // the folder's removal would fail

	f.fails("not everything", Secure, "/home/anna")
	f.changed()
	equal(t, []bool{f.fileExists("home/anna/gone"), f.fileExists("srv/share/kept")}, []bool{false, true})

	f.does(Secure, "/home/anna/share") // one that is named is emptied
	equal(t, []bool{f.fileExists("home/anna/share"), f.fileExists("srv/share/kept")}, []bool{true, false})
}

// withAccounts gives the machine accounts. Its fakes of loginctl and pkill only log their arguments.
func (f *fakeMachine) withAccounts() {
	f.put("etc/passwd", "root:x:0:0::/root:/bin/bash\ndaemon:x:1:1::/:/usr/sbin/nologin\npostgres:x:104:104::/:/bin/bash\nkiosk:x:500:500::/:/bin/sh\n"+
		"anna:x:1000:1000::/home/anna:/bin/bash\nkeyonly:x:1001:1001::/:/bin/sh\nnobody:x:65534:65534::/:/usr/sbin/nologin\n")
	f.put("etc/shadow", "root:$y$r:19000::::::\ndaemon:*:19000::::::\npostgres:!:19000::::::\nkiosk::19000::::::\nanna:$y$a:19000::::::\n"+
		"keyonly:!:19000::::::\nnobody:*:19000::::::\n")
	f.programs["pkill"] = `echo pkill "$@" >>log; exit 1`
	f.programs["loginctl"] = `if [ "$1" = list-users ]; then printf '   0 root no\n1000 anna no\n70001 ldap no\n'; else echo "$@" >>log; fi`
}

func TestLockWithUsermod(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "usermod")
	f := newFakeMachine(t)
	f.withAccounts()
	f.put("etc/group", "root:x:0:\n")
	f.programs["usermod"] = `exec usermod --prefix "${ROOT:?}" "$@"` // the real one, on the files of the test
	f.does(Secure, "lock=true")
	equal(t, f.readText("etc/shadow"), "root:!$y$r:19000::::::\ndaemon:*:19000::::::\npostgres:!:19000::::::\nkiosk:!:19000:::::1:\nanna:!$y$a:19000:::::1:\n"+
		"keyonly:!:19000:::::1:\nnobody:*:19000::::::\n")
	f.logged("pkill -KILL -U 1000\npkill -KILL -U 1001\npkill -KILL -U 500\n")
	equal(t, len(f.changes), 5)
	equal(t, strings.HasPrefix(f.changes[4], "lock accounts:") && f.fileExists("etc/nologin"), true)
}

func TestLockThatFailsIsNotReportedAndStopsNothing(t *testing.T) {
	f := newFakeMachine(t)
	f.withAccounts()
	f.put("run/systemd/system/x", "")
	f.put("home/anna/secret", "x")
	f.programs["usermod"] = "true" // a fake that says it has worked
	f.fails("not everything", Secure, "lock=true", "/home/anna")
	f.changed("folder /home/anna:  -> entries deleted: 1")
	f.logged("terminate-user -- 0\nterminate-user -- 1000\nterminate-user -- 70001\n")
}

func TestFoldersOnServersAreToldFromLocalOnes(t *testing.T) {
	const mounts = `29 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
291 29 0:50 / /home rw - nfs4 files:/home rw
30 29 0:51 / /mnt/cloud rw - fuse.rclone drive: rw
31 29 8:2 / /data rw - fuseblk /dev/sda2 rw
`
	for id, want := range map[string]string{"29": "", "291": "nfs4", "30": "fuse.rclone", "31": ""} {
		if got := networkMount(mounts, id); got != want {
			t.Errorf("mount %s: %q, want %q", id, got, want)
		}
	}
}
