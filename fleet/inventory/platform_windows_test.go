package inventory

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows/registry"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/internal/winsys"
	"warren/fleet/inventory/internal/winfacts"
	"warren/fleet/series"
)

type newestEntries map[fleet.Lane][]byte

func (o newestEntries) Put(lane fleet.Lane, entry []byte) error {
	o[lane] = entry
	return nil
}

// set makes a key that does not exist, for the time of the test.
func set(t *testing.T, k registryKey, values map[string]any) {
	t.Helper()
	if k.exists() {
		t.Fatalf("%s exists already", k.path)
	}
	open, _, err := registry.CreateKey(k.root, k.path, registry.SET_VALUE)
	check(t, err)
	defer open.Close()
	t.Cleanup(func() { _ = registry.DeleteKey(k.root, k.path) })
	for name, value := range values {
		if n, ok := value.(int); ok {
			check(t, open.SetDWordValue(name, uint32(n)))
		} else {
			check(t, open.SetStringValue(name, fmt.Sprint(value)))
		}
	}
}

func TestEachSectionIsReadOrNamed(t *testing.T) {
	box := newestEntries{}
	backup := filepath.Join(t.TempDir(), "Büro.bak")
	check(t, os.WriteFile(backup, []byte("x"), 0o600))
	c := New(Config{Dir: t.TempDir(), Outbox: box, Version: "1.0", Backups: []string{filepath.Join(filepath.Dir(backup), "*.bak")}})
	c.sourceWait = time.Hour
	c.runRound(t.Context(), time.Now(), true)
	inv := &fleetv1.Inventory{}
	check(t, proto.Unmarshal(box[fleet.Inventory], inv))
	unread := map[string]bool{}
	for _, u := range inv.GetUnread() {
		unread[u.GetSection()] = true
		if u.GetCause() == causePending || u.GetReason() == "" || strings.Contains(u.GetReason(), "Linux") {
			t.Errorf("got %v", u)
		}
	}
	if inv.GetOs().GetName() != "windows" || inv.GetBootTime() == 0 || inv.RebootRequired == nil || inv.GetHardware().GetCores() == 0 || inv.GetHardware().GetMemoryBytes() == 0 ||
		len(inv.GetServices()) == 0 || inv.GetFilesystems()[0].GetMount() != winsys.SystemDrive() || inv.GetBackups()[0].GetTime() == 0 {
		t.Errorf("got %v", inv)
	}
	for section, has := range map[string]bool{
		"memory_modules": len(inv.GetHardware().GetMemoryModules()) > 0, "disks": len(inv.GetDisks()) > 0, "disk_encryption": inv.DiskEncrypted != nil,
		"updates": inv.GetUpdates() != nil, "accounts": len(inv.GetAccounts()) > 0, "firewall": inv.GetFirewall() != nil,
		"password_rules": inv.GetPasswordRules() != nil, "screen_lock_rules": inv.GetScreenLockRules() != nil,
	} {
		if !has && !unread[section] {
			t.Errorf("%s is empty without a reason", section)
		}
	}
}

func TestPrivateMachineReportsNoMoreThanOnLinux(t *testing.T) {
	got := New(Config{Private: true, Version: "1.0"}).Preview(t.Context())
	system := got.GetOs()
	equal(t, got, &fleetv1.Inventory{
		Sharing: fleetv1.Sharing_SHARING_ON, AgentVersion: "1.0", DiskEncrypted: got.DiskEncrypted, ScreenLock: got.ScreenLock,
		Os: &fleetv1.OperatingSystem{Name: "windows", Version: system.GetVersion(), PrettyName: system.GetPrettyName(), Kernel: system.GetKernel()},
	})
}

func TestProgramsOfBothViewsAndOfUsers(t *testing.T) {
	const uninstall, absent = `Microsoft\Windows\CurrentVersion\Uninstall\warren-test-`, "S-1-5-21-1-2-3-4242"
	set(t, machineKey(`SOFTWARE\`+uninstall+"1"), map[string]any{"DisplayName": "Test Büro", "DisplayVersion": "2.0"})
	set(t, machineKey(`SOFTWARE\WOW6432Node\`+uninstall+"2"), map[string]any{"DisplayName": "Test Büro", "DisplayVersion": "1.0"})
	set(t, machineKey(`SOFTWARE\WOW6432Node\`+uninstall+"3"), map[string]any{"DisplayName": "Test Büro", "DisplayVersion": "2.0"})
	set(t, machineKey(`SOFTWARE\`+uninstall+"4"), map[string]any{"DisplayName": "Test hidden", "SystemComponent": 1})
	set(t, machineKey(`SOFTWARE\`+uninstall+"5"), map[string]any{"DisplayName": "Test patch", "ParentKeyName": "x"})
	set(t, registryKey{registry.CURRENT_USER, `Software\` + uninstall + "6"}, map[string]any{"DisplayName": "Test own", "DisplayVersion": "6"})
	set(t, machineKey(`SOFTWARE\Microsoft\Windows NT\CurrentVersion\ProfileList\`+absent), map[string]any{"ProfileImagePath": `C:\Users\Jörg Müller`})
	r, err := readWindowsPackages(t.Context(), readRequest{last: reading{SavedValues: map[string]string{absent + "\nTest away\n7": "", absent + "0\nTest deleted\n8": ""}}})
	check(t, err)
	var got []string
	for _, p := range r.packages.GetPackages() {
		if name := p.GetName(); strings.HasPrefix(name, "Test ") {
			got = append(got, ifElse(strings.HasPrefix(name, "Test own ("), "Test own (user)", name)+" "+p.GetVersion())
		}
	}
	equal(t, got, []string{"Test Büro 1.0, 2.0", "Test away (Jörg Müller) 7", "Test own (user) 6"})
}

func TestServiceHasFailedOnceNobodyRestartsIt(t *testing.T) {
	states, now := map[string]winfacts.Service{"Spooler": {State: 1, ExitCode: 1067, Automatic: true}}, time.Now()
	first := windowsServicesReading(states, readRequest{now: now})
	equal(t, first.Gauges, []gauge{countGauge(series.ServicesFailed, 0)})
	equal(t, windowsServicesReading(states, readRequest{now: now.Add(minFailedTime), last: first}).Gauges, []gauge{boolGauge(series.ServiceFailed, "Spooler", true), countGauge(series.ServicesFailed, 1)})
}

func TestListeners(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer tcp.Close()
	r, err := readWindowsListeners(t.Context(), readRequest{})
	check(t, err)
	if !slices.ContainsFunc(r.Part.GetListeners(), func(l *fleetv1.Listener) bool {
		return l.GetProtocol() == "tcp" && l.GetLoopback() && fmt.Sprint(l.GetAddress(), ":", l.GetPort()) == tcp.Addr().String()
	}) {
		t.Errorf("%v is missing from %v", tcp.Addr(), r.Part.GetListeners())
	}

	at := netip.MustParseAddrPort
	r = listenersReading([]ownedSocket{
		{"tcp", at("0.0.0.0:3389"), 1},
		{"tcp", at("[::]:3389"), 1},
		{"tcp", at("0.0.0.0:49664"), 1},
		{"tcp", at("127.0.0.1:80"), 1},
		{"udp", at("0.0.0.0:5353"), 1},
		{"udp", at("0.0.0.0:60000"), 1},
		{"udp", at("0.0.0.0:41641"), 2},
	}, map[uint32]string{1: "svchost.exe", 2: "warren.exe"}, 2)
	equal(t, r.facts[0].values, map[string]string{"tcp/3389": "svchost.exe", dynamicPortPrefix + "svchost.exe": "svchost.exe"})
	equal(t, len(r.Part.GetListeners()), 6)
}

func TestAdminsStayTheSameAwayFromTheDomain(t *testing.T) {
	users := []localUser{{"Administrator", "S-1-500", 500, true}, {"Jörg Müller", "S-1-1001", 1001, false}, {"ann", "S-1-1002", 1002, false}}
	admins, now := []string{"S-1-500", "S-1-1001", "S-2-512", "S-2-1105"}, time.Now()
	names := map[string]string{"S-2-512": `ACME\Domänen-Admins`}
	nameOf := func(sid string) string { return names[sid] }
	first := accountsReading(users, admins, nameOf, readRequest{now: now})
	want := map[string]string{"Jörg Müller": "", `ACME\Domänen-Admins`: "", "S-2-1105": ""}
	equal(t, first.facts[1].values, want)

	names = map[string]string{"S-2-1105": `ACME\eve`}
	second := accountsReading(users, admins, nameOf, readRequest{now: now.Add(time.Hour), last: first})
	equal(t, second.facts[1].values, want)
	equal(t, second.Part.GetAccounts(), []*fleetv1.Account{
		{Name: "Jörg Müller", Uid: 1001, Admin: true}, {Name: "ann", Uid: 1002}, {Name: `ACME\eve`, Uid: 1105, Admin: true}, {Name: `ACME\Domänen-Admins`, Uid: 512, Admin: true},
	})
}

func TestGroupPolicyWinsOverTheFirewallsOwnSettings(t *testing.T) {
	policy, local := registryKey{registry.CURRENT_USER, `Software\warren-test-policy`}, registryKey{registry.CURRENT_USER, `Software\warren-test-local`}
	set(t, policy, nil)
	set(t, local, nil)
	set(t, policy.subkey("DomainProfile"), map[string]any{"EnableFirewall": 0})
	set(t, local.subkey("DomainProfile"), map[string]any{"EnableFirewall": 1})
	set(t, local.subkey("StandardProfile"), map[string]any{"EnableFirewall": 1, "DefaultInboundAction": 0})
	set(t, policy.subkey("FirewallRules"), map[string]any{"a": "of policy"})
	set(t, local.subkey("FirewallRules"), map[string]any{"b": "local"})
	got, err := readFirewallSettings(policy, local)
	check(t, err)
	equal(t, got, winfacts.Firewall{
		Profiles: []winfacts.Profile{{Name: "Domain", Blocks: true}, {Name: "Private", On: true}, {Name: "Public", On: true, Blocks: true}}, Rules: []string{"of policy", "local"},
	})
}

func TestScreenSaverLocksOnlyWithAPassword(t *testing.T) {
	for secure, want := range map[string]uint32{"0": 0, "1": 600} {
		k := registryKey{registry.CURRENT_USER, `Software\warren-test-saver-` + secure}
		set(t, k, map[string]any{"ScreenSaveActive": "1", "ScreenSaverIsSecure": secure, "ScreenSaveTimeOut": "600"})
		equal(t, screenSaverLockSeconds(k), want)
	}
	equal(t, []uint32{shorterTimeout(0, 0), shorterTimeout(0, 9), shorterTimeout(5, 9)}, []uint32{0, 9, 5})
}

func TestUnknownScannerIsNeitherMissingNorClean(t *testing.T) {
	type classes = map[string][]winfacts.Instance
	on, off := []winfacts.Instance{{"AntivirusEnabled": true, "RealTimeProtectionEnabled": true}}, []winfacts.Instance{{}}
	for want, fakeWMI := range map[string]classes{
		"Microsoft Defender true, findings: true, <nil>":       {"MSFT_MpComputerStatus": on, "MSFT_MpThreatDetection": nil},
		" false, findings: false, file does not exist":         {"MSFT_MpComputerStatus": on},
		"Microsoft Defender false, findings: false, Defender ": {"MSFT_MpComputerStatus": off, "AntiVirusProduct": nil},
		"Acme true, findings: false, the scanner is":           {"MSFT_MpComputerStatus": off, "AntiVirusProduct": {{"displayName": "Acme", "productState": int64(0x41000)}}},
		" false, findings: false, Defender is not active":      {"MSFT_MpComputerStatus": off},
		" false, findings: false, <nil>":                       {"AntiVirusProduct": nil},
	} {
		r, err := readScanners(func(_, class string, _ ...string) ([]winfacts.Instance, error) {
			all, ok := fakeWMI[class]
			return all, ifElse(ok, nil, fs.ErrNotExist)
		}, readRequest{now: time.Now()})
		av, counted := r.Part.GetAntivirus(), slices.ContainsFunc(r.Gauges, func(g gauge) bool { return g.Name == series.VirusFindings })
		if got := fmt.Sprintf("%s %v, findings: %v, %v", av.GetName(), av.GetRunning(), counted, err); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	_, err := readScanners(func(string, string, ...string) ([]winfacts.Instance, error) { return nil, errors.New("broken") }, readRequest{})
	equal(t, causeOf(err), causeFailed)
}

func TestFirmwareAndDisks(t *testing.T) {
	table := "\x00\x06\x00\x00\x01\x02LENOVO\x00N3AET 1.4\x00\x00" + "\x01\x08\x01\x00\x01\x02\x00\x03LENOVO\x00Default string\x00PF123\x00\x00" + "\x02\x06\x02\x00\x00\x0121AH\x00\x00"
	equal(t, describeFirmware([]byte(table)), &fleetv1.Hardware{Vendor: "LENOVO", Model: "21AH", Serial: "PF123", Firmware: "LENOVO N3AET 1.4"})

	descriptor := append(make([]byte, 40), "Samsung SSD  \x00 0025_38B1.\x00"...)
	binary.LittleEndian.PutUint32(descriptor[12:], 9999)
	descriptor[16], descriptor[24] = 40, 54
	equal(t, describeDisk(descriptor), &fleetv1.Disk{Model: "Samsung SSD", Serial: "0025_38B1"})

	page := make([]byte, 512)
	page[0] = 4
	page[5] = 91
	page[160] = 2
	health, detail := parseNVMeHealthLog(page).assessHealth()
	equal(t, health+": "+detail, "failing: its reliability is degraded; media errors: 2; 91% of its rated life is used")
}

func TestOutdatedProgramsHoldUpNoOtherSection(t *testing.T) {
	c := New(Config{Dir: t.TempDir(), Outbox: newestEntries{}})
	c.sources = slices.DeleteFunc(c.sources, func(s *source) bool { return s.section != "programs" })
	if len(c.sources) != 1 || !c.allSourcesRead() || len(c.buildInventory().GetUnread()) > 0 {
		t.Errorf("before the first reading, the inventory is %v", c.buildInventory())
	}
}
