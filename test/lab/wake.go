//go:build linux

package main

import (
	"net"
	"strings"
	"time"
)

// wakeByNeighbour has two LANs with the same addresses, and one sleeper.
func wakeByNeighbour() scenario {
	return scenario{
		id: "wake", about: "a member is woken by another in its LAN, and by none in a LAN with the same addresses", limit: 5 * time.Minute,
		run: func(t *runner) {
			c := t.company()
			paris := c.branch("paris")
			lyon := c.branch("lyon")
			nas := t.enrol(c.c1, "nas", paris.lan)
			elsewhere := t.enrol(c.c1, "elsewhere", lyon.lan)
			desk := t.enrol(c.c1, "desk", paris.lan)
			online := func(name string) bool { return want[struct{ Online bool }](c.laptop, "device", name).Online }
			for _, m := range []*machine{desk, nas, elsewhere} {
				m.up()
			}
			for _, m := range []*machine{desk, nas, elsewhere} {
				t.until(time.Minute, m.name+" has reported its address", func() bool {
					return strings.Contains(c.laptop.must("device", m.name, "--json"), m.address+"/24") && online(m.name)
				})
			}
			link, err := inNamespace(desk.name, func() (*net.Interface, error) { return net.InterfaceByName("eth0") })
			t.check(err)
			card, err := inNamespace(desk.name, func() (*net.UDPConn, error) { return net.ListenUDP("udp4", &net.UDPAddr{Port: 9}) })
			t.check(err)
			defer card.Close()
			sleep := func(m *machine) {
				m.stop()
				t.until(time.Minute, m.name+" is offline", func() bool { return !online(m.name) })
			}
			refused := func(why string, args ...string) {
				if _, err := c.laptop.try(append([]string{"wake", "desk"}, args...)...); exitCode(err) != 6 || !strings.Contains(err.Error(), why) {
					t.fail("wake does not say %q: %v", why, err)
				}
				t.say("refused: %s", why)
			}
			sleep(desk)

			// No site is set: the two are known as neighbours by their public address.
			sent := want[[]struct{ State, Via string }](c.laptop, "wake", "desk", "--reason", "nightly backup")
			if len(sent) != 1 || sent[0].State != "sent" || sent[0].Via != "nas" {
				t.fail("wake says %v", sent)
			}
			packet := make([]byte, 1500)
			t.check(card.SetDeadline(time.Now().Add(verbTime)))
			n, from, err := card.ReadFromUDP(packet)
			if string(packet[:n]) != strings.Repeat("\xff", 6)+strings.Repeat(string(link.HardwareAddr), 16) || from.IP.String() != nas.address {
				t.fail("the card %s got %x from %s: %v", link.HardwareAddr, packet[:n], from, err)
			}
			t.say("desk's card got the magic packet from %s", from.IP)
			t.until(verbTime, "the audit log has the job", func() bool { return strings.Contains(c.c1.must("audit"), "power wake "+link.HardwareAddr.String()) })
			refused("it has not come online within 1s", "--timeout", "1s")

			wake := c.laptop.command(t.ctx, "wake", "desk", "--wait")
			t.check(wake.Start())
			for range 2 { // the packet of the attempt before, and this one's
				t.check(card.SetDeadline(time.Now().Add(verbTime)))
				_, err = card.Read(packet)
				t.check(err)
			}
			desk.up()
			t.check(wake.Wait())
			t.say("wake --wait has seen desk come online")
			sleep(desk)

			c.c1.applyPolicy(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["shell"], "users": ["*"]}]}`)
			c.settle()
			refused("nas is in its LAN, but you may not run jobs there as root")
			c.grant()
			sleep(nas)
			refused("such as nas, are offline too")
			c.c1.must("revoke", "nas", "--reason", "sold", "--yes")
			c.settle()
			refused("elsewhere has an address in the same subnet, but is not known to be at the same site")
		},
	}
}
