package patch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// withEachRPMManager runs a story on a machine of newRPMRoot whose repository is "test".
func withEachRPMManager(t *testing.T, story func(*rpmMachine)) {
	for _, manager := range []string{"dnf", "zypper"} {
		t.Run(manager, func(t *testing.T) { story(newRPMMachine(t, manager)) })
	}
}

type rpmMachine struct {
	*privateRoot
	manager string
}

func newRPMMachine(t *testing.T, manager string) *rpmMachine {
	m := &rpmMachine{newRPMRoot(t, manager), manager}
	if manager == "zypper" {
		m.write("/etc/os-release", "ID=\"opensuse-leap\"\nID_LIKE=\"suse opensuse\"\n")
		m.programs["zypper"] = `ZYPP_LOGFILE=/dev/null exec zypper --root "$ROOT" "$@"`
	} else {
		m.write("/etc/dnf/dnf.conf", fmt.Sprintf("[main]\nbest=True\nskip_if_unavailable=False\npluginpath=%s\n", m.path("plugins")))
		// dnf puts the root before the folders that the inventory names, so those are linked into it.
		m.programs["dnf"] = `for a; do case $a in --setopt=cachedir=*) d=${a##*=}; mkdir -p "$ROOT${d%/*}"; ln -sfn "$d" "$ROOT$d";; esac; done
			exec dnf --installroot="$ROOT" --releasever=1 "$@"`
	}
	m.enable("test", "RPMS")
	return m
}

func (m *rpmMachine) enable(id, folder string) {
	dir := map[string]string{"dnf": "/etc/yum.repos.d/", "zypper": "/etc/zypp/repos.d/"}[m.manager]
	m.write(dir+id+".repo", fmt.Sprintf("[%s]\nname=x\nenabled=1\ngpgcheck=0\ntype=rpm-md\nbaseurl=file://%s\n", id, m.path(folder)))
}

// split moves a package into a repository of its own, which has no advisories.
func (m *rpmMachine) split(id, name string) {
	m.sh(`mkdir "$1"; mv RPMS/noarch/"$2"-[12]-* "$1"; createrepo_c --no-database "$1"
		createrepo_c --no-database RPMS; modifyrepo_c updateinfo.xml RPMS/repodata`, id, name)
	m.enable(id, id)
}

func (m *rpmMachine) refresh() {
	m.sh(m.programs[m.manager], map[string][]string{"dnf": {"--refresh", "makecache"}, "zypper": {"refresh"}}[m.manager]...)
}

func TestOneDeadRepository(t *testing.T) {
	waittest.Long(t)
	withEachRPMManager(t, func(m *rpmMachine) {
		m.split("a-vendor", "kernel-tools")
		m.refresh()
		m.sh("rm -r a-vendor") // its list still offers an update
		m.enable("never", "nowhere")
		m.fails("patch.apply --hold=vim,tool", "could not fetch the list of a-vendor, never", "libnew >2-1", "nginx 1-1>2-1 security")
		m.fails("patch.apply", "(?s)kept back kernel-tools.*could not fetch the list of a-vendor, never", "tool 1-1>2-1", "vim 1-1>2-1")
		equal(m.t, m.updates().GetSecurityReason(), "the list of never has never been fetched")
		m.ok("software.install extra", "extra >2-1")
	})
}

func TestAVendorHidesNoOldRepository(t *testing.T) {
	waittest.Long(t)
	withEachRPMManager(t, func(m *rpmMachine) {
		m.split("vendor", "kernel-tools")
		m.refresh()
		age := func() int {
			return int(time.Since(time.UnixMilli(m.updates().GetListsTime())).Round(24*time.Hour).Hours() / 24)
		}
		m.sh(`find var/cache -path '*/test*/repodata/*' -exec touch -d '90 days ago' {} +`)
		equal(m.t, age(), 90)
		m.refresh() // the server has nothing new
		equal(m.t, age(), 0)
	})
}

func TestWithoutAdvisories(t *testing.T) {
	waittest.Long(t)
	withEachRPMManager(t, func(m *rpmMachine) {
		m.sh("rm -r RPMS/repodata; createrepo_c --no-database RPMS")
		m.fails("patch.apply --security=true", `no repository has advisories \(updateinfo\)`)
	})
}

func TestDnfWithAdvisoriesOfAnAdditionOnly(t *testing.T) {
	waittest.Long(t)
	m := newRPMMachine(t, "dnf")
	m.split("vendor", "kernel-tools")
	m.refresh()
	equal(t, m.updates().GetSecurityUnknown(), false)

	m.write("core.spec", "Name: glibc\nVersion: 1\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\n%description\n%files\n")
	m.sh(`rpmbuild -bb --dbpath "$ROOT/build-db" -D "_tmppath $ROOT" core.spec`)
	m.sh("mv RPMS/noarch/glibc-* vendor; createrepo_c --no-database vendor")
	m.fails("patch.apply --security=true", "the repository vendor has no advisories", "libnew >2-1", "nginx 1-1>2-1 security")
}

// fakeVersionlock stands in for dnf's plug-in, whose Debian package cannot be installed
// beside zypper. Like that, it hides versions only from the commands that ask for it.
const fakeVersionlock = `import dnf
class Lock(dnf.Plugin):
    name = "versionlock"
    def __init__(self, base, cli):
        self.base, self.demands = base, cli.demands
    def sack(self):
        if self.demands.plugin_filtering_enabled or self.demands.resolving:
            self.base.sack.add_excludes(self.base.sack.query().filter(name="nginx", version="2"))
`

func TestLockedVersions(t *testing.T) {
	waittest.Long(t)
	withEachRPMManager(t, func(m *rpmMachine) {
		m.write("plugins/versionlock.py", fakeVersionlock)
		m.write("/etc/dnf/plugins/versionlock.list", "nginx-0:1-1.*\n")
		m.write("/etc/zypp/locks", "type: package\nmatch_type: glob\nsolvable_name: nginx\n")
		m.ok("patch.apply", "kernel-tools 1-1>2-1", "tool 1-1>2-1", "vim 1-1>2-1")
		m.waiting()
		equal(m.t, m.updates().GetHeldSecurity(), []string{"nginx"})

		m.sh("rm plugins/versionlock.py etc/zypp/locks")
		equal(m.t, len(m.updates().GetHeldSecurity()), 0)
	})
}

// dnf 4 stands in for dnf 5, which Debian 12 lacks, and is given its cache.
func TestDnfBesideOtherCaches(t *testing.T) {
	waittest.Long(t)
	m := newRPMMachine(t, "dnf")
	m.sh("mv RPMS new; mkdir RPMS; cp new/noarch/*-1-1.* RPMS; createrepo_c --no-database RPMS")
	m.refresh()
	m.sh("cp -a var/cache/dnf var/cache/dnf5daemon-server; rm -r RPMS; mv new RPMS")
	m.programs["dnf"] = strings.Replace(m.programs["dnf"], "--releasever=1", `--releasever=1 $([ "$d" ] || echo --setopt=cachedir="$ROOT/var/cache/libdnf5")`, 1)
	m.ok("patch.apply --security=true", "libnew >2-1", "nginx 1-1>2-1 security")
}
