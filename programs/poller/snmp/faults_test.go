package snmp

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	"warren/fleet/source"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/snmptest"
)

// The tests of this file talk to a fake agent, which has faults that real ones cannot be given.

// bench is a prober of a fake agent, with a clock that goes on by a minute before each poll.
type bench struct {
	*snmptest.Fake
	kind.Prober
}

func newBench(t testing.TB, d kindtest.Device, recordings ...string) bench {
	agent := snmptest.NewFake(t)
	d.Target = agent.Address
	p := kindtest.Open(t, Kind(), d).(*prober)
	b := bench{agent, &ticking{prober: p, now: time.Unix(1e9, 0)}}
	p.now = func() time.Time { return b.Prober.(*ticking).now }
	b.Load(recordings...)
	return b
}

// Load takes "m." for the beginning of the standard MIBs' OIDs, and "e." for that of the makers'.
func (b bench) Load(recordings ...string) {
	text := strings.ReplaceAll("\n"+strings.Join(recordings, "\n"), "\t", "")
	b.Fake.Load(strings.NewReplacer("\nm.", "\n1.3.6.1.2.1.", "\ne.", "\n1.3.6.1.4.1.", "\nlldp.", "\n1.0.8802.1.1.2.1.").Replace(text))
}

// poll loads recordings, if there are any, and polls.
func (b bench) poll(t testing.TB, recordings ...string) *kind.Reading {
	t.Helper()
	if len(recordings) > 0 {
		b.Load(recordings...)
	}
	return mustPoll(t, b.Prober)
}

type ticking struct {
	*prober
	now time.Time
}

func (p *ticking) Poll(ctx context.Context, r *kind.Reading) error {
	p.now = p.now.Add(time.Minute)
	return p.prober.Poll(ctx, r)
}

// upFor is the system group of a device that has been up for so many minutes.
func upFor(minutes int) string { return fmt.Sprintf("m.1.3.0|67|%d\nm.1.5.0|4|sw1", minutes*6000) }

// port is a gigabit port that is up, and has received and sent so many bytes by its 64-bit counters.
func port(index int, name string, octets uint64) string {
	return fmt.Sprintf(`m.2.2.1.2.%[1]d|4|Port %[2]s
		m.2.2.1.3.%[1]d|2|6
		m.2.2.1.5.%[1]d|66|1000000000
		m.2.2.1.6.%[1]d|4x|0200%08[1]x
		m.2.2.1.7.%[1]d|2|1
		m.2.2.1.8.%[1]d|2|1
		m.2.2.1.10.%[1]d|65|%[4]d
		m.2.2.1.11.%[1]d|65|0
		m.2.2.1.13.%[1]d|65|0
		m.2.2.1.14.%[1]d|65|0
		m.2.2.1.16.%[1]d|65|%[4]d
		m.2.2.1.17.%[1]d|65|0
		m.2.2.1.19.%[1]d|65|0
		m.2.2.1.20.%[1]d|65|0
		m.31.1.1.1.1.%[1]d|4|%[2]s
		m.31.1.1.1.6.%[1]d|70|%[3]d
		m.31.1.1.1.10.%[1]d|70|%[3]d`, index, name, octets, uint32(octets))
}

func ports(n int) string {
	var all []string
	for i := 1; i <= n; i++ {
		all = append(all, port(i, fmt.Sprint("p", i), 1000))
	}
	return strings.Join(all, "\n")
}

// narrow takes a port's 64-bit counters away.
func narrow(index int) string {
	return fmt.Sprintf("m.31.1.1.1.6.%[1]d||\nm.31.1.1.1.10.%[1]d||", index)
}

const toner = `m.43.11.1.1.5.1.1|2|3
	m.43.11.1.1.6.1.1|4|Black
	m.43.11.1.1.8.1.1|2|200
	m.43.11.1.1.9.1.1|2|100`

func unread(r *kind.Reading) map[string]string {
	out := map[string]string{}
	for _, u := range r.Inventory.GetUnread() {
		out[u.GetSection()] = u.GetReason()
	}
	return out
}

// expectUnread fails unless the device is online, and that section alone is unread.
func expectUnread(t *testing.T, p kind.Prober, limit time.Duration, section, reason string) *kind.Reading {
	t.Helper()
	r, err := pollWithin(t, p, limit)
	if got := unread(r); err != nil || len(got) != 1 || !strings.Contains(got[section], reason) {
		t.Fatalf("poll: %v; unread: %v; want %s: %s", err, got, section, reason)
	}
	expect(t, r, map[string]float64{"inventory_unreadable " + section: 1})
	return r
}

func asksFor(request *gosnmp.SnmpPacket, root string) bool {
	return slices.ContainsFunc(request.Variables, func(v gosnmp.SnmpPDU) bool { return strings.HasPrefix(v.Name+".", root+".") })
}

func TestASlowTableLosesOnlyItself(t *testing.T) {
	t.Parallel()
	for _, known := range []bool{false, true} { // whether it was still fast when the profiles were chosen
		t.Run(fmt.Sprint(known), func(t *testing.T) {
			t.Parallel()
			b := newBench(t, kindtest.Device{}, upFor(9), ports(2), toner)
			if known {
				b.poll(t)
			}
			b.Break(func(request, _ *gosnmp.SnmpPacket) bool { return !asksFor(request, ".1.3.6.1.2.1.43") })
			r := expectUnread(t, b, 8*time.Second, "printer", "timeout")
			expect(t, r, map[string]float64{"interface_up p2": 1, "supply_remaining_ratio Black": none})
			if known && r.Inventory.GetClass() != "printer" {
				t.Errorf("it has become a %s", r.Inventory.GetClass())
			}
			// Now the slow table holds up all that comes after it.
			stuck := false
			b.Break(func(request, _ *gosnmp.SnmpPacket) bool {
				stuck = stuck || asksFor(request, ".1.3.6.1.2.1.43")
				return !stuck
			})
			expect(t, expectUnread(t, b, 4*time.Second, "printer", "timeout"), map[string]float64{"interface_up p2": 1})
			b.Break(nil)
			expect(t, b.poll(t), map[string]float64{"supply_remaining_ratio Black": 0.5})
		})
	}
}

func TestAnAgentThatCannotCopeIsAskedForLess(t *testing.T) {
	t.Parallel()
	for _, silent := range []bool{false, true} {
		t.Run(fmt.Sprint("silent ", silent), func(t *testing.T) {
			t.Parallel()
			b := newBench(t, kindtest.Device{}, upFor(9), ports(30))
			refused := make(chan bool, 1000)
			b.Break(func(request, reply *gosnmp.SnmpPacket) bool {
				if len(reply.Variables) <= 30 || request.PDUType != gosnmp.GetBulkRequest {
					return true
				}
				refused <- true
				reply.Error, reply.Variables = gosnmp.TooBig, nil
				return !silent
			})
			var first int
			for poll := range 2 {
				r, err := pollWithin(t, b, 20*time.Second)
				if err != nil || len(unread(r)) > 0 || count(r, "interface_up") != 30 {
					t.Fatal(err, r.Findings)
				}
				if poll == 0 {
					first = len(refused)
				}
			}
			if first == 0 || len(refused) != first {
				t.Errorf("%d requests were too large in the first poll, and %d in both", first, len(refused))
			}
		})
	}
}

func TestAPortKeepsItsNameWhenItsIndexChanges(t *testing.T) {
	b := newBench(t, kindtest.Device{}, upFor(9), port(1, "a", 0), port(2, "b", 6e9), "m.2.2.1.8.1|2|2")
	b.poll(t)
	r := b.poll(t, upFor(10), port(1, "b", 6e9), port(2, "a", 0), "m.2.2.1.8.2|2|2")
	expect(t, r, map[string]float64{"interface_up a": 0, "interface_up b": 1, "interface_received_bytes_per_second b": none})
	r = b.poll(t, upFor(11), port(1, "b", 6e9+600), port(2, "a", 0))
	expect(t, r, map[string]float64{"interface_received_bytes_per_second a": 0, "interface_received_bytes_per_second b": 10})
}

func TestRatesHaveGapsAndNeverSpikes(t *testing.T) {
	type step struct {
		minutes int
		octets  uint64
		rate    float64
	}
	for name, steps := range map[string][]step{
		"64 bits":                  {{9, 5e9, none}, {10, 11e9, 1e8}},
		"64 bits, cleared":         {{9, 5e9, none}, {10, 600, none}, {11, 1200, 10}},
		"64 bits, a reboot":        {{9, 600, none}, {1, 6e8, none}, {2, 12e8, 1e7}},
		"64 bits, zero for once":   {{9, 9e12, none}, {10, 0, none}, {11, 9e12, none}, {12, 9e12 + 60, 1}},
		"64 bits, a faster link":   {{9, 1, none}, {10, 6e10 + 1, none}, {11, 12e10 + 1, 1e9}},
		"32 bits, a wrap":          {{9, 34e8, none}, {10, 40e8, 1e7}, {11, 46e8, 1e7}},
		"32 bits, cleared":         {{9, 1e9, none}, {10, 1e9 + 600, 10}, {11, 60, none}, {12, 120, 1}},
		"32 bits, cleared at once": {{9, 4e9, none}, {10, 60, none}},
	} {
		t.Run(name, func(t *testing.T) {
			b, counters := newBench(t, kindtest.Device{}), ""
			if strings.HasPrefix(name, "32") {
				counters = narrow(1)
			}
			for _, s := range steps {
				r := b.poll(t, upFor(s.minutes), port(1, "a", s.octets), counters)
				expect(t, r, map[string]float64{"interface_received_bytes_per_second a": s.rate, "interface_sent_bytes_per_second a": s.rate})
			}
		})
	}
}

func TestEachPortUsesTheCountersThatItHas(t *testing.T) {
	dead := "m.31.1.1.1.6.3|70|0\nm.31.1.1.1.10.3|70|0"
	b := newBench(t, kindtest.Device{}, upFor(9), ports(9), narrow(2), dead)
	b.poll(t)
	r := b.poll(t, upFor(10), ports(9), port(1, "p1", 6e9+1000), port(2, "p2", 1600), narrow(2), port(3, "p3", 2200), dead,
		"m.2.2.1.14.1|65|60\nm.2.2.1.20.1|65|120\nm.2.2.1.11.2|4|600\nm.2.2.1.13.4||\nm.2.2.1.19.4||")
	expect(t, r, map[string]float64{
		"interface_received_bytes_per_second p1": 1e8, "interface_received_bytes_per_second p2": 10, "interface_sent_bytes_per_second p3": 20,
		"interface_errors_per_second p1": 3, "interface_packets_per_second p2": 10, "interface_discards_per_second p4": none,
	})
}

func TestOddNamesLoseNothing(t *testing.T) {
	var all []string
	for i, name := range []string{"eth", "eth", "eth (2)", "B\xfcro", "B\xf6ro", "lan\x00\x00\x00", "\x1b[2J<b>x</b>\u202e", strings.Repeat("x", 300), strings.Repeat("x", 300), ""} {
		all = append(all, port(i+1, name, 0))
	}
	r := newBench(t, kindtest.Device{}, all...).poll(t)
	expect(t, r, map[string]float64{
		"interface_up eth": 1, "interface_up eth (2)": 1, "interface_up Büro": 1, "interface_up Böro": 1, "interface_up lan": 1,
		"interface_up [2J<b>x</b>": 1, "interface_up Port": 1,
	})
	for _, port := range r.Inventory.GetEquipment().GetPorts() {
		expect(t, r, map[string]float64{"interface_up " + port.GetName(): 1})
	}
	if n := count(r, "interface_up"); n != len(all) {
		t.Errorf("%d of %d ports", n, len(all))
	}
}

func TestABrokenTableEndsAndIsReported(t *testing.T) {
	const names = ".1.3.6.1.2.1.31.1.1.1.1"
	rows := 0
	endless := func(value []byte) func(*gosnmp.SnmpPDU) {
		return func(v *gosnmp.SnmpPDU) {
			rows++
			*v = gosnmp.SnmpPDU{Name: fmt.Sprint(names, ".", rows), Type: gosnmp.OctetString, Value: value}
		}
	}
	for name, c := range map[string]struct {
		change func(*gosnmp.SnmpPDU)
		reason string
	}{
		"the same OID":   {func(v *gosnmp.SnmpPDU) { v.Name = names + ".1" }, "OIDs do not increase"},
		"an earlier OID": {func(v *gosnmp.SnmpPDU) { v.Name = ".1.3.6.1.2.1.1.1.0" }, "OIDs do not increase"},
		"endless":        {endless([]byte("x")), "cut off"},
		"long values":    {endless(make([]byte, 1000)), "cut off"},
		"malformed":      {func(v *gosnmp.SnmpPDU) { v.Type, v.Value = gosnmp.IPAddress, []byte{1, 2, 3} }, "malformed"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "endless" {
				waittest.Long(t)
			}
			b := newBench(t, kindtest.Device{}, upFor(9), ports(3), toner)
			b.Break(func(request, reply *gosnmp.SnmpPacket) bool {
				for i := range reply.Variables {
					if asked := request.Variables[i%len(request.Variables)].Name; request.PDUType != gosnmp.GetRequest && strings.HasPrefix(asked+".", names+".") {
						c.change(&reply.Variables[i])
					}
				}
				return true
			})
			expect(t, expectUnread(t, b, 5*time.Minute, "interfaces", c.reason), map[string]float64{"supply_remaining_ratio Black": 0.5})
		})
	}
}

func TestAValueThatFailsLosesOnlyItself(t *testing.T) {
	b := newBench(t, kindtest.Device{}, upFor(9), "m.33.1.2.1.0|2|2\nm.33.1.2.4.0|2|80\nm.33.1.4.1.0|2|5")
	b.Break(func(request, reply *gosnmp.SnmpPacket) bool {
		if asksFor(request, ".1.3.6.1.2.1.33.1.2.1") {
			reply.Error = gosnmp.GenErr
		}
		return true
	})
	expect(t, expectUnread(t, b, time.Minute, "ups", "GenErr"), map[string]float64{"battery_low": none, "battery_ratio": 0.8, "on_battery": 1})
}

func TestWhatVanishesIsNotGoodNews(t *testing.T) {
	b := newBench(t, kindtest.Device{}, upFor(9), ports(1), "e.318.1.1.1.4.1.1.0|2|3")
	expect(t, b.poll(t), map[string]float64{"on_battery": 1})
	b.Load(upFor(10), ports(1), "e.318.1.1.1.4.1.1.0|2|1")
	expectUnread(t, b, time.Minute, "apc", "was bad, and is now unknown")
	b.Load(upFor(1), ports(1)) // after a reboot the profiles are chosen again
	expectUnread(t, b, time.Minute, "apc", "no longer gives")
	b.Load(upFor(2), "e.318.1.1.1.4.1.1.0|2|2")
	if r := expectUnread(t, b, time.Minute, "interfaces", "no longer gives"); r.Inventory.GetEquipment().GetPorts()[0].GetState() != "unknown" {
		t.Errorf("ports: %v", r.Inventory.GetEquipment().GetPorts())
	}
	b.poll(t, upFor(3), "m.1.2.0|6|1.3.6.1.4.1.99999") // another device has the address
}

func TestFiveThousandInterfacesAreCutAndReported(t *testing.T) {
	t.Parallel()
	down := "m.2.2.1.8.1|2|2\nm.2.2.1.8.5000|2|2\nm.31.1.1.1.18.5000|4|Uplink to the core"
	b := newBench(t, kindtest.Device{}, upFor(9), ports(5000), toner, down)
	b.poll(t)
	r := b.poll(t)
	expect(t, r, map[string]float64{
		"interface_up p1": 0, "interface_errors_per_second p1": none, "interface_errors_per_second p2": 0,
		"interface_uplink p5000": 1, "interface_errors_per_second p5000": 0, "supply_remaining_ratio Black": 0.5,
	})
	detailed := count(r, "interface_errors_per_second")
	if count(r, "interface_up") != 5000 || len(r.Series) > source.MaxSeries || !maps.Equal(r.Omitted, map[string]int{"interface": 5000 - detailed}) {
		t.Errorf("%d series, %d ports with a state and %d with rates; omitted: %v", len(r.Series), count(r, "interface_up"), detailed, r.Omitted)
	}
}

func TestLaterPollsAskForLess(t *testing.T) {
	b := newBench(t, kindtest.Device{}, upFor(9), ports(48))
	b.poll(t)
	first := b.Requests()
	b.poll(t)
	if later := b.Requests(); later > 16 || later >= first {
		t.Errorf("%d requests in the first poll, and %d in the second", first, later)
	}
}

// BenchmarkPoll includes the fake agent's work.
func BenchmarkPoll(b *testing.B) {
	device := newBench(b, kindtest.Device{}, upFor(9), ports(48))
	b.ReportAllocs()
	for b.Loop() {
		device.poll(b)
	}
}
