//go:build linux

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// benchTunnel measures what the overlay makes of the kernel's network: bulk
// data and round trips, beside wireguard-go at equal MTU.
func benchTunnel() scenario {
	return scenario{
		id: "bench-tunnel", about: "TCP and ping through the overlay beside wireguard-go", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			t1, d1 := t.pair(t.internet())
			mtu := d1.overlayMTU()
			t.wireguard(mtu, t.internet())
			t.figure("mtu", mtu)
			both := []struct{ name, from, to string }{
				{"warren", t1.name, d1.overlayIPv4()},
				{"wireguard", wgA, wgAddrB},
			}
			t.iperfServers(d1.name, wgB)
			rate := map[string][]float64{}
			rtt := map[string][]float64{}
			for round := range t.reps {
				for _, one := range both {
					got := t.iperf(one.from, one.to, 4)
					rate[one.name] = append(rate[one.name], got)
					t.say("round %d of %d: %s %.0f Mbit/s", round+1, t.reps, one.name, got)
				}
			}
			for range t.reps {
				for _, one := range both {
					rtt[one.name] = append(rtt[one.name], t.pings(one.from, one.to, 40)...)
				}
			}
			for _, one := range both {
				t.sample(one.name+"_mbit", rate[one.name])
				t.sample(one.name+"_rtt", rtt[one.name])
			}
		},
	}
}

// pair is the smallest mesh that measures something: a technician at the place
// given, a device on the internet, and packets of every kind allowed.
func (t *runner) pair(from *place) (t1, d1 *machine) { return t.namedPair("", from) }

// namedPair is pair for a scenario with several meshes. The machines' names begin with prefix.
func (t *runner) namedPair(prefix string, from *place) (t1, d1 *machine) {
	c1 := t.found(prefix + "c1")
	t1 = t.technician(c1, prefix+"t1", from)
	d1 = t.enrol(c1, prefix+"d1", t.internet())
	t1.up()
	d1.up()
	t.open(c1)
	_, _ = t1.reaches(d1.name, 10*time.Second, "directly", path.direct)
	t.until(10*time.Second, "packets pass between t1 and d1", func() bool { return t1.pingable(d1.overlayIPv4()) })
	return t1, d1
}

// open lets every machine send every packet to every other.
func (t *runner) open(c *machine) {
	c.applyPolicy(`{"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["*"], "dst": ["*"], "ip": ["*"]},
	]}`)
}

// overlay returns a member's IPv4 and IPv6 address.
func (m *machine) overlay() [2]string {
	all := want[struct{ Node struct{ Addresses [2]string } }](m, "status").Node.Addresses
	return [2]string{all[1], all[0]}
}

func (m *machine) overlayIPv4() string { return m.overlay()[0] }

const iperfPort = 5201

func (t *runner) iperfServers(namespaces ...string) {
	for _, ns := range namespaces {
		t.spawn(ns, "iperf3", "-s")
		t.awaitListener(ns, iperfPort)
	}
}

// iperf carries one TCP stream for some seconds after a first one, and tells
// what arrived, in Mbit/s.
func (t *runner) iperf(from, to string, seconds int, flags ...string) float64 {
	t.pause(200 * time.Millisecond) // the server listens again after each test
	var report struct {
		Error string
		End   struct {
			Received struct {
				Rate float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		}
	}
	out := t.in(from, append([]string{"iperf3", "-c", to, "-O", "1", "-t", fmt.Sprint(seconds), "-J"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &report); err != nil || report.Error != "" {
		t.fail("iperf3 from %s: %w %s", from, err, report.Error)
	}
	return report.End.Received.Rate / 1e6
}

// pings are round trips in milliseconds.
func (t *runner) pings(from, to string, count int) []float64 {
	var out []float64
	for lines := bufio.NewScanner(strings.NewReader(t.in(from, "ping", "-n", "-i", "0.01", "-c", fmt.Sprint(count), to))); lines.Scan(); {
		if _, after, ok := strings.Cut(lines.Text(), " time="); ok {
			var ms float64
			if _, err := fmt.Sscan(after, &ms); err == nil {
				out = append(out, ms)
			}
		}
	}
	if len(out) < count*9/10 {
		t.fail("%d of %d pings came back from %s", len(out), count, to)
	}
	return out
}
