//go:build linux

package main

import (
	"os"
	"strings"
	"time"
)

// resolves reports whether the C library gives that address for a name.
func (m *machine) resolves(name, address string) bool {
	out, _ := m.t.program(m.name, "getent", "ahosts", name).Output() // fails for an unknown name
	return strings.Contains(string(out), address+" ")
}

func branchNames() scenario {
	return scenario{
		id: "branch-names", about: "names in /etc/hosts: a site renamed under an open connection, and SIGKILL", limit: 3 * time.Minute,
		run: func(t *runner) {
			const renamed, ownLine = "web.paris-nord.lab.internal", "192.168.101.9 nas\n"
			c := t.company()
			paris := c.office("paris")
			laptop := c.laptop
			name := paris.adopt("web", paris.web)
			c.grant(packets("laptop", "paris-lan", "*"))
			laptop.fetches(httpURL(name, 80), "paris-web")
			paris.gw.fetches(httpURL(name, 80), "paris-web")
			for _, address := range paris.gw.overlay() {
				if !laptop.resolves("paris-gw.lab.internal", address) {
					t.fail("the gateway's name does not give %s", address)
				}
			}

			t.tool(ownLine, "tee", "-a", hostsFile(laptop.name))
			live := laptop.openConnection(paris.web4, counterPort)
			live.send(20)
			c.c1.must("gateway", "sites", "rename", "paris", "Paris Nord", "--yes")
			laptop.fetches(httpURL(renamed, 80), "paris-web")
			c.settle()
			live.echoes(verbTime)
			live.close()
			if laptop.resolves(name, paris.web4) {
				t.fail("%s outlives the site's name", name)
			}

			laptop.crash()
			if !laptop.resolves("localhost", loopback) || !laptop.resolves("nas", "192.168.101.9") {
				t.fail("after SIGKILL the laptop's own names are gone")
			}
			c.c1.must("gateway", "sites", "rename", "paris-nord", "paris", "--yes")
			laptop.up()
			laptop.fetches(httpURL(name, 80), "paris-web")
			if laptop.resolves(renamed, paris.web4) {
				t.fail("%s outlives the next start", renamed)
			}
			laptop.stop()
			if text, err := os.ReadFile(hostsFile(laptop.name)); string(text) != initialHosts+ownLine {
				t.fail("after the node has stopped, /etc/hosts is %q (%v)", text, err)
			}
		},
	}
}
