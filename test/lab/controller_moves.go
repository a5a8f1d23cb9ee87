//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const proxyPort = 3128

// squidConfig lets the lab's machines connect to the port of its controllers, and to nothing else.
const squidConfig = `http_port %d
acl controllers port 41820
http_access allow CONNECT controllers
http_access deny all
visible_hostname proxy.test
dns_nameservers 127.0.0.1
pinger_enable off
pid_filename none
netdb_filename none
access_log none
cache_log /dev/null
cache deny all
`

// controllerReplaced gives a removed controller's address to its successor while two devices are off.
func controllerReplaced() scenario {
	return scenario{
		id: "controller-replaced", about: "devices behind NAT and a proxy follow a successor that they have never met", limit: 5 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			devices := t.shieldedDevices(c1)
			for _, device := range devices {
				device.stop()
			}

			admin := t.technician(c1, "admin", t.internet())
			admin.up()
			c2 := t.enrol(c1, "c2", t.internet(), "--role", "controller")
			c2.up("--public", c2.address+":41820")
			c1.must("controllers", "add", "c2")
			admin.awaitController("c2")
			admin.must("controllers", "remove", "c1", "--yes")
			c1.stop()

			c2.stop()
			t.ip("-n", c1.name, "link", "del", "eth0")
			t.ip("-n", c2.name, "addr", "add", c1.address+"/24", "dev", "eth0")
			for _, neighbour := range []string{"home", "office"} {
				t.ip("-n", neighbour, "neigh", "flush", "all")
			}
			c2.up("--public", c1.address+":41820")

			for _, device := range devices {
				device.up()
				t.figure(device.name+"_follows", device.awaitController("c2"))
				t.figure(device.name+"_shell", admin.awaitShell(device))
			}
		},
	}
}

// controllerMoved changes the only controller's address under two running devices.
func controllerMoved() scenario {
	return scenario{
		id: "controller-moved", about: "a new link gives running devices behind NAT and a proxy the controller's new address", limit: 5 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			devices := t.shieldedDevices(c1)

			c1.stop()
			c1.move(t.internet())
			c1.up("--public", c1.address+":41820")
			t.until(readyTime, "c1 leads again", func() bool { return c1.status().Leader == "c1" })
			link := want[struct{ Link string }](c1, "invite").Link

			for _, device := range devices {
				if _, reached := c1.ping(device.name); reached {
					t.fail("%s was never cut off", device.name)
				}
				device.must("join", link, "--yes")
				t.figure(device.name+"_shell", c1.awaitShell(device))
				device.failsWith(5, "join", link, "--yes")
			}
		},
	}
}

// shieldedDevices starts two devices that nobody can call: one behind NAT, and one whose only way out is Squid.
func (t *runner) shieldedDevices(controller *machine) []*machine {
	laptop := t.enrol(controller, "laptop", t.router("home", Symmetric).lan)

	office := t.router("office", Symmetric)
	office.rules("drop")
	config := filepath.Join(t.dir, "squid.conf")
	t.check(os.WriteFile(config, fmt.Appendf(nil, squidConfig, proxyPort), 0o600))
	t.spawn(office.name, "squid", "-N", "-n", "lab", "-f", config)
	t.awaitListener(office.name, proxyPort)

	desktop := t.machine("desktop", office.lan)
	link := want[struct{ Link string }](controller, "invite").Link
	proxy := httpURL(office.lan.gateway, proxyPort)
	claim := want[struct{ ID string }](desktop, "join", link, "--name", desktop.name, "--proxy", proxy, "--yes", "--no-wait")
	controller.must("approve", claim.ID, "--yes")

	devices := []*machine{laptop, desktop}
	for _, device := range devices {
		device.up()
		controller.awaitShell(device)
	}
	return devices
}

func (m *machine) awaitController(name string) time.Duration {
	return m.t.until(time.Minute, m.name+" knows the controller "+name, func() bool {
		listed, _ := m.try("controllers") // a failure lists nothing
		return strings.Contains(listed, "\n"+name+" ")
	})
}

func (m *machine) awaitShell(device *machine) time.Duration {
	return m.t.until(time.Minute, m.name+" opens a shell on "+device.name, func() bool {
		_, err := m.try("shell", device.name, "--", "true")
		return err == nil
	})
}
