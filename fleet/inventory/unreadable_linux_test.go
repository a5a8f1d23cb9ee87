package inventory

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/internal/testing/needtest"
)

func TestASectionThatStopsBeingReadableIsReported(t *testing.T) {
	f := newFakeMachine(t)
	f.boot()
	f.expectSeries(series.Settled, things{"": 0})
	f.write("rules", iptables)
	f.programs["iptables-save"] = "cat rules"
	f.after(0)
	f.expectSeries(series.Settled, nil)
	f.expectSeries(series.SectionUnreadable, nil) // much is unsupported here, and always was

	for _, script := range []string{"exit 1", "echo Permission denied >&2; exit 4"} {
		f.programs["iptables-save"] = script
		f.after(2 * uninstalledAfter)
		f.expectSeries(series.SectionUnreadable, things{"firewall": 1})
	}
	f.start()
	f.expectSeries(series.SectionUnreadable, things{"firewall": 1})
	f.programs["iptables-save"] = "cat rules"
	f.after(time.Minute)
	f.expectSeries(series.SectionUnreadable, nil)

	delete(f.programs, "iptables-save")
	f.after(time.Minute)
	f.expectSeries(series.SectionUnreadable, things{"firewall": 1})
	f.after(uninstalledAfter)
	f.expectSeries(series.SectionUnreadable, nil)
}

// replace gives a section a fake reader.
func (f *fakeMachine) replace(section string, read func() (reading, error)) {
	for _, s := range f.c.sources {
		if s.section == section {
			s.read = func(context.Context, readRequest) (reading, error) { return read() }
		}
	}
}

func TestABackupKeepsItsAgeThroughAHangingSection(t *testing.T) {
	f := newFakeMachine(t)
	dir := f.fullPath("backups")
	f.cfg.Backups = []string{dir}
	f.start()
	f.replace("backups", func() (reading, error) { return reading{}, os.ErrDeadlineExceeded })
	for range toleratedFailures + 1 {
		f.after(time.Hour)
	}
	f.expectSeries(series.BackupAge, nil)
	f.expectSeries(series.SectionUnreadable, things{"backups": 1})
	f.start()
	f.expectSeries(series.BackupAge, things{dir: (toleratedFailures + 1) * 3600})
}

func TestPackageListsAgeWhileTheirTimeIsUnknown(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	f.after(day)
	f.expectSeries(series.UpdatesListsAge, things{"": day.Seconds()})

	fetched := f.now.Add(-89 * day).UnixMilli()
	f.replace("updates", func() (reading, error) {
		return updatesReading(&fleetv1.Updates{ListsTime: fetched, SecurityUnknown: true}), nil
	})
	f.after(day)
	f.expectSeries(series.UpdatesListsAge, things{"": 90 * day.Seconds()})
	f.expectSeries(series.UpdatesSecurityPending, nil)
	f.start() // and now there are no lists
	f.after(day)
	f.expectSeries(series.UpdatesListsAge, things{"": 91 * day.Seconds()})
}

func TestCertificatesThatOpenSSLReads(t *testing.T) {
	needtest.Programs(t, "openssl")
	f := newFakeMachine(t)
	f.sh(`mkdir tls
		new() { out=$1; shift; openssl req -x509 -nodes -days 3 -keyout key -out tls/$out -subj /CN=example.org -newkey ec -pkeyopt "$@"; }
		new negative ec_paramgen_curve:P-256 -set_serial -5
		new brainpool ec_paramgen_curve:brainpoolP256r1
		new explicit ec_paramgen_curve:secp256k1 -pkeyopt ec_param_enc:explicit
		new extension ec_paramgen_curve:P-256 -addext subjectAltName=DER:30058703010203
		openssl x509 -in tls/negative -trustout -addtrust serverAuth -out tls/trusted
		openssl x509 -in tls/brainpool -trustout -addtrust serverAuth -outform der -out tls/trusted.der
		sed 's/ CERTIFICATE/ X509 CERTIFICATE/' tls/negative >tls/old-label
		sed 's/^/    /' tls/negative >tls/indented
		{ openssl req -new -key key -subj /CN=other; openssl x509 -in tls/negative -text; } >tls/with-request
		openssl req -new -key key -subj /CN=example.org | openssl x509 -req -key key -days 3 -out tls/version-1`)
	f.cfg.Certificates = []string{f.fullPath("tls/*")}
	f.start()
	equal(t, f.unread("certificates"), "")
	equal(t, len(f.inventory().GetCertificates()), 10)
	for _, c := range f.inventory().GetCertificates() {
		if left := time.UnixMilli(c.GetNotAfter()).Sub(f.now); c.GetSubject() != "example.org" || left.Round(day) != 3*day {
			t.Errorf("read as %v", c)
		}
	}
}

func TestMissingAndUnreadableCertificatesAreReported(t *testing.T) {
	needtest.Programs(t, "openssl")
	f := newFakeMachine(t)
	f.sh(`mkdir tls; openssl req -x509 -nodes -keyout key -out named -subj /CN=a -newkey ed25519; for n in a b c; do cp named tls/$n; done`)
	f.cfg.Certificates = []string{f.fullPath("named"), f.fullPath("tls/*"), f.fullPath("typo/*")}
	f.start()
	want := things{f.fullPath("typo/*"): 1}
	for _, step := range [][]string{
		{"rm named", "named"}, {"rm tls/a"}, {"rm tls/b; ln -s nowhere tls/b", "tls/b"}, {"rm -r tls", "tls/c"},
	} {
		f.sh(step[0])
		for _, name := range step[1:] {
			want[f.fullPath(name)] = 1
		}
		f.after(checkInterval)
		f.expectSeries(series.CertificateUnreadable, want)
	}
	f.expectSeries(series.CertificateRemaining, nil)
	f.expectSeries(series.SectionUnreadable, nil)
}

func TestRestartLoopsAndRemovedServicesFromFakeSystemctl(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/run/systemd/system/x", "")
	f.programs["systemctl"] = "cat $1"
	step := func(state string, restarts int, result string, want things) {
		t.Helper()
		f.write("list-units", units+ifElse(state == "", "", "app.service loaded "+state+" App\n"))
		f.write("show", fmt.Sprintf("Id=cron.service\nNRestarts=0\n\nResult=%s\nNRestarts=%d\nId=app.service\nLoadState=%s\n", result, restarts, ifElse(result == "", "not-found", "loaded")))
		f.after(2 * time.Minute)
		f.expectSeries(series.ServiceFailed, want)
	}
	const running, waiting = "active running", "activating auto-restart"
	failing := things{"app": 1}
	f.boot()
	step(waiting, 40, "exit-code", nil) // one crash, after others long ago
	for range 4 {
		step(running, 41, "success", nil)
	}
	step(running, 43, "success", nil)
	step(running, 44, "success", failing)
	step(running, 44, "success", failing)
	f.boot()
	step(running, 44, "success", failing)
	step(running, 44, "success", nil)

	step(waiting, 44, "success", nil) // it ends by itself, and is restarted every hour
	step(waiting, 44, "success", nil)
	step(waiting, 45, "exit-code", nil)
	step(waiting, 45, "exit-code", failing)
	step("activating start", 0, "success", failing)
	step(running, 0, "success", nil)

	for result, want := range map[string]things{"success": nil, "": failing} {
		step("failed failed", 0, "exit-code", failing)
		step("", 0, result, nil)
		step("", 0, result, nil)
		f.expectSeries(series.ServiceRemoved, want)
	}
}

const mdstat = `Personalities : [raid1] [raid6] [raid0]
md0 : active (auto-read-only) raid1 sdb1[1] sda1[0]
      1046528 blocks super 1.2 [2/2] [UU]
      bitmap: 0/1 pages [0KB], 65536KB chunk

md1 : active raid6 sdd2[3](F) sdc2[2] sdb2[1] sda2[0]
      2093056 blocks super 1.2 level 6, 512k chunk, algorithm 2 [4/3] [UUU_]

md2 : inactive sde[0](S)
      1046528 blocks super 1.2

md3 : broken raid0 sdf[0]
      1046528 blocks super 1.2 512k chunks

md126 : active raid1 sdg[1] sdh[0]
      1046528 blocks super external:/md127/0 [2/2] [UU]

md127 : inactive sdg[1](S) sdh[0](S)
      5928 blocks super external:imsm

unused devices: <none>
`

func TestArraysFromFakeKernelFilesAndZpool(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["zpool"] = "echo The ZFS modules are not loaded. >&2; exit 1"
	f.start()
	equal(t, f.unread("arrays"), "")
	f.write("/sys/module/zfs/version", "0.7")
	f.after(time.Minute)
	f.expectSeries(series.SectionUnreadable, things{"arrays": 1})
	f.programs["zpool"] = `printf 'old pool\tDEGRADED\n'`
	f.after(time.Minute)
	f.expectSeries(series.ArrayDegraded, things{"old pool": 1})

	f.write("/proc/mdstat", mdstat)
	f.write("/proc/spl/kstat/zfs/rpool/state", "ONLINE\n")
	f.write("/proc/spl/kstat/zfs/tank/state", "SUSPENDED\n")
	f.after(time.Minute)
	f.expectSeries(series.ArrayDegraded, things{"md0": 0, "md1": 1, "md2": 1, "md3": 1, "md126": 0, "rpool": 0, "tank": 1})
}

func TestBtrfsArraysFromFakeKernelFiles(t *testing.T) {
	f := newFakeMachine(t)
	addDisk := func(uuid, id, missing, writeErrors string) {
		dir := "/sys/fs/btrfs/" + uuid + "/devinfo/" + id
		f.write(dir+"/missing", missing+"\n")
		f.write(dir+"/error_stats", "write_errs "+writeErrors+"\nread_errs 3\nflush_errs 0\n")
	}
	for _, uuid := range []string{"aaaaaaaa-1", "bbbbbbbb-1", "cccccccc-1", "dddddddd-1"} {
		addDisk(uuid, "1", "0", "0")
	}
	addDisk("aaaaaaaa-1", "2", "0", "0")
	addDisk("bbbbbbbb-1", "2", "1", "0")
	addDisk("cccccccc-1", "2", "0", "10")
	f.write("/sys/fs/btrfs/bbbbbbbb-1/label", "data\n")

	f.start()
	f.expectSeries(series.ArrayDegraded, things{"btrfs aaaaaaaa": 0, "btrfs bbbbbbbb data": 1, "btrfs cccccccc": 1})
}

// fakeSmartctl answers from files named after the device and its type.
const fakeSmartctl = `cat "$(echo "$@" | sed -E 's/.*--(scan|attributes|info -d) ?//; s,/dev/,,; s,[/ ],-,g; s/^/smart-/')" 2>/dev/null || echo {}`

func TestDisksBehindControllersFromFakeSmartctl(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["smartctl"] = fakeSmartctl
	disk := func(name, serial string, passed bool) {
		f.write("smart-"+name, fmt.Sprintf(`{"model_name":"M","serial_number":%q,"smart_status":{"passed":%t}}`, serial, passed))
	}
	for _, volume := range []string{"sda", "sdb"} {
		f.write("/sys/block/"+volume+"/size", "1000")
		f.write("/sys/block/"+volume+"/device/model", "LOGICAL VOLUME")
		f.write("smart-"+volume, `{"smartctl":{"messages":[{"string":"/dev/sda: requires option '-d cciss,N'"}]}}`)
		disk("cciss,0-"+volume, "H0", true)
		disk("cciss,3-"+volume, "H3", false)
	}
	f.write("smart-", `{"devices":[{"name":"/dev/sda","type":"scsi"},{"name":"/dev/bus/0","type":"megaraid,8"},{"name":"/dev/bus/0","type":"megaraid,9"}]}`)
	disk("megaraid,8-bus-0", "M8", true)
	disk("megaraid,9-bus-0", "M9", false)
	f.start()
	want := things{"bus/0 megaraid,8": 0, "bus/0 megaraid,9": 1, "sda cciss,0": 0, "sda cciss,3": 1}
	f.expectSeries(series.DiskFailing, want)
	equal(t, f.inventory().GetDisks()[3], &fleetv1.Disk{Name: "bus/0 megaraid,9", Model: "M", Serial: "M9", Health: "failing"})
	f.expectSeries(series.SectionUnreadable, nil)

	f.sh("rm smart-megaraid*")
	delete(want, "bus/0 megaraid,8")
	for range 2 {
		f.after(time.Hour)
		f.expectSeries(series.DiskFailing, want)
		f.expectSeries(series.SectionUnreadable, things{"disk_health": 1})
	}
}

func TestNVMeWarningsAreNamedFromFakeSmartctl(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["smartctl"] = fakeSmartctl
	f.write("/sys/block/nvme0n1/size", "1000")
	f.write("/sys/block/nvme0n1/device/model", "M")
	f.boot()
	for warning, want := range map[int]string{
		2: "its temperature is out of range (86 °C)", 8: "it has turned read-only", 0x80: "critical warning 0x80",
		7: "its spare capacity is used up; its reliability is degraded; its temperature is out of range (86 °C)",
	} {
		f.write("smart-nvme0n1", fmt.Sprintf(`{"smart_status":{"passed":false},"nvme_smart_health_information_log":{"critical_warning":%d,"temperature":86}}`, warning))
		f.after(time.Hour)
		equal(t, f.inventory().GetDisks()[0].GetHealthDetail(), want)
		f.expectSeries(series.DiskOverheated, ifElse(warning == 2, things{"nvme0n1": 1}, nil))
	}
}

func TestAVirusOutlastsTheRotationOfItsLog(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["clamscan"] = "exit 2"
	for _, end := range []string{"rm home/bad", `echo "$ROOT/home/bad: OK" >var/log/clamav/clamav.log`, "touch -d tomorrow+1week ." + clamScanLog} {
		f.write("home/bad", "")
		f.write("/var/log/clamav/clamav.log", f.fullPath("home/bad")+": Test FOUND\n")
		f.start()
		f.write("/var/log/clamav/clamav.log", "")
		f.after(recentPeriod)
		f.expectSeries(series.VirusFindings, things{"": 1})
		f.sh(end)
		f.after(time.Hour)
		f.expectSeries(series.VirusFindings, things{"": 0})
	}
}

func FuzzCertificatesAndArrays(f *testing.F) {
	f.Add([]byte(mdstat))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _, _ = parseCertificate(data)
		for _, g := range parseMdstat(string(data)) {
			if !strings.HasPrefix(g.Subject, "md") {
				t.Errorf("found %q", g.Subject)
			}
		}
	})
}
