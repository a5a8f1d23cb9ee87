package patch

import (
	"strings"
	"testing"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory"
	"warren/internal/testing/waittest"
)

// updates are those that the inventory would have.
func (p *privateRoot) updates() *fleetv1.Updates {
	p.t.Helper()
	u, err := inventory.Host{Root: p.root, Command: p.command}.Software().Updates(p.t.Context())
	check(p.t, err)
	return u
}

func TestAptWithoutASecuritySuite(t *testing.T) {
	d := newDebian(t)
	d.has("nginx 1", "")
	d.offer("stable", "nginx 2", "")
	d.ok("patch.apply --security=true")

	// The failing source makes apt leave the lists of the security suite behind.
	stable, _, _ := strings.Cut(d.read("/etc/apt/sources.list"), "\n")
	d.write("/etc/apt/sources.list", stable+"\ndeb [trusted=yes] copy:"+d.path("gone")+" stable main\n")
	d.fails("patch.apply --security=true", "no package source is a security suite")
	d.write("/etc/apt/sources.list", stable+"\n")
	d.fails("patch.apply --security=true", "no package source is a security suite")
	d.ok("patch.apply", "nginx 1>2")
}

func TestAptInstallsWhatADeadSourceDoesNotHold(t *testing.T) {
	waittest.Long(t)
	for _, line := range []string{"patch.apply", "patch.apply --security=true"} {
		t.Run(line, func(t *testing.T) {
			d := newDebian(t)
			for _, name := range []string{"agent", "nginx", "plugin"} {
				d.has(name+" 1", "")
			}
			d.offer("vendor", "agent 1:2", "")
			d.sh("mv repo vendor; cp -r vendor repo")
			d.write("/etc/apt/sources.list", d.read("/etc/apt/sources.list")+"deb [trusted=yes] copy:"+d.path("vendor")+" vendor main\n")
			d.sh(d.programs["apt-get"], "update")
			d.sh("rm -r vendor")
			d.offer("stable-security", "nginx 2", "")
			d.offer("stable-security", "plugin 2", "Depends: agent (>= 1:2)")
			d.fails(line, `(?s)kept back.* plugin.*could not fetch the list of copy:\S+/vendor vendor `, "nginx 1>2 security")
		})
	}
}

func TestAptFollowsAPinThatDowngrades(t *testing.T) {
	d := newDebian(t)
	d.offer("stable-security", "nginx 1", "")
	d.has("nginx 2", "")
	d.has("vim 1", "")
	d.offer("stable", "vim 2", "")
	d.write("/etc/apt/preferences.d/nginx", "Package: nginx\nPin: version 1\nPin-Priority: 1001\n")
	d.ok("patch.apply --security=true")
	d.ok("patch.apply", "nginx 2>1", "vim 1>2")
	d.waiting()
	d.fails("patch.apply vim=1", "apt-get failed") // an approved version is no order to go back
}

func TestAptShowsSecurityUpdatesThatAreHeldBack(t *testing.T) {
	d := newDebian(t)
	for _, name := range []string{"curl", "nginx", "openssl", "plugin", "vim"} {
		d.has(name+" 1", "")
	}
	d.offer("stable-security", "curl 2", "")
	d.offer("stable-security", "nginx 2", "")
	d.offer("stable-security", "openssl 2", "")
	d.offer("stable", "openssl 3", "") // supersedes the security update
	d.offer("stable-security", "plugin 2", "Depends: absent")
	d.offer("stable-security", "vim 1", "") // this fix is installed
	d.offer("stable", "vim 2", "")
	d.sh(d.programs["apt-mark"], "hold", "nginx", "openssl", "vim")
	d.ok("patch.apply", "curl 1>2 security")
	d.ok("patch.apply --security=true")
	d.waiting()
	equal(t, d.updates().GetHeldSecurity(), []string{"nginx", "openssl", "plugin"})

	d.write("/etc/apt/apt.conf.d/versions", "APT::Get::Show-Versions true;\n")
	d.sh(d.programs["apt-mark"], "unhold", "nginx")
	d.waiting("nginx 1>2 security")
	equal(t, d.updates().GetHeldSecurity(), []string{"openssl", "plugin"})
}

func TestAptRemovesOldKernels(t *testing.T) {
	waittest.Long(t)
	d := newDebian(t)
	d.sh("cp /etc/apt/apt.conf.d/01autoremove etc/apt/apt.conf.d")
	image := func(n string) string { return "linux-image-6.1.0-" + n + "-amd64" }
	auto := []string{"auto", "unneeded", "linux-headers-6.1.0-2-common", "linux-headers-6.1.0-3-common"}
	for _, name := range auto[1:] {
		d.has(name+" 1", "")
	}
	for _, n := range []string{"1", "2", "3", "4", "5", "6"} {
		d.has(image(n)+" "+n, "")
		if n != "4" { // that one was installed by hand
			auto = append(auto, image(n))
		}
	}
	d.has("linux-image-amd64 6", "Depends: "+image("6"))
	d.sh(d.programs["apt-mark"], auto...)
	d.write("/proc/sys/kernel/osrelease", "6.1.0-1-amd64\n")
	d.ok("patch.apply")
	equal(t, d.updates().GetOldKernels(), 2)

	d.offer("stable", image("7")+" 7", "")
	d.offer("stable", "linux-image-amd64 7", "Depends: "+image("7"))
	d.ok("patch.apply --remove-old-kernels=true --hold=linux-headers-6.1.0-3-*",
		"linux-headers-6.1.0-2-common 1>", image("2")+" 2>", image("5")+" 5>", image("7")+" >7", "linux-image-amd64 6>7")
	equal(t, d.updates().GetOldKernels(), 1)

	d.publish("stable", "")
	d.offer("stable", "linux-image-amd64 6", "Depends: "+image("6"))
	d.sh(d.programs["apt-get"], "update")
	d.ok("patch.undo", image("7")+" 7>", "linux-image-amd64 7>6")
	d.says(image("2") + " stays removed")
}
