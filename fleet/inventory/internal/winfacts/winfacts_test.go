package winfacts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestWindows11IsNotCalled10(t *testing.T) {
	equal(t, Version{10, 0, 22631, 4317, "Windows 10 Pro", "23H2"}.OperatingSystem(),
		&fleetv1.OperatingSystem{Name: "windows", Version: "10.0.22631", PrettyName: "Windows 11 Pro 23H2", Kernel: "10.0.22631.4317"})
	equal(t, Version{10, 0, 19045, 1, "Windows 10 Pro", "22H2"}.OperatingSystem().GetPrettyName(), "Windows 10 Pro 22H2")
	equal(t, Version{10, 0, 26100, 1, "Windows Server 2025 Standard", "24H2"}.OperatingSystem().GetPrettyName(), "Windows Server 2025 Standard 24H2")
	equal(t, Version{Major: 10}.OperatingSystem().GetPrettyName(), "Windows")
}

func TestVirtual(t *testing.T) {
	equal(t, []bool{IsVirtual("Microsoft Corporation", "Virtual Machine"), IsVirtual("Microsoft Corporation", "Surface Laptop 5"), IsVirtual("Amazon EC2", "m5.metal")}, []bool{true, false, false})
}

func TestOnlyAutomaticServicesWithAnErrorHaveFailed(t *testing.T) {
	for s, want := range map[Service]string{
		{State: 4, Automatic: true}:                                  "running",
		{State: 2, Automatic: true}:                                  "starting",
		{State: 1, Automatic: true, ExitCode: 1067}:                  "failed",
		{State: 1, Automatic: true}:                                  "stopped", // it had nothing to do
		{State: 1, Automatic: true, ExitCode: 1077}:                  "stopped", // delayed
		{State: 1, Automatic: true, Triggered: true, ExitCode: 1067}: "stopped",
		{State: 1, ExitCode: 1067}:                                   "stopped",
	} {
		if got := s.StateName(); got != want {
			t.Errorf("%+v is %s, want %s", s, got, want)
		}
	}
}

func firewall(rules ...string) Firewall {
	return Firewall{[]Profile{{"Domain", true, true}, {"Private", true, true}, {"Public", true, true}}, rules}
}

func TestFirewallIsJudgedOnTheNetworksInUse(t *testing.T) {
	enabled := func(f Firewall, used ...string) bool {
		t.Helper()
		got, err := f.Judge(func() ([]string, error) { return used, nil })
		if err != nil {
			t.Fatal(err)
		}
		return got.GetEnabled()
	}
	f := firewall()
	f.Profiles[0].On, f.Profiles[1].Blocks = false, false
	equal(t, []bool{enabled(f, "Public"), enabled(f, "Domain"), enabled(f, "Private"), enabled(f, "Public", "Domain")}, []bool{true, false, false, false})
	f.Rules = []string{"v2.30|Action=Block|Active=TRUE|Dir=In|Profile=Domain|Profile=Private|LPort=23|"}
	equal(t, []bool{enabled(f, "Private"), enabled(f, "Domain")}, []bool{false, false})
	f.Rules = []string{"v2.30|Action=Block|Active=TRUE|Dir=In|Protocol=6|Profile=Domain|Profile=Private|Name=All|"}
	equal(t, []bool{enabled(f, "Private"), enabled(f, "Domain")}, []bool{true, false})
	for narrowing, want := range map[string]bool{
		"": false, "Protocol=6|LPort2_10=1024-65535|": false, "Protocol=6|LPort=80|LPort2_10=5000-5020|": true, "Protocol=17|": true, "RA4=LocalSubnet|": true, `App=C:\a.exe|`: true,
	} {
		if enabled(firewall("v2.30|Action=Allow|Active=TRUE|Dir=In|"+narrowing), "Public") != want {
			t.Errorf("beside a rule that allows %q, enabled is not %t", narrowing, want)
		}
	}

	broken := func() ([]string, error) { return nil, errors.New("broken") }
	if got, err := f.Judge(broken); err == nil {
		t.Errorf("without knowing the network: %v", got)
	}
	if got, err := firewall().Judge(broken); err != nil || !got.GetEnabled() {
		t.Errorf("on everywhere: %v, %v", got, err)
	}
}

func TestFirewallDriftsOnlyByWhatPeopleChange(t *testing.T) {
	const rdp, browser = "v2.30|Action=Allow|Active=TRUE|Dir=In|Protocol=6|LPort=3389|Name=RDP|", `v2.30|Action=Allow|Active=TRUE|Dir=In|App=C:\Edge\120.0.2210.91\a.exe|`
	digest := func(rules ...string) string {
		f, _ := firewall(rules...).Judge(nil)
		return fmt.Sprint(f.GetRules(), f.GetDigest())
	}
	before := digest(rdp, browser)
	equal(t, digest(strings.Replace(browser, "120.0.2210.91", "121.0.1.2", 1), strings.NewReplacer("v2.30", "v2.33", "RDP", "Fernwartung").Replace(rdp),
		"v2.30|Action=Allow|Active=TRUE|Dir=In|LUOwn=S-1-5-21-1-2-3-1001|AppPkgId=S-1-15-2-1|", "v2.30|Action=Allow|Active=TRUE|Dir=Out|",
		"v2.30|Action=Allow|Active=FALSE|Dir=In|", "", "nonsense"), before)
	if digest(strings.Replace(rdp, "3389", "445", 1), browser) == before || digest(browser) == before {
		t.Error("another rule left the digest as it was")
	}
}

func TestScanners(t *testing.T) {
	status := Instance{"AntivirusEnabled": true, "RealTimeProtectionEnabled": true, "AMRunningMode": "Normal", "AntivirusSignatureLastUpdated": "20260102030000.000000+060"}
	got, inCharge := Defender(status)
	equal(t, got, &fleetv1.Antivirus{Name: "Microsoft Defender", Running: true, SignaturesTime: time.Date(2026, 1, 2, 2, 0, 0, 0, time.UTC).UnixMilli()})
	status["AMRunningMode"], status["AntivirusSignatureLastUpdated"] = "Passive Mode", "16010101000000.000000+000"
	got, passiveInCharge := Defender(status)
	equal(t, got, &fleetv1.Antivirus{Name: "Microsoft Defender"})
	equal(t, []bool{inCharge, passiveInCharge}, []bool{true, false})

	own := Instance{"displayName": "Windows Defender", "instanceGuid": "{d68ddc3a-831f-4fae-9e44-da132c1acf46}", "productState": int64(0x61100)}
	if p, ok := OtherProduct([]Instance{own}); ok {
		t.Errorf("got %v", p)
	}
	p, _ := OtherProduct([]Instance{own, {"displayName": "Trial", "productState": int64(0x42000)}, {"displayName": "Acme", "productState": int64(0x41010)}})
	equal(t, p, Product{Name: "Acme", On: true})
}

func TestFindings(t *testing.T) {
	const old, fresh = "20260101000000.000000+000", "20260110000000.000000+000"
	detection := func(threat string, status int64, at string, resources ...string) Instance {
		return Instance{"ThreatID": threat, "ThreatStatusID": status, "InitialDetectionTime": at, "Resources": resources}
	}
	var got []string
	for _, f := range Findings([]Instance{
		detection("1", 3, old, `file:_C:\quarantined long ago`),
		detection("1", 102, old, "process:_pid:4", `file:_C:\Users\Jörg\stuck.exe`),
		detection("2", 3, fresh, `file:_C:\eicar.com`),
		detection("2", 5, fresh, `file:_C:\allowed`),
		detection("2", 1, old, `file:_C:\gone`),
		detection("3", 4, fresh, "CmdLine:_net use /user:ann secret"),
		{},
	}, []Instance{{"ThreatID": "1", "ThreatName": "Trojan", "IsActive": true}, {"ThreatID": "2", "ThreatName": "EICAR"}}, time.Date(2026, 1, 9, 0, 0, 0, 0, time.UTC)) {
		got = append(got, f.GetSignature()+" in "+f.GetPath())
	}
	equal(t, got, []string{"threat 3 in (CmdLine)", `Trojan in C:\Users\Jörg\stuck.exe`, `EICAR in C:\eicar.com`})
}

func eventXML(id, level int, data string) string {
	return fmt.Sprintf(`<Event xmlns='http://schemas.microsoft.com/win/2004/08/events/event'><System><Provider Name='disk'/><EventID Qualifiers='49156'>%d</EventID>`+
		`<Level>%d</Level><TimeCreated SystemTime='2026-01-02T03:04:05.1234567Z'/><EventRecordID>77</EventRecordID></System><EventData>%s</EventData></Event>`, id, level, data)
}

func TestDigestJoinsEventsThatRepeat(t *testing.T) {
	e, err := ParseEvent(eventXML(7, 2, "<Data>Gerät \x01&lt;1&gt;</Data><Data/><Data>b</Data>"))
	if err != nil {
		t.Fatal(err)
	}
	equal(t, e.Values(), "Gerät  <1>; b")
	var d Digest
	equal(t, []bool{d.Add("System", e) != nil, d.Add("System", e) != nil}, []bool{true, false})
	at := time.Date(2026, 1, 2, 3, 4, 5, 123e6, time.UTC).UnixMilli()
	equal(t, d.Entries(), []*fleetv1.LoggedEvent{{Time: at, Log: "System", Level: "error", Source: "disk", Id: 7, Count: 2}})

	e.Level = 1
	for id := range uint32(100) {
		e.ID = id
		d.Add("Application", e)
	}
	all := d.Entries()
	if len(all) != MaxEvents || all[0].GetLevel() != "critical" || !slices.ContainsFunc(all, func(e *fleetv1.LoggedEvent) bool { return e.GetLog() == "System" }) {
		t.Errorf("after a flood: %v", all)
	}
}

func TestOnlyPeopleLogIn(t *testing.T) {
	for logon, want := range map[[4]string]bool{
		{"S-1-5-21-1-2-3-1001", "2", "0x0", "%%1843"}:  true,
		{"S-1-5-21-1-2-3-500", "10", "0x0", "%%1842"}:  true,
		{"S-1-12-1-1-2-3-4", "11", "0x3e7a", "%%1843"}: true,
		{"S-1-12-1-1-2-3-4", "11", "0x3e7b", "%%1842"}: false, // the same login, elevated
		{"S-1-5-21-1-2-3-1001", "3", "0x0", "%%1843"}:  false, // a file share
		{"S-1-5-90-0-1", "2", "0x0", "%%1843"}:         false, // the window manager
	} {
		e, err := ParseEvent(eventXML(LoggedOn, 0, fmt.Sprintf(
			"<Data Name='TargetUserSid'>%s</Data><Data Name='LogonType'>%s</Data><Data Name='TargetLinkedLogonId'>%s</Data><Data Name='ElevatedToken'>%s</Data>", logon[0], logon[1], logon[2], logon[3])))
		if err != nil || e.IsLogin() != want {
			t.Errorf("%v: got %v, %v", logon, e.IsLogin(), err)
		}
	}
}

func FuzzWhatWindowsSays(f *testing.F) {
	f.Add(eventXML(7, 2, "<Data>a</Data>"))
	f.Add(eventXML(7, 200, ""))
	f.Add("v2.30|Action=Block|Active=TRUE|Dir=In|App=1.2.3|")
	f.Add("20260102030000.000000-060")
	f.Fuzz(func(_ *testing.T, text string) {
		e, _ := ParseEvent(text)
		var d Digest
		d.Add("System", e)
		d.Entries()
		_, _ = firewall(text).Judge(nil)
		parseCIMTime(text)
	})
}
