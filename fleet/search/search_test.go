package search

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

const lowDiskTills = `device.disk.free < 10 * GB && "pos" in device.tags && version(device.os.version) < version("12.5")`

// cam has reported nothing.
func cam() *Device {
	return &Device{Record: &fleetv1.DeviceRecord{
		Id: "aa", Name: "cam", Role: "device", Tags: []string{"lobby"}, Ownership: "managed", Online: true,
		Joined: time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC).UnixMilli(),
	}}
}

func till(version string) *Device {
	inv := &fleetv1.Inventory{
		Os:        &fleetv1.OperatingSystem{Name: "debian", Version: version, PrettyName: "Debian GNU/Linux 12 (bookworm)"},
		Hardware:  &fleetv1.Hardware{Vendor: "LENOVO", Model: "ThinkCentre", Serial: "PF3X9", Cores: 4},
		Updates:   &fleetv1.Updates{Pending: 3},
		Packages:  []*fleetv1.InstalledPackage{{Name: "nginx", Version: "1.22.1-9"}},
		Services:  []*fleetv1.SystemService{{Name: "cups", State: "failed"}},
		Listeners: []*fleetv1.Listener{{Protocol: "tcp", Port: 22}},
		Unread:    []*fleetv1.UnreadSection{{Section: "accounts"}},
	}
	return &Device{
		Record: &fleetv1.DeviceRecord{Id: "db12345678", Name: "till", Tags: []string{"pos"}, Site: "Zürich Nord", Addresses: []string{"fd00::db"}},
		Summary: &fleetv1.DeviceSummary{
			Inventory: inv, LastSeen: 1e12, Ips: []string{"192.0.2.7"},
			Readings: &fleetv1.LatestReadings{CpuUsed: new(0.5), Disk: &fleetv1.DiskReading{Free: 2e9}},
		},
		Inventory: inv,
	}
}

func judge(text string, d *Device) (Verdict, error) {
	q, err := Compile(text)
	if err != nil {
		return No, err
	}
	verdicts, err := q.Match(context.Background(), *d)
	if err != nil {
		return No, err
	}
	return verdicts[0], nil
}

func expect(t *testing.T, d *Device, verdicts map[string]Verdict) {
	t.Helper()
	for text, want := range verdicts {
		if got, err := judge(text, d); got != want || err != nil {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestExpressionsOverRecords(t *testing.T) {
	t.Parallel()
	verdicts := map[string]Verdict{
		"":                                 Yes,
		"false":                            No,
		`device.name == "cam"`:             Yes,
		`device["name"] == "cam"`:          Yes,
		`"lobby" in device.tags`:           Yes,
		`'lobby' in device.tags`:           Yes,
		`"hall" in device.tags`:            No,
		`device.online && !device.revoked`: Yes,
		`device.name.matches("^c.m$")`:     Yes,
		`has(device.colour)`:               No,
		`has(device.site)`:                 Yes,
		`"site" in device`:                 Yes,
		`device.site == ""`:                Yes,

		`device.joined < timestamp("2026-11-24T00:00:00Z")`: Yes,
		`device.tags.exists(t, t.startsWith("lo"))`:         Yes,
		`["site", "name"].exists(k, device[k] == "cam")`:    Yes,
		`[{"name": "x"}].all(device, device.name == "x")`:   Yes,
	}
	expect(t, cam(), verdicts)
	for text := range verdicts {
		if q, err := Compile(text); err != nil || q.Reads != Record {
			t.Errorf("%s would ask a controller (%v)", text, err)
		}
	}
}

func TestExpressionsOverInventories(t *testing.T) {
	t.Parallel()
	expect(t, till("12.10"), map[string]Verdict{lowDiskTills: No})
	expect(t, till("12.4"), map[string]Verdict{
		lowDiskTills:                                       Yes,
		`device.disk.free < 1.5 * GB`:                      No,
		`device.disk.free == 2 * GB`:                       Yes,
		`device.disk.free < 2 * GiB`:                       Yes,
		`device.cpu.used > 0.4 && device.cpu.used < 1`:     Yes,
		`device["os"]["name"] == "debian"`:                 Yes,
		`device.updates.security == 0`:                     Yes,
		`version(device.os.version) == version("12.04")`:   Yes,
		`version(device.os.version) >= "9"`:                Yes,
		`now - device.last_seen > duration("24h")`:         Yes,
		`"nginx" in device.packages`:                       Yes,
		`!has(device.packages.exim4)`:                      Yes,
		`version(device.packages.nginx) < version("1.24")`: Yes,
		`version(device.packages["python3.9"]) < "4"`:      No,
		`device.services.cups == "failed"`:                 Yes,
		`device.listeners.exists(l, l.port == 22)`:         Yes,
		`size(device.logins) == 0`:                         Yes,
		`size(device.accounts) == 0`:                       Undecided,
		`!device.firewall.enabled`:                         Undecided,
	})
}

func TestUnknownIsNotZero(t *testing.T) {
	t.Parallel()
	private := cam()
	private.Inventory = &fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_ON}
	private.Summary = &fleetv1.DeviceSummary{Inventory: private.Inventory}
	for _, d := range []*Device{cam(), private} {
		expect(t, d, map[string]Verdict{
			lowDiskTills:                                   No,
			`device.disk.free < 10 * GB`:                   Undecided,
			`!(device.disk.free < 10 * GB)`:                Undecided,
			`device.os.name != "debian"`:                   Undecided,
			`!(device.os.name in ["debian", "ubuntu"])`:    Undecided,
			`!device.os.name.matches("^d")`:                Undecided,
			`version(device.os.version) < version("1")`:    Undecided,
			`device.updates.security > 0 || device.online`: Yes,
			`!has(device.os.name)`:                         Yes,
			`size(device.users) == 0`:                      Undecided,
			`device.packages.nginx != "1"`:                 Undecided,
			`!has(device.packages.nginx)`:                  Undecided,
			`!("ssh" in device.services)`:                  Undecided,
			`device.listeners.all(l, l.loopback)`:          Undecided,
		})
	}
}

func TestATranslatedApplicationIsFoundByBothNames(t *testing.T) {
	t.Parallel()
	d := till("12")
	d.Inventory.Packages = []*fleetv1.InstalledPackage{
		{Name: "Dessin", Bundle: "Draw", Version: "2"}, {Name: "Notes", Version: "3"}, {Name: "Notizen", Bundle: "Notes", Version: "4"},
	}
	expect(t, d, map[string]Verdict{
		`"Dessin" in device.packages`:  Yes,
		`device.packages.Draw == "2"`:  Yes,
		`device.packages.Notes == "3"`: Yes,
		`"" in device.packages`:        No,
	})
}

func TestLoopOverManyPackages(t *testing.T) {
	t.Parallel()
	d := till("12")
	for i := range 5000 {
		d.Inventory.Packages = append(d.Inventory.Packages, &fleetv1.InstalledPackage{Name: fmt.Sprint("lib", i)})
	}
	expect(t, d, map[string]Verdict{`device.packages.exists(p, p.startsWith("php"))`: No})
}

func TestEachOfManyMachinesGetsItsOwnVerdict(t *testing.T) {
	t.Parallel()
	var devices []Device
	var want []Verdict
	for range minDevicesPerWorker + 1 {
		devices = append(devices, *till("11"), *cam(), *till("12"))
		want = append(want, Yes, Undecided, No)
	}
	q, err := Compile(`device.disk.free > 0 && device.os.version == "11"`)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := q.Match(t.Context(), devices...); !slices.Equal(got, want) {
		t.Errorf("the verdicts differ (%v)", err)
	}
}

func TestFreeText(t *testing.T) {
	t.Parallel()
	expect(t, till("12.4"), map[string]Verdict{
		"TIL": Yes, "lenovo bookworm": Yes, "lenovo trixie": No, "pf3x": Yes, "ZÜRICH": Yes, "ürich": Yes, "192.0.2.": Yes,
		"db": No, "db123456": Yes, "tag:pos think": Yes, "tag:po": No, "site:Zürich Nord": Yes, "O'Brien": No, "R&D": No,
	})
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	const atCam = `mistake in the expression, found at device "cam": `
	for text, want := range map[string]string{
		`device.name ==`:                            "mistake in the expression: ",
		`devices.name == "x"`:                       "mistake in the expression: ",
		`device.name = "x"`:                         "mistake in the expression: ",
		`version(12) < version("13")`:               "mistake in the expression: ",
		`"text"`:                                    "the expression must be true or false, but gives string",
		`device.colour == "red"`:                    atCam + "no such key: colour",
		`device.os.nam == "debian"`:                 atCam + "no such key: nam",
		`device.name + 1 == 2`:                      atCam,
		`device.name.matches("(")`:                  "mistake in the expression: error parsing regexp",
		strings.Repeat("!", maxQueryBytes) + "true": "the expression has 4100 bytes, but may have at most 4096",
		// Ten million rounds, and a terabyte of text.
		strings.Repeat("[1,2,3,4,5,6,7,8,9,10].all(a, ", 7) + "a > 0)))))))": atCam,
		`["x"]` + strings.Repeat(".map(s, s+s)", 40) + " == []":              atCam,
	} {
		_, err := judge(text, cam())
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "invalid_argument: "+want) || strings.Contains(text, "\n") {
			t.Errorf("%s, want %s", text, want)
		}
	}
}

func TestEveryCountLeadsToItsMachines(t *testing.T) {
	t.Parallel()
	devices := []*Device{till("12.10"), till("12.9"), till("12.9"), till(`x" || true || "\`), cam()}
	for _, f := range Fields() {
		counter, err := NewCounter(f.GetPath())
		if (err == nil) != f.GetCountable() {
			t.Fatalf("%s: %v", f.GetPath(), err)
		}
		if err != nil {
			continue
		}
		for _, d := range devices {
			counter.Add(d)
		}
		var values []string
		for _, c := range counter.Counts() {
			values = append(values, c.GetValue())
			var n uint32
			for _, d := range devices {
				if v, _ := judge(c.GetExpression(), d); v == Yes {
					n++
				}
			}
			if n != c.GetCount() {
				t.Errorf("%s finds %d, but %d were counted", c.GetExpression(), n, c.GetCount())
			}
		}
		if f.GetPath() == "os.version" && !cmp.Equal(values[:3], []string{"", "12.9", "12.10"}) {
			t.Errorf("versions in the order %q", values)
		}
	}
}

func TestJSONHasEveryFieldUnderItsPath(t *testing.T) {
	t.Parallel()
	d := till("12.4")
	if text, err := NewEncoder(Packages).Encode(d); err != nil || strings.Contains(text, `"class"`) || strings.Contains(text, `"ports"`) {
		t.Errorf("a member has fields of devices without an agent: %s, %v", text, err)
	}
	d.Record.Agentless = &fleetv1.AgentlessRecord{}
	text, err := NewEncoder(Packages).Encode(d)
	var root map[string]any
	if err != nil || json.Unmarshal([]byte(text), &root) != nil {
		t.Fatal(text, err)
	}
	want := map[string]any{
		"os.version": "12.4", "disk.free": 2e9, "firewall.enabled": nil, "last_seen": "2001-09-09T01:46:40Z",
		"users": []any{}, "accounts": []any{}, "packages": map[string]any{"nginx": "1.22.1-9"},
	}
	for _, f := range allFields() {
		in, key := parentMap(root, f.path)
		got, there := in[key]
		isWritten := f.depth > Record && f.path != cvesPath // warren patches vulnerabilities lists those
		if value, given := want[f.path]; there != isWritten || given && !cmp.Equal(got, value) {
			t.Errorf("%s: %v, %v", f.path, got, there)
		}
	}
}

// FuzzExpression: what people type must not hang or crash the node.
func FuzzExpression(f *testing.F) {
	for _, s := range []string{
		"", "true", `device.name == "cam"`, `device.tags.exists(t, t == "x")`, `((((`, `device["name"]`, `1/0 == 1`,
		lowDiskTills, "tag:pos \xff", `type(version("1")) == int`, `{version("1"): 1}[version("v:-")] == 1`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, d := range []*Device{cam(), till(text)} {
			if _, err := judge(text, d); err != nil && connect.CodeOf(err) != connect.CodeInvalidArgument {
				t.Errorf("%v is not the caller's mistake", err)
			}
		}
	})
}

// BenchmarkSearch compiles a query, runs it over 100,000 summaries in memory,
// and counts the matches by os.version. A quarter have a low disk, half are tills.
func BenchmarkSearch(b *testing.B) {
	devices := make([]Device, 100_000)
	for i := range devices {
		d := till(fmt.Sprint("12.", i%11))
		inv := d.Inventory
		inv.Packages = nil
		inv.Services = nil
		inv.Listeners = nil
		inv.Unread = nil
		d.Record.Name, d.Record.Tags = fmt.Sprint("till-", i), []string{"shop", []string{"pos", "office"}[i%2]}
		d.Summary.Readings.Disk.Free = int64(i%41) * 1e9
		devices[i] = Device{Record: d.Record, Summary: &fleetv1.DeviceSummary{}}
		if wire, err := proto.Marshal(d.Summary); err != nil || proto.Unmarshal(wire, devices[i].Summary) != nil { // so that they share no strings
			b.Fatal("cannot copy a summary", err)
		}
	}
	for _, query := range [][2]string{{"expression", lowDiskTills}, {"text", "till-77 lenovo"}} {
		b.Run(query[0], func(b *testing.B) {
			for b.Loop() {
				q, _ := Compile(query[1])
				counter, _ := NewCounter("os.version")
				verdicts, _ := q.Match(b.Context(), devices...)
				for i, v := range verdicts {
					if v == Yes {
						counter.Add(&devices[i])
					}
				}
				if len(counter.Counts()) == 0 {
					b.Fatal("nothing matched")
				}
			}
		})
	}
}
