package patch

import (
	"fmt"
	"os"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// newRPMRoot has nginx, vim, kernel-tools and tool in version 1, and a repository with
// versions 1 and 2. nginx 2 is a security update, and needs libnew.
func newRPMRoot(t *testing.T, manager string) *privateRoot {
	p := newPrivateRoot(t, manager, "rpm", "rpmbuild", "createrepo_c")
	spec := "Name: nginx\nVersion: %{v}\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\nAutoReqProv: no\n%if %{v} > 1\nRequires: libnew\n%endif\n%description\n" +
		"%install\nmkdir -p %{buildroot}/etc; echo %{v} >%{buildroot}/etc/nginx.conf\n%files\n%config(noreplace) /etc/nginx.conf\n"
	for name, more := range map[string]string{"libnew": "", "vim": "", "kernel-tools": "", "tool": "Requires: vim >= %{v}\n", "extra": ""} {
		spec += fmt.Sprintf("%%package -n %[1]s\nSummary: x\n%[2]s%%description -n %[1]s\n%%files -n %[1]s\n", name, more)
	}
	p.write("p.spec", spec)
	p.write("updateinfo.xml", `<updates><update type="security"><id>S-1</id><title>x</title><severity>Important</severity><pkglist><collection>
<package name="nginx" epoch="0" version="2" release="1" arch="noarch"/></collection></pkglist></update></updates>`)
	p.write(".rpmmacros", "%_dbpath /var/lib/rpm\n%__os_install_post %{nil}\n%_topdir "+p.root+"\n")
	p.programs["rpm"] = `exec rpm --root="$ROOT" "$@"`
	p.sh(`for v in 1 2; do rpmbuild -bb --dbpath "$ROOT/build-db" -D "_tmppath $ROOT" -D "v $v" p.spec; done; createrepo_c --no-database RPMS; modifyrepo_c updateinfo.xml RPMS/repodata`)
	p.sh(`cd RPMS/noarch; rpm --root="$ROOT" --install nginx-1-* vim-1-* kernel-tools-1-* tool-1-*`)
	p.write("/etc/nginx.conf", "the admin's")
	return p
}

func TestDnf(t *testing.T) {
	waittest.Long(t)
	p := newRPMRoot(t, "dnf")
	p.write("/etc/yum.repos.d/test.repo", "[test]\nname=test\ngpgcheck=0\nbaseurl=file://"+p.path("RPMS")+"\n")
	p.write("/etc/dnf/dnf.conf", "[main]\nbest=True\n")
	// dnf puts the root before the folders that the inventory names, so those are linked into it.
	p.programs["dnf"] = `for a; do case $a in --setopt=cachedir=*) d=${a##*=}; mkdir -p "$ROOT${d%/*}"; ln -sfn "$d" "$ROOT$d";; esac; done
		exec dnf --installroot="$ROOT" --releasever=1 --noplugins "$@"`
	rpmStory(p)

	p.write("/var/lib/dnf/rpmdb_lock.pid", fmt.Sprint(os.Getpid()))
	p.lockTimeout = time.Millisecond
	p.fails("patch.apply", fmt.Sprintf(`pid %d\) holds /var/lib/dnf/rpmdb_lock.pid`, os.Getpid()))
}

func TestZypper(t *testing.T) {
	waittest.Long(t)
	p := newRPMRoot(t, "zypper")
	p.write("/etc/os-release", "ID=\"opensuse-leap\"\nID_LIKE=\"suse opensuse\"\n")
	p.write("/etc/zypp/repos.d/test.repo", "[test]\nenabled=1\ngpgcheck=0\ntype=rpm-md\nbaseurl=dir://"+p.path("RPMS")+"\n")
	p.programs["zypper"] = `ZYPP_LOGFILE=/dev/null exec zypper --root "$ROOT" "$@"`
	rpmStory(p)
}

func rpmStory(p *privateRoot) {
	p.ok("patch.apply --security=true", "libnew >2-1", "nginx 1-1>2-1 security")
	equal(p.t, p.read("/etc/nginx.conf"), "the admin's")
	p.ok("patch.undo", "libnew 2-1>", "nginx 2-1>1-1")
	p.waiting("kernel-tools 1-1>2-1", "nginx 1-1>2-1 security high", "tool 1-1>2-1", "vim 1-1>2-1")
	p.ok("patch.apply --hold=nginx,vim,tool", "kernel-tools 1-1>2-1")
	if _, skips := p.programs["dnf"]; skips {
		p.ok("patch.apply --hold=nginx,vim")
		p.says("Kept back too: tool.")
	} else {
		p.fails("patch.apply --hold=nginx,vim", "need a newer vim, which is held")
	}

	p.ok("software.install extra=1-1 vim", "extra >1-1")
	p.ok("software.install extra")
	p.fails("software.remove vim", "other packages need vim")
	p.ok("software.remove vim tool", "tool 1-1>", "vim 1-1>")
}
