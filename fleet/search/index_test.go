package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const oldSensors = `device.class == "sensor" && device.firmware == "1.4.2"`

func sourceID(i int) string { return fmt.Sprintf("%016x", i%5) }

func everySource(string) bool { return true }

// generated is a sensor or, for every tenth, a virtual machine of one of five sources.
func generated(i int, r *rand.Rand, areas int) *fleetv1.DeviceSummary {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	key, source := fmt.Sprintf("key-%07d", i), fmt.Sprint("hub", i%5)
	id, state := fleet.DeviceID(sourceID(i), key), pick("online", "online", "offline")
	inv := &fleetv1.Inventory{
		Class: "sensor", Origin: &fleetv1.Origin{Key: key, Name: fmt.Sprint("Sensor ", i)}, Area: pick("", fmt.Sprint("room ", r.IntN(areas))),
		Hardware: &fleetv1.Hardware{Model: pick("TH-1", "TH-2"), Firmware: pick("1.4.2", "1.10.0", ""), Serial: fmt.Sprint("SN", i)},
		Sensor:   &fleetv1.Sensor{Dialect: "json"},
	}
	s := &fleetv1.DeviceSummary{
		Node: id, Inventory: inv, LastSeen: 1e12 + int64(i), Reported: 1e12 - int64(i),
		Record: &fleetv1.DeviceRecord{
			Id: id, Name: fmt.Sprintf("s%d.%s", r.Uint64(), source), Role: fleet.RoleAgentless, State: state, Online: state == "online", Joined: int64(i),
			Tags: []string{source}, Agentless: &fleetv1.AgentlessRecord{Source: source, Kind: "mqtt", Target: "mqtt://broker.example:1883"},
		},
	}
	if i%2 == 0 {
		s.Readings = &fleetv1.LatestReadings{Time: 1e12, Battery: new(float64(r.IntN(10)) / 10)}
	}
	if i%3 == 0 {
		inv.Sensor.Settings = []*fleetv1.Setting{{Name: "interval", Reported: new(pick("30", "60")), Desired: "60", Asked: int64(i)}}
		inv.Sensor.Settings[0].Drifted = inv.Sensor.Settings[0].GetReported() == "30"
	}
	if i%10 == 9 {
		inv.Class = "vm"
		inv.Sensor = nil
		inv.Hostname = fmt.Sprint("host", i)
		inv.BootTime = int64(i)
		inv.Vm = &fleetv1.VirtualMachine{State: "running", Size: "t3.micro", Tags: map[string]string{pick("env", "team"): pick("a=b", "prod")}, OpenPortsKnown: i%20 == 9, OpenPorts: []string{"tcp/22"}}
		s.Ips = []string{fmt.Sprint("192.0.2.", i%200)}
		s.Macs = []string{fmt.Sprint("02:00:", i)}
		s.Record.Addresses = []string{"192.0.2.1"}
	}
	return s
}

// churned is an index in which devices have come, changed and gone, and what it holds, by name.
func churned() (*Index, []Device) {
	x := &Index{}
	r := rand.New(rand.NewPCG(1, 2))
	held := map[int]*fleetv1.DeviceSummary{}
	for range 600 {
		switch i := r.IntN(150); {
		case held[i] != nil && r.IntN(4) == 0:
			x.Remove(held[i].GetNode())
			delete(held, i)
			continue
		case held[i] != nil && r.IntN(3) == 0:
			was := held[i]
			held[i] = &fleetv1.DeviceSummary{Node: was.GetNode(), Record: was.GetRecord(), Inventory: was.GetInventory(), LastSeen: 2e12, Readings: &fleetv1.LatestReadings{Battery: new(0.05)}}
			x.Put(held[i])
		default:
			held[i] = generated(i, r, 3)
			x.Put(held[i])
		}
	}
	var all []Device
	for _, s := range held {
		all = append(all, Device{Record: s.GetRecord(), Summary: s})
	}
	slices.SortFunc(all, func(a, b Device) int { return strings.Compare(a.Record.GetName(), b.Record.GetName()) })
	return x, all
}

func found(t *testing.T, x *Index, req *fleetv1.FindRequest) (names []string, out *fleetv1.FindResponse) {
	t.Helper()
	out, err := x.Find(t.Context(), req, everySource)
	if err != nil {
		t.Fatal(req, err)
	}
	for _, s := range out.GetDevices() {
		names = append(names, s.GetRecord().GetName())
	}
	return names, out
}

func TestAnIndexFindsWhatJudgingEachDeviceFinds(t *testing.T) {
	t.Parallel()
	x, all := churned()
	for _, text := range []string{
		"", oldSensors, `device.area == ""`, `device.battery < 0.3`, `!(device.battery < 0.3)`, `!has(device.battery)`, `device.online || device.battery < 0.3`,
		`device.source == "hub1"`, `device.settings.interval == "30"`, `device.settings.interval == "30" || device.battery < 0.3`, `device.drift`,
		`device.name.startsWith("s1")`, `device.last_seen > timestamp("2020-01-01T00:00:00Z")`, `device[["name"][0]] > "s5"`,
		`device.vm.tags.env == "prod"`, `"tcp/22" in device.vm.open_ports`, `device.ips.exists(ip, ip.endsWith("9"))`,
		"room th-1", "sn1 th-2", "tag:hub2 1.4.2", "192.0.2.1", "key-000001", "prod", `!text("sn1 th-2") && device.online`,
	} {
		var want []string
		for _, d := range all {
			if v, err := judge(text, &d); err != nil {
				t.Fatal(text, err)
			} else if v == Yes {
				want = append(want, d.Record.GetName())
			}
		}
		if len(want) == 0 || text != "" && len(want) == len(all) {
			t.Errorf("%s tells no devices apart", text)
		}
		for _, req := range []*fleetv1.FindRequest{{Query: text}, {Terms: []string{"false", text}}} {
			if got, out := found(t, x, req); !slices.Equal(got, want) || int(out.GetTotal()) != len(want) {
				t.Errorf("%v finds %d and says %d, want %d", req, len(got), out.GetTotal(), len(want))
			}
		}
	}
}

func TestAnIndexCountsThoseWhoseOwnFieldIsUnknown(t *testing.T) {
	t.Parallel()
	x, all := churned()
	for text, class := range map[string]string{`device.battery < 0.3`: "sensor", `"tcp/22" in device.vm.open_ports`: "vm", `device.disk.free < 5`: ""} {
		var want uint32
		for _, d := range all {
			if v, _ := judge(text, &d); v == Undecided && d.Summary.GetInventory().GetClass() == class {
				want++
			}
		}
		if _, out := found(t, x, &fleetv1.FindRequest{Query: text}); out.GetUndecided() != want || (want == 0) != (class == "") {
			t.Errorf("%s leaves out %d, want %d", text, out.GetUndecided(), want)
		}
	}
}

func TestAnIndexHasEveryFieldOfEveryDevice(t *testing.T) {
	t.Parallel()
	x, all := churned()
	for _, f := range allFields() {
		for _, d := range all {
			p := x.positionByID[d.Record.GetId()]
			if got, want := f.get(new(p.newDevice(p.entry()))), f.get(&d); (got == nil) != (want == nil) || got != nil && !cmp.Equal(got.Value(), want.Value()) {
				t.Fatalf("%s is %v, want %v", f.path, got, want)
			}
		}
	}
}

func TestEachCountOfAnIndexLeadsToItsDevices(t *testing.T) {
	t.Parallel()
	x, all := churned()
	for _, path := range []string{"area", "firmware", "source", "battery", "drift", "settings", "settings.interval", "vm.tags", "vm.tags.env", "vm.open_ports"} {
		counter, err := NewCounter(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range all {
			counter.Add(&d)
		}
		_, out := found(t, x, &fleetv1.FindRequest{CountBy: path})
		if diff := cmp.Diff(counter.Counts(), out.GetCounts(), protocmp.Transform()); diff != "" || len(out.GetCounts()) < 2 {
			t.Errorf("%s: %d counts; %s", path, len(out.GetCounts()), diff)
		}
		for _, c := range out.GetCounts() {
			if names, _ := found(t, x, &fleetv1.FindRequest{Query: c.GetExpression()}); len(names) != int(c.GetCount()) {
				t.Errorf("%s finds %d, but %d were counted", c.GetExpression(), len(names), c.GetCount())
			}
		}
	}
}

func TestPagesOfAnIndexJoinUp(t *testing.T) {
	t.Parallel()
	x, _ := churned()
	want, _ := found(t, x, &fleetv1.FindRequest{})
	var got []string
	for req := (&fleetv1.FindRequest{Limit: 7, Offset: 3}); ; {
		names, out := found(t, x, req)
		got = append(got, names...)
		if !out.GetMore() {
			break
		}
		req.After, req.Offset = names[len(names)-1], 0
	}
	if !slices.Equal(got, want[3:]) {
		t.Errorf("%d devices on all pages, want %d", len(got), len(want)-3)
	}
}

func TestNamesAndRightsInAnIndex(t *testing.T) {
	t.Parallel()
	x, all := churned()
	of := func(source string) *fleetv1.DeviceRecord {
		return all[slices.IndexFunc(all, func(d Device) bool { return d.Record.GetAgentless().GetSource() == source })].Record
	}
	grouped, _ := found(t, x, &fleetv1.FindRequest{Groups: []string{"tag:hub1"}})
	names := []string{of("hub1").GetName(), of("hub2").GetName(), of("hub2").GetId(), of("hub3").GetName(), "nobody.hub1"}
	out, err := x.Find(t.Context(), &fleetv1.FindRequest{Names: names, Groups: []string{"tag:hub1", "tag:hub3"}}, func(source string) bool { return source != sourceID(3) })
	if err != nil || len(out.GetDevices()) != len(grouped)+1 || !slices.Equal(out.GetUnknown(), names[3:]) {
		t.Errorf("%d devices, want %d; unknown are %q; %v", len(out.GetDevices()), len(grouped)+1, out.GetUnknown(), err)
	}
	if _, err := x.Find(t.Context(), &fleetv1.FindRequest{Query: `device.online && device.area + 1 == 2`}, everySource); !strings.Contains(fmt.Sprint(err), `at device "s`) {
		t.Errorf("a mistake: %v", err)
	}
}

func TestReadingsLeaveTheRevision(t *testing.T) {
	t.Parallel()
	x, s := &Index{}, generated(0, rand.New(rand.NewPCG(1, 2)), 1)
	x.Put(s)
	before := x.Revision(sourceID(0))
	s = proto.CloneOf(s)
	s.LastSeen, s.Readings.Battery = 2e12, new(0.01)
	x.Put(s)
	heard := x.Revision(sourceID(0))
	s = proto.CloneOf(s)
	s.Inventory.Hardware.Firmware = "2.0"
	x.Put(s)
	if heard != before || x.Revision(sourceID(0)) == before {
		t.Errorf("revisions %d, %d, %d", before, heard, x.Revision(sourceID(0)))
	}
}

// BenchmarkFind searches devices in 200 areas, which make about 20,000 cohorts of 100,000.
func BenchmarkFind(b *testing.B) {
	for _, size := range []int{10_000, 100_000} {
		x, r := &Index{}, rand.New(rand.NewPCG(1, 2))
		for i := range size {
			x.Put(generated(i, r, 200))
		}
		for _, c := range []struct {
			name string
			req  *fleetv1.FindRequest
		}{
			{"count", &fleetv1.FindRequest{Query: oldSensors, CountBy: "area"}},
			{"page", &fleetv1.FindRequest{Limit: 100}},
			{"battery", &fleetv1.FindRequest{Query: "device.battery < 0.2", CountBy: "model"}},
			{"text", &fleetv1.FindRequest{Query: "sn777 th-1"}},
			{"members", &fleetv1.FindRequest{Query: `device.os.name == "debian"`}},
		} {
			b.Run(fmt.Sprint(c.name, "/", size), func(b *testing.B) {
				for b.Loop() {
					if _, err := x.Find(b.Context(), c.req, everySource); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(len(x.cohorts)), "cohorts")
			})
		}
	}
}
