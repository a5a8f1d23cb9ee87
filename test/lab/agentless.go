//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

func agentlessDiscovery() scenario {
	return scenario{
		id: "agentless-discovery", about: "a LAN is discovered and adopted, a newcomer is noticed, and a server is reset by IPMI", limit: 5 * time.Minute,
		run: func(t *runner) {
			s := t.polledSite()
			floor, behind := s.networkSwitch("floor", 10)
			floor.snmpd()
			behind.host("laser", 11).avahi()
			behind.host("films", 12).minidlna()
			behind.host("web", 13).nginx()
			behind.host("linux", 14).nodeExporter()
			bmc := behind.host("bmc", 15).ipmiSim()
			expected := []string{"1 ping", "2 member gw1", "3 member gw2", "10 snmp floor", "11 ping laser", "12 ping films", "13 http", "14 exporter", "15 ipmi"}
			if data := os.Getenv("WARREN_DEVICE_DATA"); data != "" {
				behind.host("ups", 16).snmpsim(filepath.Join(data, "snmp", "ups-eaton-93e.snmprec"))
				expected = append(expected, "16 snmp")
			} else {
				t.say("WARREN_DEVICE_DATA is not set, so no recorded device takes part")
			}

			began := time.Now()
			hosts := want[[]struct{ Address, Name, Kind, Member, Class string }](s.c1, "discover", "paris", "--secret-file", s.community)
			t.bar("discovered", time.Since(began), 10*time.Second)
			for i, h := range hosts {
				if h.Member != "" {
					h.Kind = "member"
					h.Name = h.Member
				}
				if got := strings.Join([]string{strings.TrimPrefix(h.Address, s.lan.prefix), h.Kind, h.Name}, " "); len(hosts) != len(expected) || !strings.HasPrefix(got, expected[i]) {
					t.fail("discovered %+v, expected %q", hosts, expected)
				}
			}
			t.say("the last sweep:\n%s", s.c1.must("discover", "--last"))

			var adopted []string
			for _, a := range want[[]struct {
				Address, Name string
				Adopted       bool
			}](s.c1, "discover", "adopt", "--all", "--secret-file", s.community) {
				if a.Adopted {
					adopted = append(adopted, a.Name)
				}
			}
			if len(adopted) != len(expected)-3 { // the gateways, and the controller that needs a login
				t.fail("adopted %v", adopted)
			}
			password := filepath.Join(t.dir, "password")
			t.check(os.WriteFile(password, []byte("labpass\n"), 0o600))
			s.c1.must("discover", "adopt", bmc.address, "--name", "db", "--username", "lab", "--secret-file", password)
			s.awaitOnline(append(adopted, "db")...)
			if again := want[[]any](s.c1, "discover", "adopt", "--all"); len(again) > 0 {
				t.fail("adopted twice: %v", again)
			}

			s.c1.must("reboot", "db", "--yes")
			if power, _ := os.ReadFile(bmc.state() + "/power"); !strings.Contains(string(power), "set reset 1") {
				t.fail("the management controller was told %q", power)
			}
			t.say("db was reset")

			s.c1.must("discover", "paris", "--every", "15s", "--secret-file", s.community)
			s.awaitOnline("lan-paris")
			stranger := behind.host("stranger", 77)
			s.awaitPolls("the newcomer is an event", func() bool { return len(s.events("host.added")) > 0 })
			if all := s.events("host.added"); len(all) != 1 || !strings.Contains(all[0].Summary, stranger.address) {
				t.fail("the new arrivals are %v", all)
			}
			s.c1.must("discover", "--every", "off")
			if _, err := s.c1.try("sources", "show", "lan-paris"); exitCode(err) != 4 {
				t.fail("the schedule has not ended: %v", err)
			}
		},
	}
}

func agentlessMessages() scenario {
	return scenario{
		id: "agentless-messages", about: "a trap and a syslog line reach both gateways, are found once, and alert", limit: 4 * time.Minute,
		run: func(t *runner) {
			s := t.polledSite()
			ups := s.host("ups", 10).snmpd()
			s.add("snmp", "ups", ups.address, "--alert-on", "fan . failed")
			s.awaitOnline("ups")
			for _, gateway := range s.gateways {
				t.awaitListener(gateway.name, 514)
				for _, trap := range [][2]string{{"wrong", "1.3.6.1.6.3.1.1.5.1"}, {"lab", "1.3.6.1.2.1.33.2.1"}} {
					t.in(ups.name, "env", "MIBS=", "SNMP_PERSISTENT_DIR="+ups.state()+"/trap", "snmptrap", "-v2c", "-c", trap[0], gateway.address, "0", trap[1])
				}
			}
			t.in(ups.rsyslog(s.gateways...).name, "logger", "-u", ups.state()+"/log", "-p", "local0.warning", "-t", "envmon", "fan 2 failed <b>\x1b[2J")

			t.figure("alerted", s.awaitPolls("both alert", func() bool { return slices.Equal(s.firing(), []string{"CriticalMessage ups", "MessageMatched ups"}) }))
			for word, count := range map[string]int{"upsTrapOnBattery": 1, "envmon": 1, "coldStart": 0} {
				if found := s.events(word); len(found) != count || strings.Contains(fmt.Sprint(found), "\x1b") {
					t.fail("a search for %s finds %q", word, found)
				}
			}
		},
	}
}

// links returns the links of the site's map, each as the names of its two ends.
func (s *polledSite) links() (out []string) {
	var m struct {
		Nodes []struct{ ID, Name string }
		Links []struct{ From, To string }
	}
	answer := s.t.tool("", "curl", "-sS", "--fail-with-body", "--unix-socket", filepath.Join(s.c1.state(), "warren.sock"), "--json", `{"site": "paris"}`,
		"http://warren.sock/warren.agentless.v1.MapService/Map")
	s.t.check(json.Unmarshal([]byte(answer), &m))
	names := map[string]string{}
	for _, n := range m.Nodes {
		names[n.ID] = n.Name
	}
	for _, l := range m.Links {
		out = append(out, min(names[l.From], names[l.To])+" "+max(names[l.From], names[l.To]))
	}
	slices.Sort(out)
	return out
}

func agentlessSwitch() scenario {
	return scenario{
		id: "agentless-switch", about: "LLDP draws the map, and a dead switch with all behind it is one alert", limit: 6 * time.Minute,
		run: func(t *runner) {
			s := t.polledSite()
			floor, behind := s.networkSwitch("floor", 10)
			web := behind.host("web", 11).nginx().lldpd()
			till := behind.host("till", 12).lldpd()
			router := s.routerHost().snmpd().lldpd()
			floor.snmpd().lldpd()
			for _, h := range []*host{router, floor} {
				t.until(time.Minute, h.name+" tells its neighbours", func() bool {
					t.pause(500 * time.Millisecond)
					names, _ := t.attempt("", "ip", "netns", "exec", h.name, "env", "MIBS=", "snmpwalk", "-v2c", "-c", "lab", "127.0.0.1", "1.0.8802.1.1.2.1.4.1.1.9")
					return strings.Count(names, "STRING") == map[*host]int{router: 1, floor: 3}[h]
				})
			}
			s.add("snmp", "router", router.address, "--every", "10s")
			s.add("snmp", "floor", floor.address, "--every", "10s")
			s.add("http", "web", httpURL(web.address, 80), "--every", "10s")
			s.add("ping", "till", till.address, "--every", "10s")
			s.awaitOnline("router", "floor", "web", "till")
			s.awaitPolls("the map has the links", func() bool { return slices.Equal(s.links(), []string{"floor router", "floor till", "floor web"}) })

			t.in(floor.name, "sh", "-ec", "for port in $(ls /sys/class/net); do ip link set $port down; done")
			t.bar("alerted", s.awaitPolls("an alert fires", func() bool { return len(s.firing()) > 0 }), 30*time.Second)
			for range 40 { // the router and the hosts are polled again meanwhile
				if firing := s.firing(); len(firing) != 1 || !strings.Contains(firing[0], "floor") {
					t.fail("the alerts are %q", firing)
				}
				t.pause(time.Second)
			}
			t.say("one alert: %s", s.firing())

			t.ip("-n", till.name, "addr", "flush", "dev", "eth0")
			t.in(floor.name, "sh", "-ec", "for port in $(ls /sys/class/net); do ip link set $port up; done")
			s.awaitPolls("only what stays down alerts", func() bool { return slices.Equal(s.firing(), []string{"DeviceDown till"}) })
		},
	}
}

// pings counts the echo requests that a host has had from a gateway.
func (h *host) pings(from *machine) int {
	counter := regexp.MustCompile(regexp.QuoteMeta(from.address) + ` .*packets (\d+)`)
	n, err := strconv.Atoi(counter.FindStringSubmatch(h.t.in(h.name, "nft", "list", "chain", "inet", "lab", "input"))[1])
	h.t.check(err)
	return n
}

// pollers returns the gateways that ping a host, which has a source with an interval of 2 s.
func (s *polledSite) pollers(h *host) []*machine {
	before := map[*machine]int{s.gateways[0]: h.pings(s.gateways[0]), s.gateways[1]: h.pings(s.gateways[1])}
	s.t.pause(5 * time.Second)
	return slices.DeleteFunc(slices.Clone(s.gateways), func(m *machine) bool { return h.pings(m) == before[m] })
}

func agentlessFailover() scenario {
	return scenario{
		id: "agentless-failover", about: "without a controller, the polling gateway dies, and then the two are cut off from each other", limit: 6 * time.Minute,
		run: func(t *runner) {
			s := t.polledSite()
			seldom := s.host("seldom", 10)
			often := s.host("often", 11)
			for _, h := range []*host{seldom, often} {
				h.filter(fmt.Sprintf("ip saddr %s icmp type echo-request counter\nip saddr %s icmp type echo-request counter", s.gateways[0].address, s.gateways[1].address))
			}
			s.add("ping", "seldom", seldom.address, "--every", "1h", "--syslog-port", "514")
			s.add("ping", "often", often.address, "--every", "2s")
			s.awaitOnline("seldom", "often")
			s.awaitPolls("one gateway polls", func() bool { return len(s.pollers(often)) == 1 })
			holder := s.gateways[0]
			other := s.gateways[1]
			if want[polledSource](s.c1, "sources", "show", "seldom").Poller == other.name {
				holder, other = other, holder
			}

			s.c1.crash()
			before := seldom.pings(other)
			holder.crash()
			t.bar("taken_over", t.until(time.Minute, other.name+" polls", func() bool {
				t.pause(100 * time.Millisecond)
				return seldom.pings(other) > before
			}), 15*time.Second)
			holder.up()
			s.awaitPolls("one gateway polls again", func() bool { return len(s.pollers(often)) == 1 })

			holder.cutOff(other)
			s.awaitPolls("both poll", func() bool { return len(s.pollers(often)) == 2 })
			for _, gateway := range s.gateways {
				t.in(seldom.name, "logger", "-n", gateway.address, "-d", "-t", "outage", "nobody was listening")
			}
			s.c1.up()
			s.awaitOnline("seldom", "often")
			s.awaitPolls("the line of the outage arrives", func() bool { return len(s.events("outage")) > 0 })
			holder.cutOff()
			s.awaitPolls("one gateway polls at last", func() bool { return len(s.pollers(often)) == 1 })
			if events, firing := s.events("outage"), s.firing(); len(events) != 1 || len(firing) > 0 {
				t.fail("the events are %v, and the alerts %q", events, firing)
			}
		},
	}
}
