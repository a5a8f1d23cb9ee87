//go:build linux

package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// outgoingOnly is a firewall that lets only answers in, as ufw does by default.
const outgoingOnly = `add table inet host; add chain inet host input { type filter hook input priority filter; policy drop;
	iifname lo accept; ct state established,related accept; }`

// hostFirewall has a firewall on every machine.
func hostFirewall() scenario {
	return scenario{
		id: "host-firewall", about: "work goes on behind host firewalls, and doctor names the ports that they block", limit: 5 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			t.in(c1.name, "nft", outgoingOnly+"; add rule inet host input meta l4proto { tcp, udp } th dport 41820 accept")
			t1 := t.technician(c1, "t1", t.internet())
			t.in(t1.name, "nft", outgoingOnly)
			d1 := t.enrol(c1, "d1", t.internet())
			t1.up()
			d1.up()
			t1.reaches("d1", readyTime, "directly", path.direct)
			t1.worksOn("d1")

			t.say("a technician switches a firewall on, then closes the tunnel's interface altogether, and opens it again")
			t1.must("shell", "d1", "--", "nft", outgoingOnly)
			t1.worksOn("d1")
			t1.must("shell", "d1", "--", "nft", "add chain inet host shut { type filter hook input priority filter; iifname warren0 drop; }")
			t1.worksOn("d1")
			t1.must("shell", "d1", "--", "nft", "flush chain inet host shut")

			t.say("the node crashes behind its firewall")
			d1.crash()
			d1.up()
			t1.reaches("d1", readyTime, "directly", path.direct)
			t1.worksOn("d1")
			t1.worksOn("c1")

			t.say("a harmless job with an undo script is kept")
			undo := filepath.Join(t.dir, "undo.sh")
			t.check(os.WriteFile(undo, []byte("true\n"), 0o600))
			t1.must("job", "create", "d1", "--name", "harmless", "--undo", undo, "--undo-after", "10s", "--", "true")
			t1.jobIn("harmless", "done")

			t.say("a job that forbids outgoing connections is undone, although the open tunnel still passes")
			t.check(os.WriteFile(undo, []byte("nft flush chain inet host output\n"), 0o600))
			t1.must("job", "create", "d1", "--name", "outgoing", "--undo", undo, "--undo-after", "10s", "--",
				"nft", "add chain inet host output { type filter hook output priority filter; ct state new drop; }")
			t.until(90*time.Second, "d1 has undone it", func() bool {
				t.pause(time.Second)
				return strings.Contains(t1.must("--json", "job", "show", "outgoing"), "undone: ")
			})

			t.followFirewallAdvice(c1, t1, d1)
		},
	}
}

// hostFirewallInLargeMesh has no relay that could wake an idle device.
func hostFirewallInLargeMesh() scenario {
	return scenario{
		id: "host-firewall-large", about: "an idle device behind a host firewall is reached in a large mesh without a relay", limit: 8 * time.Minute,
		run: func(t *runner) {
			c1 := t.machine("c1", t.internet())
			c1.must("init", "--name", "lab", "--node", c1.name)
			t.in(c1.name, "nft", outgoingOnly+"; add rule inet host input meta l4proto { tcp, udp } th dport 41820 accept")
			c1.up()
			t.until(readyTime, "c1 leads", func() bool { return want[struct{ Leader string }](c1, "status").Leader == c1.name })
			for n := range 32 {
				t.enrol(c1, fmt.Sprint("off", n), t.internet())
			}

			t1 := t.technician(c1, "t1", t.internet())
			for _, m := range []*machine{t1, t.enrol(c1, "d1", t.internet())} {
				t.in(m.name, "nft", outgoingOnly)
				t.in(m.name, "sysctl", "-qw", "net.netfilter.nf_conntrack_udp_timeout_stream=60") // as short as Windows has it
				m.up()
			}
			t.say("the mesh rests for longer than the firewalls remember")
			t.pause(195 * time.Second)
			t1.worksOn("d1")
			c1.worksOn("d1")
		},
	}
}

// worksOn opens a terminal on a device, copies a file to it and runs a job there.
func (m *machine) worksOn(device string) {
	t := m.t
	original := filepath.Join(t.dir, "original")
	t.check(os.WriteFile(original, []byte(strings.Repeat(rand.Text(), 200_000)), 0o600))
	if name := m.must("shell", "-t", device, "--", "tty"); !strings.Contains(name, "/dev/pts/") {
		t.fail("the terminal on %s is %q", device, name)
	}
	m.must("cp", original, device+":"+original+".copy")
	m.must("run", device, "--", "cmp", original, original+".copy")
}

// followFirewallAdvice grants ports that the device's firewall blocks, and runs what doctor prints.
func (t *runner) followFirewallAdvice(admin, client, device *machine) {
	type finding struct {
		Check, Detail, Hint string
		OK                  bool
	}
	var found finding
	passes := func() bool {
		out, _ := device.try("--json", "doctor") // it exits with 1 where a check fails
		var all []finding
		t.check(json.Unmarshal([]byte(out), &all))
		found = all[slices.IndexFunc(all, func(f finding) bool { return f.Check == "firewall" })]
		return found.OK
	}
	t.serve(device.name, 5432, counter)
	if !passes() {
		t.fail("without a granted port, doctor says: %s", found.Detail)
	}

	admin.applyPolicy(`{"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]},
		{"src": ["role:admin"], "dst": ["d1"], "ip": ["tcp:5432", "udp:161"]}]}`)
	t.until(readyTime, "doctor names the blocked ports", func() bool { return !passes() && strings.Contains(found.Detail, "udp:161, tcp:5432") })
	addresses := want[struct{ Addresses []string }](admin, "device", device.name).Addresses
	if client.counts(addresses[0], 5432) {
		t.fail("a service of the host was reached past its firewall")
	}

	t.say("doctor advises: %s", found.Hint)
	t.in(device.name, "sh", "-c", strings.ReplaceAll(found.Hint, "sudo ", ""))
	for _, address := range addresses {
		if !client.counts(address, 5432) || !passes() {
			t.fail("the advice has not opened %s: %s", address, found.Detail)
		}
	}
}
