package update

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/executable"
	"warren/internal/testing/needtest"
)

func TestDpkgRecordsAnUpdateOnANoexecVar(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "dpkg", "unshare")
	runtime.LockOSThread() // the thread ends with the test, and its empty /var with it
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		needtest.Missing(t, "namespaces")
	}
	const prepare = `
mount --make-rprivate /
mount -t tmpfs -o noexec none /var
cd /var
umask 022
mkdir -p lib/dpkg/info lib/dpkg/updates log tree/DEBIAN
touch lib/dpkg/status
printf 'Package: empty\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: none\n' >tree/DEBIAN/control
printf '#!/bin/sh\ntouch /var/configured\n' >tree/DEBIAN/postinst
chmod 755 tree/DEBIAN/postinst
dpkg-deb --build tree empty.deb`
	if _, err := runCommand(t.Context(), "sh", "-ec", prepare); err != nil {
		t.Fatal(err)
	}

	err := thisHost(nil).recordPackage(t.Context(), trial{Format: formatDeb, Package: "/var/empty.deb"})
	if err != nil || !fileExists("/var/configured") {
		t.Errorf("the package's script has not run: %v", err)
	}
	if !executable.Noexec("/var/lib/dpkg") {
		t.Error("the folder now allows programs for others too")
	}
}
