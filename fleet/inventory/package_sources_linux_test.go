package inventory

import (
	"fmt"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/testing/needtest"
)

// dpkgEntry is a stanza of dpkg's status file with further lines.
func dpkgEntry(name, version, more string) string {
	return fmt.Sprintf("Package: %s\nStatus: install ok installed\nArchitecture: all\nVersion: %s\n%s\n", name, version, more)
}

func (f *fakeMachine) packageList() *fleetv1.PackageList {
	f.t.Helper()
	list := &fleetv1.PackageList{}
	f.newest(fleet.Packages, list)
	return list
}

func (f *fakeMachine) foreignPackages() (names []string) {
	f.t.Helper()
	for _, p := range f.packageList().GetPackages() {
		if p.GetForeign() {
			names = append(names, p.GetName())
		}
	}
	return names
}

func TestDpkgPackagesNameTheirSourcesAndTheRunningKernel(t *testing.T) {
	f := newFakeMachine(t)
	status := dpkgEntry("bsdutils", "1:2.38.1-5+b1", "Source: util-linux (2.38.1-5)\n") + dpkgEntry("libc6", "2.36-9", "Source: glibc\n") +
		dpkgEntry("linux-image-6.1.0-18-amd64", "6.1.76-1", "Source: linux-signed-amd64 (6.1.76+1)\nBuilt-Using: gcc-12 (= 12.2), linux (= 6.1.76-1)\n")
	f.write(dpkgStatus, status+dpkgEntry("vim", "9", ""))
	f.start()
	kernel := &fleetv1.RunningKernel{Release: "6.1.0-18-amd64", Package: "linux-image-6.1.0-18-amd64", Source: "linux", SourceVersion: "6.1.76-1"}
	equal(t, f.packageList(), &fleetv1.PackageList{HasSources: true, Kernel: kernel, Packages: []*fleetv1.InstalledPackage{
		{Name: "bsdutils", Version: "1:2.38.1-5+b1", Source: "util-linux", SourceVersion: "2.38.1-5"},
		{Name: "libc6", Version: "2.36-9", Source: "glibc"},
		{Name: "linux-image-6.1.0-18-amd64", Version: "6.1.76-1", Source: "linux"},
		{Name: "vim", Version: "9"},
	}})

	// A hold is sent although no version has changed. The package of the kernel is newer than what has booted.
	f.write("/proc/sys/kernel/version", "#1 SMP PREEMPT_DYNAMIC Debian 6.1.75-1 (2024-02-01)\n")
	f.write(dpkgStatus, status+"Package: vim\nStatus: hold ok installed\nArchitecture: all\nVersion: 9\n")
	f.after(checkInterval)
	f.expect()
	equal(t, f.packageList().GetPackages()[3].GetHeld(), true)
	equal(t, f.packageList().GetKernel().GetSourceVersion(), "6.1.75-1")

	f.write("/proc/sys/kernel/osrelease", "6.8.12-4-pve\n")
	f.start()
	equal(t, f.packageList().GetKernel(), &fleetv1.RunningKernel{Release: "6.8.12-4-pve"})
}

func TestSnapsAndFlatpaksAreNamedOnceEach(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/var/lib/snapd/snaps/firefox_100.snap", "")
	f.write("/var/lib/snapd/snaps/firefox_101.snap", "")
	f.write("/snap/firefox/current/meta/snap.yaml", "")
	f.write("/snap/chromium/current/meta/snap.yaml", "")
	f.write("/snap/bin/firefox", "")
	f.start()
	equal(t, f.packageList().GetSandboxedApps(), []string{"snap:chromium", "snap:firefox"})

	f.write("/var/lib/flatpak/app/org.gimp.GIMP/current/active/metadata", "")
	f.after(checkInterval)
	equal(t, f.packageList().GetSandboxedApps(), []string{"flatpak:org.gimp.GIMP", "snap:chromium", "snap:firefox"})
}

func TestBackportsAndVendorsBuildsAreForeign(t *testing.T) {
	needtest.Programs(t, "/usr/lib/apt/apt-helper", "gzip")
	f := newFakeMachine(t)
	f.programs["/usr/lib/apt/apt-helper"] = `exec /usr/lib/apt/apt-helper "$@"`
	repository := func(name, release string, offered ...string) {
		f.write(aptLists+"/"+name+"_InRelease", release)
		var list string
		for i := 0; i < len(offered); i += 2 {
			list += "Package: " + offered[i] + "\nVersion: " + offered[i+1] + "\n\n"
		}
		f.write(aptLists+"/"+name+"_main_binary-amd64_Packages", list)
	}
	repository("debian_dists_bookworm", "Origin: Debian\nSuite: stable\n", "curl", "7.88-2")
	repository("nginx.org_dists_bookworm", "Origin: nginx\nSuite: stable\n", "nginx", "1.26-1~bookworm", "curl", "8.0-1")
	repository("docker_dists_bookworm", "Origin: Docker\n", "docker-ce", "5:27")
	repository("own_dists_bookworm", "Origin: Our copy\n", "base-files", "12.4", "vim", "9")
	repository("own_dists_bookworm-updates", "Origin: Our copy\n", "tzdata", "2026a")
	f.sh("gzip ." + aptLists + "/docker*_Packages")

	// The installed curl has been superseded, and has left the mirror.
	f.write(dpkgStatus, stanza("curl", "7.88-1")+stanza("docker-ce", "5:27")+stanza("golang", "1.22~3~bpo12+1")+stanza("nginx", "1.26-1~bookworm")+
		stanza("php", "8.3-1~ppa1")+stanza("tzdata", "2026a")+stanza("vim", "9"))
	f.start()
	equal(t, f.foreignPackages(), []string{"docker-ce", "golang", "nginx", "php"})
}

func TestRPMPackagesNameTheirSourcesModulesAndVendors(t *testing.T) {
	f := newFakeMachine(t)
	f.write(dpkgStatus, "")
	f.write("/proc/sys/kernel/osrelease", "5.14.0-362.8.1.el9_3.x86_64\n")
	f.write("rpms", "rpm 4.16-1.el9\trpm-4.16-1.el9.src.rpm\tAlmaLinux\t(none)\n"+
		"npm 1:9.8.1-1.module_el9\tnodejs-18.18.2-2.module_el9.src.rpm\tAlmaLinux\tnodejs:18:9020020231016:rhel9\n"+
		"htop 3.3-1.el9\thtop-3.3-1.el9.src.rpm\tFedora Project\t(none)\n"+
		"gpg-pubkey b86b3716-61e69f29\t(none)\t(none)\t(none)\n"+
		"kernel-core 5.14.0-427.13.1.el9_4\tkernel-5.14.0-427.13.1.el9_4.src.rpm\tAlmaLinux\t(none)\n"+
		"kernel-core 5.14.0-362.8.1.el9_3\tkernel-5.14.0-362.8.1.el9_3.src.rpm\tAlmaLinux\t(none)\n")
	f.programs["rpm"] = "cat rpms"
	f.start()
	equal(t, f.packageList(), &fleetv1.PackageList{
		HasSources: true,
		Kernel:     &fleetv1.RunningKernel{Release: "5.14.0-362.8.1.el9_3.x86_64", Package: "kernel-core", Source: "kernel", SourceVersion: "5.14.0-362.8.1.el9_3"},
		Packages: []*fleetv1.InstalledPackage{
			{Name: "htop", Version: "3.3-1.el9", Foreign: true},
			{Name: "kernel-core", Version: "5.14.0-362.8.1.el9_3, 5.14.0-427.13.1.el9_4", Source: "kernel"},
			{Name: "npm", Version: "1:9.8.1-1.module_el9", Source: "nodejs", Module: "nodejs:18"},
			{Name: "rpm", Version: "4.16-1.el9"},
		},
	})

	// The fake of an old rpm refuses the tag of modules.
	f.programs["rpm"] = `case "$*" in *MODULARITYLABEL*) echo "incorrect format: unknown tag" >&2; exit 1;; esac; cut -f 1-3 rpms`
	f.start()
	equal(t, f.unread("packages"), "")
	equal(t, f.foreignPackages(), []string{"htop"})
}
