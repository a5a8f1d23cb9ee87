package inventory

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/testing/waittest"
)

const (
	units = "cron.service loaded active running Cron\nkeys.service loaded active exited Keys\ngone.service not-found inactive dead gone.service\n"
	// A module of 32 GiB, and an empty slot of an older format.
	smbios = "\x11\x20\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\x7f\x00\x00\x01\x00\x1a\x00\x00\x80\x0c\x02\x00\x00\x03\x00\x00\x80\x00\x00" +
		"DIMM A\x00Acme\x00Not Specified\x00\x00\x11\x04\x00\x00\x00\x00"
	iptables = "*nat\n:INPUT ACCEPT [0:0]\nCOMMIT\n*filter\n:INPUT ACCEPT [1:2]\n-A INPUT -j deny\n-A deny -j REJECT\n-A FORWARD -j DROP\nCOMMIT\n"
	authLog  = `Accepted publickey for ann from 192.0.2.7 port 5 ssh2
pam_unix(sshd:session): session opened for user ann(uid=1000) by (uid=0)
pam_unix(cron:session): session opened for user root(uid=0) by (uid=0)
pam_unix(login:session): session opened for user ann(uid=1000) by LOGIN(uid=0)
Invalid user bob from 192.0.2.7 port 5
pam_unix(sshd:auth): authentication failure; logname=
Failed password for invalid user bob from 192.0.2.7 port 5 ssh2
Failed password for ann from 192.0.2.7 port 5 ssh2
pam_unix(gdm-password:auth): authentication failure; logname=
`
	clamdLine = "Mon Jan  1 10:00:00 2024 -> /srv/a -> b: Win.Test(44d8:68) FOUND"
)

func TestHardware(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/proc/cpuinfo", strings.Repeat("processor\t: 0\nmodel name\t: Fast   One\nflags\t: fpu hypervisor\n\n", 2))
	f.write("/proc/meminfo", "MemTotal:   1024 kB\n")
	f.write("/sys/firmware/dmi/tables/DMI", smbios)
	for name, value := range map[string]string{"chassis_type": "10", "sys_vendor": "Acme", "product_name": "Default string", "board_name": "B1", "product_serial": "S1", "bios_version": "1.0"} {
		f.write("/sys/class/dmi/id/"+name, value+"\n")
	}
	f.start()
	equal(t, f.inventory().GetHardware(), &fleetv1.Hardware{
		Vendor: "Acme", Model: "B1", Serial: "S1", Firmware: "1.0", Cpu: "Fast One", Cores: 2, MemoryBytes: 1 << 20, Virtual: true, Chassis: "laptop",
		MemoryModules: []*fleetv1.MemoryModule{{Slot: "DIMM A", SizeBytes: 32 << 30, Type: "DDR4", Speed: 3200, Vendor: "Acme"}},
	})
	f.write("/sys/class/dmi/id/bios_version", "1.1")
	f.write("/sys/firmware/dmi/tables/DMI", smbios+smbios)
	f.start()
	f.expect("firmware 1.0 -> 1.1", "memory 32 GiB -> 64 GiB")
}

func TestRebootIsRequiredByAFlagOrANewKernel(t *testing.T) {
	for _, file := range []string{rebootFlag, "/boot/vmlinuz-6.2"} {
		f := newFakeMachine(t)
		f.start()
		f.expectSeries(series.RebootRequired, things{"": 0})
		f.write(file, "")
		f.after(checkInterval)
		f.expectSeries(series.RebootRequired, things{"": 1})
	}
}

func TestFilesystemsAreLocalAndListedOnce(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/my data/x", "")
	f.write("/proc/self/mountinfo", `2 1 8:2 / /my\040data rw - xfs /dev/sda2 rw
1 0 8:1 / / ro shared:1 - ext4 /dev/sda1 rw
3 1 8:1 /var /var rw - ext4 /dev/sda1 rw
4 1 0:9 / /etc rw - nfs4 host:/ rw
5 1 7:0 / /proc ro - squashfs /dev/loop0 ro
`)
	f.start()
	var mounts []string
	for _, fs := range f.inventory().GetFilesystems() {
		mounts = append(mounts, fs.GetMount())
	}
	equal(t, mounts, []string{"/", "/my data"})
	f.write("/my data/x", strings.Repeat("x", 1<<16))
	f.after(time.Hour)
	equal(t, len(f.outbox.lane(fleet.Inventory)), 1)
}

func TestDpkgStatesAndArchitectures(t *testing.T) {
	f := newFakeMachine(t)
	with := func(name, from, to string) string { return strings.Replace(stanza(name, "1"), from, to, 1) }
	f.write(dpkgStatus, with("dpkg", ": all", ": amd64")+with("libc", ": all", ": i386")+with("old", "installed", "config-files")+with("new", "installed", "unpacked"))
	f.start()
	var list fleetv1.PackageList
	f.newest(fleet.Packages, &list)
	equal(t, versionsByName(&list), map[string]string{"dpkg": "1", "libc:i386": "1", "new": "1"})
}

func TestAdminsBySudoers(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/etc/group", "ops:x:50:ann\nann:x:1000:\n")
	f.write("/etc/sudoers.d/old.bak", "ann ALL=ALL")
	for text, want := range map[string]bool{
		"ann ALL=(ALL:ALL) ALL":                       true,
		"bob, ann\tALL = NOPASSWD:ALL # why\r\n":      true,
		"%ops ALL=(root) \\\n ALL":                    true,
		"%ann ALL=ALL":                                true,
		"#1000 ALL=ALL":                               true,
		"User_Alias A = A, bob, ann\nA ALL=(ALL) ALL": true,
		"# ann ALL=(ALL) ALL":                         false,
		"ann ALL=(ALL) /usr/bin/uptime":               false,
		"ann ALL=(www) ALL":                           false,
	} {
		f.write("/etc/sudoers.d/local", text)
		r, err := f.readAccounts(t.Context(), readRequest{})
		check(t, err)
		if got := r.Part.GetAccounts()[1].GetAdmin(); got != want {
			t.Errorf("%q: admin is %t", text, got)
		}
	}
}

func TestServicesFromFakeSystemctl(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/run/systemd/system/x", "")
	f.programs["systemctl"] = "cat units"
	f.write("units", units)
	f.start()
	equal(t, f.inventory().GetServices(), []*fleetv1.SystemService{{Name: "cron", State: "running"}, {Name: "keys", State: "exited"}})
	f.write("units", strings.Replace(units, "active running", "failed failed", 1))
	f.write("/run/systemd/units/x", "")
	f.after(checkInterval)
	f.expectSeries(series.ServiceFailed, things{"cron": 1})
	f.write("units", units)
	f.after(2 * time.Minute)
	f.expect("service cron failed", "service cron is no longer failing")
	f.expectSeries(series.ServicesFailed, things{"": 0})
}

func TestLoginsFromFakeJournal(t *testing.T) {
	f := newFakeMachine(t)
	log := f.withJournal()
	for line := range strings.Lines(authLog) {
		log(strings.TrimSpace(line))
	}
	f.now = f.now.Add(time.Minute)
	f.start()
	f.expectSeries(series.LoginsLastHour, things{"": 2})
	f.expectSeries(series.LoginsFailedLastHour, things{"": 3})
}

func TestFirewallFromFakeIptables(t *testing.T) {
	f := newFakeMachine(t)
	f.write("rules", iptables)
	f.programs["iptables-save"] = "cat rules"
	f.start()
	equal(t, f.inventory().GetFirewall().GetRules(), 2)
	f.expectSeries(series.FirewallEnabled, things{"": 1})
	f.programs["iptables-save"] = "echo Permission denied >&2; exit 4"
	f.after(time.Minute)
	equal(t, f.unread("firewall"), "denied: iptables-save needs root's rights")
	f.expectSeries(series.FirewallEnabled, nil)
	f.expect()
}

func TestClamdLogLine(t *testing.T) {
	path, signature := parseScanLine([]byte(clamdLine))
	equal(t, []string{path, signature}, []string{"/srv/a -> b", "Win.Test"})
}

func TestRealListenerHasItsProgram(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	s := &socketReader{machine: machine{root: "/"}, owners: map[string]socketOwner{}}
	want := &fleetv1.Listener{Protocol: "tcp", Address: "127.0.0.1", Port: uint32(netip.MustParseAddrPort(l.Addr().String()).Port()), Program: s.readText("/proc/self/comm"), Loopback: true}
	waittest.Until(t, "the listener is listed", func() bool { // the table can skip a line while others change
		r, err := s.readListeners(t.Context(), readRequest{})
		check(t, err)
		return slices.ContainsFunc(r.Part.GetListeners(), func(l *fleetv1.Listener) bool { return proto.Equal(l, want) })
	})
}

func socketLine(address string, port int, state string) string {
	return fmt.Sprintf("0: %s:%04X 00000000:0000 %s 0:0 0:0 0 0 0 %d\n", address, port, state, port)
}

func TestOnlyLastingReachableListenersAreNew(t *testing.T) {
	f := newFakeMachine(t)
	open := func(pid, port int) string {
		f.write(fmt.Sprintf("/proc/%d/comm", pid), fmt.Sprint("p", pid))
		f.sh(fmt.Sprintf("mkdir -p proc/%d/fd; ln -s 'socket:[%d]' proc/%[1]d/fd/%d", pid, port))
		return socketLine("00000000", port, "0A")
	}
	table := func(minutes int, lines string) {
		f.write("/proc/net/tcp", "heading\n"+lines)
		for range minutes {
			f.after(time.Minute)
		}
	}
	ssh := open(5, 22)
	web := open(6, 8080)
	rpc := open(7, 40002)
	f.boot()
	table(1, ssh+open(7, 40001))
	f.write("/proc/net/udp", "heading\n"+socketLine("00000000", 50000, "07")+socketLine("00000000", 68, "07"))
	table(1, web)
	table(3, ssh+rpc+open(f.pid, 4182)+socketLine("7F00007F", 631, "0A"))
	f.expect()

	table(2, ssh+rpc+web+open(8, 44444))
	f.expect("p8 started listening on a dynamic TCP port", "p6 started listening on tcp/8080")
	f.expectSeries(series.ListenerNew, things{"tcp/8080": 1, "tcp/* p8": 1})
	table(11, ssh+rpc)
	f.expect("p8 stopped listening on a dynamic TCP port", "p6 stopped listening on tcp/8080")
	table(2, ssh+rpc+web)
	f.expect("p6 started listening on tcp/8080")
	f.expectSeries(series.ListenerNew, nil)
}

func TestAnotherNodesPortIsNoNewListener(t *testing.T) {
	f := newFakeMachine(t)
	f.write("/proc/net/tcp", "heading\n")
	f.start()
	f.sh(`mkdir -p proc/self proc/5/fd proc/6/fd; touch warren namesake; cd proc; echo warren | tee 5/comm >6/comm
		ln -s ../../warren self/exe; ln -s ../../warren 5/exe; ln -s ../../namesake 6/exe
		ln -s 'socket:[5000]' 5/fd/3; ln -s 'socket:[5001]' 5/fd/4; ln -s 'socket:[6000]' 6/fd/3`)
	f.write("/proc/net/udp", "heading\n"+socketLine("00000000", 5000, "07")+socketLine("00000000", 6000, "07"))
	f.write("/proc/net/tcp", "heading\n"+socketLine("00000000", 5001, "0A"))
	f.after(time.Minute)
	f.after(time.Minute)
	f.expectSeries(series.ListenerNew, things{"tcp/5001": 1, "udp/6000": 1})
}

func TestCertificatesAsPeopleSaveThem(t *testing.T) {
	f := newFakeMachine(t)
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{NotAfter: f.now.Add(time.Hour), DNSNames: []string{"example.org"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	check(t, err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	want := things{}
	for name, data := range map[string]string{
		"der": string(der), "with-key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY"})) + text,
		"notepad": "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), "utf16": "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		f.write("tls/"+name, data)
		want[f.fullPath("tls/"+name)] = 3600
	}
	f.write("tls/readme", "hello")
	f.cfg.Certificates = []string{f.fullPath("tls/*")}
	f.start()
	f.expectSeries(series.CertificateRemaining, want)
	equal(t, f.unread("certificates"), "failed: "+f.fullPath("tls/readme")+" holds no certificate in PEM or DER form")
}

func TestBackupsAgeWhenMissingOrEmpty(t *testing.T) {
	f := newFakeMachine(t)
	dir := f.fullPath("backups")
	f.cfg.Backups = []string{dir}
	f.start()
	f.boot()
	f.after(time.Hour)
	f.expectSeries(series.BackupAge, things{dir: 3600})
	equal(t, f.inventory().GetBackups(), []*fleetv1.WatchedBackup{{Path: dir}})

	f.write("backups/monday/dump", "data")
	f.after(time.Hour)
	f.write("backups/tuesday/dump", "")
	f.after(time.Hour)
	f.expectSeries(series.BackupAge, things{dir: 2 * 3600})
	check(t, os.RemoveAll(dir))
	f.after(time.Hour)
	f.expectSeries(series.BackupAge, things{dir: 3 * 3600})
}

// FuzzParsers holds that no input makes a parser panic or a reading unsendable.
func FuzzParsers(f *testing.F) {
	for _, seed := range []string{
		units, smbios, iptables, authLog, clamdLine, passwd, stanza("a\xff", "1"), "heading\n" + socketLine("0100007F", 22, "0A"),
		"Inst a [1] (2 Debian-Security:12/stable-security [all])", "User_Alias A = A\nA ALL=(ALL) ALL", "1 0 8:1 / / rw - ext4 /dev/sda1 rw",
		`{"nftables":[{"chain":{"hook":"input"}},{"rule":{"expr":[{"jump":{"target":""}}]}}]}`, `{"facts":{"listener":null}}`, "\x07" + strings.Repeat("\x00", 400),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		text, rules := string(data), newRuleListing()
		parseUnit(text)
		parseAptLine(text)
		parseJournalEntry(data).parseAttempt()
		sshdArguments("Include "+text, "Include", sshdFolder)
		parseScanLine(data)
		_, _ = rules.parseNft(bytes.NewReader(data)), rules.parseIptables(bytes.NewReader(data))
		rules.summariseOwn("")

		m := newFakeMachine(t)
		for _, name := range []string{"/etc/os-release", "/etc/passwd", "/etc/sudoers", "/proc/cpuinfo", "/proc/net/tcp", "/proc/self/mountinfo", "/sys/firmware/dmi/tables/DMI", dpkgStatus, utmpFile, btmpFile} {
			m.write(name, text)
		}
		m.start()
		decodeState(data)
		equal(t, m.c.reportFailing, false)
		equal(t, m.inventory().GetAgentVersion(), "1.0")
	})
}
