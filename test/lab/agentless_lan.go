//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// polledSite is a branch with two gateways, whose other devices run no warren.
//
//	c1 ── internet ── paris (the router, .1) ──┬── gw1 (.2), gw2 (.3)
//	                                           └── floor (a switch, .10) ── hosts
type polledSite struct {
	*branch

	c1       *machine
	gateways []*machine
	// community is a file that holds that of all SNMP agents.
	community string
}

func (t *runner) polledSite() *polledSite {
	t.network.lans = 100
	c := &company{t: t, c1: t.found("c1")}
	s := &polledSite{branch: c.branch("paris"), c1: c.c1, community: filepath.Join(t.dir, "community")}
	t.check(os.WriteFile(s.community, []byte("lab\n"), 0o600))
	for _, name := range []string{"gw1", "gw2"} {
		s.gateways = append(s.gateways, s.gateway(name))
		s.gateways[len(s.gateways)-1].up()
	}
	s.route(branchLAN)
	c.settle()
	return s
}

// routerHost is the branch's router as a host.
func (s *polledSite) routerHost() *host {
	h := &host{machine: &machine{t: s.t, name: s.name, address: s.lan.gateway}}
	s.t.check(os.Mkdir(h.state(), 0o700))
	return h
}

// networkSwitch plugs a bridge into the LAN, and gives the branch as the hosts behind it see it.
func (s *polledSite) networkSwitch(name string, number int) (*host, *branch) {
	h := s.host(name, number)
	// Without an address of its own, the bridge could take a new port's, and would be discovered again.
	mac := fmt.Sprintf("02:00:00:00:01:%02x", number)
	s.t.in(name, "sh", "-ec", `ip link add br0 address `+mac+` type bridge mcast_snooping 0; ip addr flush dev eth0; ip link set eth0 master br0
		ip addr add `+h.address+`/24 dev br0; ip link set br0 up`)
	behind := *s.router
	behind.lan = &place{ns: name, bridge: "br0", prefix: s.lan.prefix, gateway: s.lan.gateway}
	return h, &branch{router: &behind, company: s.company}
}

// daemon runs a script in the host's folder, under the host's name, after writing files there.
// They are given as names and texts in turn.
func (h *host) daemon(script string, files ...string) {
	for pair := range slices.Chunk(files, 2) {
		h.t.check(os.WriteFile(filepath.Join(h.state(), pair[0]), []byte(pair[1]), 0o700))
	}
	h.t.spawn(h.name, "unshare", "--uts", "sh", "-ec", fmt.Sprintf("hostname %s; cd %s; exec >>daemons.log 2>&1; %s", h.name, h.state(), script))
}

func (h *host) await(port int) *host {
	h.t.until(readyTime, fmt.Sprintf("%s listens on port %d", h.name, port), func() bool {
		return h.t.in(h.name, "ss", "-Hltun", fmt.Sprintf("sport = %d", port)) != ""
	})
	return h
}

func (h *host) snmpd() *host {
	h.daemon("MIBS= SNMP_PERSISTENT_DIR=$PWD/snmp exec snmpd -f -Lo -C -c snmpd.conf -I -smux",
		"snmpd.conf", "rocommunity lab\nmaster agentx\nagentXSocket "+h.state()+"/agentx\nagentXPerms 777 777\n")
	return h.await(161)
}

// lldpd announces the host on its ports. Where it runs snmpd, that tells its neighbours.
func (h *host) lldpd() *host {
	h.t.check(os.Chmod(h.state(), 0o755)) // lldpd gives root up
	h.daemon("exec lldpd -d -x -X $PWD/agentx -u $PWD/lldp.sock -O $PWD/lldpd.conf -I 'eth0,v*' -m "+h.address,
		"lldpd.conf", "configure lldp tx-interval 2\nconfigure lldp tx-hold 60\n")
	return h
}

// snmpsim serves a recording.
func (h *host) snmpsim(recording string) *host {
	text, err := os.ReadFile(recording)
	h.t.check(err)
	h.daemon("mkdir walks cache; mv lab.snmprec walks; chown -R nobody .; exec snmpsimd --data-dir=$PWD/walks --cache-dir=$PWD/cache"+
		" --agent-udpv4-endpoint="+h.address+":161 --process-user=nobody --process-group=nogroup --logging-method=null", "lab.snmprec", string(text))
	return h.await(161)
}

// avahi announces the host as a printer.
func (h *host) avahi() *host {
	h.daemon("mount --bind . /etc/avahi/services; exec avahi-daemon -f $PWD/avahi.conf --no-drop-root --no-chroot --no-rlimits",
		"avahi.conf", "[server]\nenable-dbus=no\nuse-ipv6=no\n",
		"ipp.service", "<service-group><name>Laser</name><service><type>_ipp._tcp</type><port>631</port><txt-record>ty=Acme Laser 5</txt-record></service></service-group>")
	return h.await(5353)
}

func (h *host) minidlna() *host {
	h.daemon("mkdir media; exec minidlnad -S -f dlna.conf -P $PWD/pid",
		"dlna.conf", "network_interface=eth0\nport=8200\nmedia_dir=media\ndb_dir=.\nlog_dir=.\nfriendly_name="+h.name+"\n")
	return h.await(8200)
}

func (h *host) nodeExporter() *host {
	h.daemon("exec prometheus-node-exporter --collector.disable-defaults --collector.meminfo --collector.uname")
	return h.await(9100)
}

// rsyslog passes what is logged to the socket "log" of the host's folder on to some machines,
// to the first by UDP and to the others by TCP.
func (h *host) rsyslog(to ...*machine) *host {
	config := `module(load="imuxsock" SysSock.Use="off") input(type="imuxsock" Socket="` + h.state() + `/log")`
	protocol := "udp"
	for _, m := range to {
		config += fmt.Sprintf("\nlocal0.* action(type=\"omfwd\" target=%q protocol=%q)", m.address, protocol)
		protocol = "tcp"
	}
	h.daemon("exec rsyslogd -n -iNONE -f $PWD/rsyslog.conf", "rsyslog.conf", config+"\n")
	h.t.until(readyTime, "rsyslogd listens", func() bool {
		_, err := os.Stat(h.state() + "/log")
		return err == nil
	})
	return h
}

// ipmiSim is a management controller with the user lab and the password labpass. It notes what
// is done to its server in the file "power" of the host's folder.
func (h *host) ipmiSim() *host {
	h.daemon("exec ipmi_sim -n -c lan.conf -f bmc.emu -s .",
		"chassis", "#!/bin/sh\nif [ $2 = get ]; then echo power:1; else echo \"$@\" >>"+h.state()+"/power; fi\n",
		"lan.conf", strings.Join([]string{
			`name "bmc"`, "set_working_mc 0x20", "startlan 1", "addr " + h.address + " 623", "priv_limit admin", "allowed_auths_admin md5",
			"guid a123456789abcdefa123456789abcdef", "endlan", `chassis_control "` + h.state() + `/chassis 0x20"`, `user 2 true "lab" "labpass" admin 10 md5`, "",
		}, "\n"),
		"bmc.emu", "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\nsel_enable 0x20 1000 0x0a\nmc_enable 0x20\n")
	return h.await(623)
}

// polledSource is what warren sources prints of one.
type polledSource struct{ Name, Kind, State, Reason, Poller string }

// add signs a source of the site.
func (s *polledSite) add(kind, name, target string, flags ...string) {
	if kind == "snmp" {
		flags = append(flags, "--secret-file", s.community)
	}
	s.c1.must(append([]string{"sources", "add", kind, name, target, "--site", s.name}, flags...)...)
}

// awaitPolls waits for something that takes a poll, its delivery or a round of the alert rules.
func (s *polledSite) awaitPolls(what string, holds func() bool) time.Duration {
	return s.t.until(90*time.Second, what, func() bool {
		s.t.pause(500 * time.Millisecond)
		return holds()
	})
}

// awaitOnline waits until warren devices lists all of these as online devices without an agent.
func (s *polledSite) awaitOnline(names ...string) {
	s.awaitPolls(strings.Join(names, ", ")+" are online", func() bool {
		type device struct{ Name, Role, State string }
		devices, _ := read[[]device](s.c1, "devices")
		return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(devices, device{name, "agentless", "online"}) })
	})
	s.t.say("online without an agent: %s", strings.Join(names, ", "))
}

type event struct{ Device, Kind, Summary string }

// events returns the events whose text has a word.
func (s *polledSite) events(word string) []event {
	return want[[]event](s.c1, "devices", "--grep", word)
}

// firing are the alerts about devices without an agent, each as its name and its devices.
func (s *polledSite) firing() (out []string) {
	for _, a := range want[[]struct {
		Name, State string
		Devices     []string
	}](s.c1, "alerts") {
		// The members report the state of the machine that runs the lab.
		if a.State == "firing" && !slices.ContainsFunc(a.Devices, func(d string) bool { return d == "c1" || strings.HasPrefix(d, "gw") }) {
			out = append(out, a.Name+" "+strings.Join(slices.Sorted(slices.Values(a.Devices)), " "))
		}
	}
	slices.Sort(out)
	return out
}
