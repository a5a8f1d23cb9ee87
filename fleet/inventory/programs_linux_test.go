package inventory

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// confined runs what follows without a network and with $ROOT read-only, as the
// machine's files are for the service.
const confined = `exec unshare --mount --net sh -ec 'mount --bind -o ro "$ROOT" "$ROOT"; exec "$@"' sh `

func TestUpdatesWithRealApt(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "apt-get", "dpkg", "dpkg-deb")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.write(dpkgStatus, stanza("nginx", "1.22")+stanza("base-security", "1")+stanza("vim", "9"))
	f.write("apt.conf", fmt.Sprintf("Dir %q;\nDir::State::status %q;\nAPT::Sandbox::User root;\n", f.root, f.fullPath(dpkgStatus)))
	var sources string
	for suite, p := range map[string][2]string{"stable": {"base-security", "2"}, "stable-security": {"nginx", "1.24"}} {
		control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: x\n", p[0], p[1])
		index := control + "Filename: p.deb\nSize: 1\n"
		f.write(p[0]+"/DEBIAN/control", control)
		f.write(suite+"/Packages", index)
		f.write(suite+"/Release", fmt.Sprintf("Suite: %s\nDate: Mon, 01 Jan 2024 00:00:00 UTC\nSHA256:\n %x %d Packages\n", suite, sha256.Sum256([]byte(index)), len(index)))
		sources += "deb [trusted=yes] copy:" + f.fullPath(suite) + " ./\n"
	}
	f.write("/etc/apt/sources.list", sources)
	f.sh("mkdir -p var/lib/apt/lists/partial var/cache/apt/archives/partial var/log/apt; APT_CONFIG=apt.conf apt-get update")
	f.programs["apt-get"] = confined + `env APT_CONFIG=apt.conf apt-get "$@"`
	f.start()
	equal(t, f.unread("updates"), "")
	equal(t, f.inventory().GetUpdates().GetPackages(), []*fleetv1.PendingUpdate{
		{Name: "nginx", Installed: "1.22", Available: "1.24", Security: true}, {Name: "base-security", Installed: "1", Available: "2"},
	})
	f.boot() // a restart must not end an alert
	f.c.runRound(t.Context(), f.now, false)
	f.expectSeries(series.UpdatesSecurityPending, things{"": 1})

	f.sh(`chmod -R 755 nginx; dpkg-deb -Znone --build nginx; dpkg --root="$ROOT" --log="$ROOT/log" --install nginx.deb`)
	f.after(time.Minute)
	f.expect("nginx 1.22 -> 1.24")
	f.expectSeries(series.UpdatesPending, things{"": 1})
	f.expectSeries(series.UpdatesSecurityPending, things{"": 0})
}

func TestUpdatesWithRealDnf(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "rpm", "rpmbuild", "dnf", "createrepo_c")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.write(dpkgStatus, "")
	f.write("p.spec", "Name: nginx\nVersion: %{v}\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\n%description\n%files\n"+
		"%package doc\nSummary: x\n%description doc\n%files doc\n")
	f.write("updateinfo.xml", `<updates><update type="security"><id>S-1</id><severity>Moderate</severity><pkglist><collection>
<package name="nginx" epoch="0" version="2" release="1" arch="noarch"/></collection></pkglist></update></updates>`)
	f.write("/etc/yum.repos.d/test.repo", "[test]\nname=test\nbaseurl=file://"+f.fullPath("RPMS")+"\n")
	f.write(".rpmmacros", "%_dbpath "+f.fullPath("/var/lib/rpm")+"\n%_topdir "+f.root+"\n%_tmppath "+f.root+"\n")
	const rpm, dnf = `env HOME="$ROOT" rpm `, `env HOME="$ROOT" dnf --releasever=1 --setopt=reposdir="$ROOT/etc/yum.repos.d" `
	f.sh(`for v in 1 2; do HOME="$ROOT" rpmbuild -bb -D "v $v" p.spec; done; createrepo_c --no-database RPMS; modifyrepo_c updateinfo.xml RPMS/repodata`)
	f.sh(rpm + "--install --justdb --nodeps RPMS/noarch/*-1-1.*")
	f.sh(dnf + `--setopt=cachedir="$ROOT/var/cache/dnf" --setopt=logdir="$ROOT" --setopt=persistdir="$ROOT" makecache`)
	f.programs["rpm"], f.programs["dnf"] = confined+rpm+`"$@"`, confined+dnf+`"$@"`
	f.start()
	equal(t, f.unread("updates"), "")
	equal(t, f.inventory().GetPackageCount(), 2)
	equal(t, f.packageList().GetPackages(), []*fleetv1.InstalledPackage{{Name: "nginx", Version: "1-1"}, {Name: "nginx-doc", Version: "1-1", Source: "nginx"}})
	equal(t, f.inventory().GetUpdates().GetPackages(), []*fleetv1.PendingUpdate{
		{Name: "nginx", Installed: "1-1", Available: "2-1", Security: true, Urgency: "medium"}, {Name: "nginx-doc", Installed: "1-1", Available: "2-1"},
	})
	f.sh(rpm + "--upgrade --justdb --nodeps RPMS/noarch/nginx-2-1.*")
	f.after(checkInterval)
	f.expect("nginx 1-1 -> 2-1")
}

func TestFirewallWithRealNftables(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "nft")
	needtest.Root(t)
	f := newFakeMachine(t)
	f.programs["nft"] = `exec unshare --net sh -ec 'nft -f rules; exec nft "$@"' sh "$@"`
	f.write("rules", "")
	f.start()
	const (
		input = "chain in { type filter hook input priority 0; "

		on          = "the firewall was turned on"
		off         = "the firewall was turned off"
		rulesDiffer = "the firewall's rules changed"
	)
	for _, step := range []struct {
		table   string
		enabled float64
		events  []string
	}{
		{"chain through { type filter hook forward priority 0; policy drop; }", 0, nil},
		{input + "policy drop; }", 1, []string{on, rulesDiffer}},
		{input + "policy drop; tcp dport 22 counter accept; }", 1, []string{rulesDiffer}},
		{input + "policy drop; tcp dport 22 counter packets 7 bytes 700 accept; }", 1, nil},
		{"chain deny { reject; }\n" + input + "}", 0, []string{off, rulesDiffer}},
		{"chain deny { reject; }\n" + input + "ct state vmap { new : jump deny }; }", 1, []string{on, rulesDiffer}},
		{"chain f2b-chain { type filter hook input priority 0; ip saddr 192.0.2.1 drop; }", 0, []string{off, rulesDiffer}},
	} {
		t.Log(step.table)
		f.write("rules", "table inet t {\n"+step.table+"\n}\n")
		f.after(time.Minute)
		equal(t, f.unread("firewall"), "")
		f.expect(step.events...)
		f.expectSeries(series.FirewallEnabled, things{"": step.enabled})
	}
}

// ataSession is what a disk answers, in the form from which "smartctl -" simulates
// one (smartctl(8), --report).
func ataSession(failing, sleeping bool) string {
	var out strings.Builder
	answer := func(command string, status int, bytes map[int]byte) {
		fmt.Fprintf(&out, "REPORT-IOCTL: Device=sda Command=%s\n", command)
		fmt.Fprintf(&out, "REPORT-IOCTL: Device=sda Command=%s returned %d\n", command, status)
		if bytes == nil {
			return
		}
		var sector [512]byte
		for i, b := range bytes {
			sector[i] = b
			sector[511] -= b
		}
		fmt.Fprintf(&out, "===== [%s] DATA START (BASE-16) =====\n", command)
		for i := 0; i < len(sector); i += 16 {
			fmt.Fprintf(&out, "%03d-%03d: % x\n", i, i+15, sector[i:i+16])
		}
		fmt.Fprintf(&out, "===== [%s] DATA END (512 Bytes) =====\n\n", command)
	}
	answer("CHECK POWER MODE", ifElse(sleeping, -1, 0), nil)
	answer("IDENTIFY DEVICE", 0, map[int]byte{54: 'X', 55: 'X', 164: 1, 167: 0x40, 170: 1, 175: 0x40}) // SMART is there and on
	answer("SMART READ ATTRIBUTE VALUES", 0, map[int]byte{2: 5, 3: 3, 5: ifElse[byte](failing, 2, 100), 6: 100, 7: 8})
	answer("SMART READ ATTRIBUTE THRESHOLDS", 0, map[int]byte{2: 5, 3: 36})
	answer("SMART STATUS CHECK", ifElse(failing, 1, 0), nil)
	return out.String()
}

func TestDiskHealthWithRealSmartctl(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "smartctl")
	f := newFakeMachine(t)
	f.write("/sys/block/sda/size", "1000")
	f.write("/sys/block/sda/device/vpd_pg80", "\x00\x80\x00\x04 S01")
	f.write("/sys/block/loop0/size", "1000")
	expect := func(health, detail string) {
		t.Helper()
		equal(t, f.inventory().GetDisks(), []*fleetv1.Disk{{Name: "sda", Serial: "S01", SizeBytes: 512000, Health: health, HealthDetail: detail}})
	}
	f.start()
	expect("", "smartctl is not installed")
	f.expectSeries(series.DiskFailing, nil)

	f.programs["smartctl"] = `exec smartctl $(echo "$@" | sed s,/dev/sda,-,) <session`
	for _, sleeping := range []bool{false, true} {
		f.write("session", ataSession(sleeping, sleeping)) // waking it would show a failure
		f.after(time.Hour)
		expect("ok", "reallocated sectors: 8")
	}
	for _, session := range []string{ataSession(true, false), ""} {
		f.write("session", session)
		f.after(time.Hour)
		expect("failing", "Reallocated_Sector_Ct is past its threshold; reallocated sectors: 8")
		f.expectSeries(series.DiskFailing, things{"sda": 1})
	}
	f.expect("disk sda is failing")

	f.write("/proc/self/status", "CapEff:\t000001fffffdffff\n")
	f.after(time.Hour)
	equal(t, f.unread("disk_health"), "denied: smartctl needs CAP_SYS_RAWIO for SATA disks, which the node does not have")
}

func TestAntivirusWithRealClamAV(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "clamscan")
	f := newFakeMachine(t)
	f.start()
	equal(t, f.inventory().GetAntivirus(), nil)

	f.programs["clamscan"] = "exit 2"
	const marked = "harmless text that the test's signature matches"
	f.write("test.hsb", fmt.Sprintf("%x:%d:Test\n", sha256.Sum256([]byte(marked)), len(marked)))
	f.write(clamSignatures+"/daily.cld", fmt.Sprintf("%-600s", fmt.Sprint("ClamAV-VDB:01 Jan 2026 08-00 +0000:27000:1:90:X:X:me:", f.now.Unix())))
	f.write("home/a: b", marked)
	f.write("home/c", marked)
	f.sh(`mkdir -p var/log/clamav; clamscan -d test.hsb --log=var/log/clamav/scan.log "$ROOT/home" || [ $? = 1 ]`)
	f.after(checkInterval)
	f.expect("Test.UNOFFICIAL was found in "+f.fullPath("home/a: b"), "Test.UNOFFICIAL was found in "+f.fullPath("home/c"))
	f.expectSeries(series.VirusSignaturesAge, things{"": checkInterval.Seconds()})

	check(t, os.Remove(f.fullPath("home/c")))
	f.after(time.Hour)
	f.expectSeries(series.VirusFindings, things{"": 2})
	f.after(recentPeriod)
	f.expectSeries(series.VirusFindings, things{"": 1})
	f.write("/var/log/clamav/clamav.log", f.fullPath("home/a: b")+": OK\n") // as clamd with LogClean
	f.after(checkInterval)
	f.expectSeries(series.VirusFindings, things{"": 0})
}

func TestMissingSignaturesAge(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["clamscan"] = "exit 2"
	f.start()
	f.expectSeries(series.VirusSignaturesAge, things{"": 0})
	f.after(time.Hour)
	f.start()
	f.expectSeries(series.VirusSignaturesAge, things{"": 3600})

	f.write(clamSignatures+"/daily.cld", fmt.Sprintf("%-600s", fmt.Sprint("ClamAV-VDB::27000:1:90:X:X:me:", f.now.Unix())))
	f.after(time.Minute)
	f.expectSeries(series.VirusSignaturesAge, things{"": 60})
	check(t, os.RemoveAll(f.fullPath(clamSignatures)))
	f.after(time.Minute)
	f.expectSeries(series.VirusSignaturesAge, things{"": 120})
}

func TestLoginsFromRealUtmpRecords(t *testing.T) {
	needtest.Programs(t, "utmpdump")
	f := newFakeMachine(t)
	record := func(kind, pid int, ago time.Duration) string {
		return fmt.Sprintf("[%d] [%05d] [ts/0] [ann     ] [pts/0       ] [192.0.2.7           ] [192.0.2.7      ] [%s,000000+00:00]\n",
			kind, pid, f.now.Add(-ago).UTC().Format("2006-01-02T15:04:05"))
	}
	f.write("/proc/7/comm", "sshd")
	f.write("good", record(7, 6, 2*time.Hour)+record(7, 7, time.Minute)+record(8, 7, 0))
	f.write("bad", record(6, 1, 2*time.Hour)+strings.Repeat(record(6, 1, time.Minute), 20))
	f.sh("mkdir -p run var/log; utmpdump -r <good | tee run/utmp >var/log/wtmp; utmpdump -r <bad >var/log/btmp")
	f.start()
	equal(t, f.inventory().GetLogins(), []*fleetv1.Login{{User: "ann", Terminal: "pts/0", From: "192.0.2.7", Since: f.now.Add(-time.Minute).UnixMilli()}})
	f.expectSeries(series.LoginsLastHour, things{"": 1})
	f.expectSeries(series.LoginsFailedLastHour, things{"": 20})
	f.sh("mv var/log/btmp var/log/btmp.1; touch var/log/btmp")
	f.after(checkInterval)
	f.expectSeries(series.LoginsFailedLastHour, things{"": 20})
	f.after(time.Hour)
	f.expectSeries(series.LoginsFailedLastHour, things{"": 0})
}
