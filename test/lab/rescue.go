//go:build linux

package main

import (
	"fmt"
	"strings"
	"time"
)

// rescueSite is an office behind a NAT and without a gateway, and a technician elsewhere.
type rescueSite struct {
	*runner
	c1, t1, device, neighbour *machine
	office                    *router
}

// buildRescueSite passes the flags to the neighbour's invite.
func (t *runner) buildRescueSite(flags ...string) rescueSite {
	s := rescueSite{runner: t, c1: t.found("c1"), office: t.router("office", PortRestricted)}
	s.t1 = t.technician(s.c1, "t1", t.router("hotel", Symmetric).lan)
	s.device = t.enrol(s.c1, "d1", s.office.lan)
	s.neighbour = t.enrol(s.c1, "n1", s.office.lan, flags...)
	return s
}

// breakRoute starts the machines, and then takes the device's default route away.
func (s rescueSite) breakRoute() {
	for _, m := range []*machine{s.t1, s.neighbour, s.device} {
		m.up()
	}
	for _, name := range []string{"d1", "n1"} {
		s.t1.reaches(name, readyTime, "at all", func(path) bool { return true })
	}

	s.in("d1", "sh", "-c", "ip route del default && ip -6 route flush default")
	s.figure("until_offered", s.until(2*time.Minute, "the error offers the neighbour", func() bool {
		_, err := s.t1.try("shell", "d1", "--", "true")
		return exitCode(err) == 6 && strings.Contains(err.Error(), "n1 still hears it") && strings.Contains(err.Error(), "shell d1 --via n1")
	}))
	for hint, command := range map[string][]string{"--via n1 --user nobody": {"shell", "d1", "-u", "nobody", "--", "true"}, "--via n1": {"ping", "d1"}} {
		s.until(time.Minute, command[0]+" offers the neighbour", func() bool {
			_, err := s.t1.try(command...)
			return exitCode(err) == 6 && strings.Contains(err.Error(), "shell d1 "+hint)
		})
	}
}

// opensTerminal runs a command in a terminal through the neighbour, and holds the time to its target.
func (s rescueSite) opensTerminal(figure string) {
	began := time.Now()
	out := s.t1.must("shell", "d1", "--via", "n1", "-t", "--", "ip", "-brief", "address")
	s.bar(figure, time.Since(began), 5*time.Second)
	if !strings.Contains(out, s.device.address+"/") {
		s.fail("the terminal is on another machine: %s", out)
	}
}

// restartEnds gives the technician and the device keys that the other does not know.
func (s rescueSite) restartEnds() {
	s.t1.stop()
	s.t1.up()
	s.device.crash()
	s.device.up()
	s.t1.reaches("n1", readyTime, "at all", func(path) bool { return true })
	s.pause(2 * time.Second)
}

func (s rescueSite) repairRoute() {
	s.t1.must("shell", "d1", "--via", "n1", "--", "ip", "route", "add", "default", "via", s.office.lan.gateway)
	s.neighbour.stop()
	s.until(time.Minute, "d1 needs no neighbour", func() bool {
		_, err := s.t1.try("shell", "d1", "--", "true")
		return err == nil
	})
}

func rescue() scenario {
	return scenario{
		id: "rescue", about: "a technician puts a lost default route back, through a neighbour", limit: 6 * time.Minute,
		run: func(t *runner) {
			s := t.buildRescueSite()
			t.enrol(s.c1, "far", t.internet()).up()
			s.breakRoute()
			s.opensTerminal("first")
			s.opensTerminal("second")
			if _, err := s.t1.try("shell", "d1", "--via", "far", "--", "true"); exitCode(err) != 6 || !strings.Contains(err.Error(), "in no network") {
				t.fail("a machine elsewhere gives %v", err)
			}
			if out := s.t1.must("shell", "d1", "--via", "n1", "--", "head", "-c", "20000000", "/dev/zero"); len(out) != 20_000_000 {
				t.fail("%d bytes of output have arrived", len(out))
			}
			s.t1.browses("rescue")

			t.say("a machine that is off is not heard")
			s.device.crash()
			if _, err := s.t1.try("shell", "d1", "--", "true"); exitCode(err) != 6 || strings.Contains(err.Error(), "--via") {
				t.fail("a dead machine gives %v", err)
			}
			s.device.up()

			s.restartEnds()
			s.opensTerminal("after_restarts")
			s.repairRoute()
		},
	}
}

func rescueBehindUFW() scenario {
	return scenario{
		id: "rescue-ufw", about: "a rescue with Debian's ufw on the device and on its neighbour", limit: 5 * time.Minute,
		run: func(t *runner) {
			s := t.buildRescueSite()
			t.enableUFW(s.device, s.neighbour)
			s.breakRoute()
			s.opensTerminal("first")
			s.restartEnds()
			s.opensTerminal("after_restarts")
			s.repairRoute()
		},
	}
}

// enableUFW lays the package that make lab has unpacked over this scenario's private mounts.
func (t *runner) enableUFW(machines ...*machine) {
	t.tool("", "sh", "-ec", `mkdir /run/ufw-package; cp -r .bin/ufw/usr/. .bin/ufw/lib /run/ufw-package
		mount -t overlay overlay -o lowerdir=/run/ufw-package:/usr /usr
		cp -r .bin/ufw/etc/. /etc; cp /usr/share/ufw/*.rules /usr/share/ufw/ufw.conf /etc/ufw
		sed -i s/^LOGLEVEL=.*/LOGLEVEL=off/ /etc/ufw/ufw.conf`)
	for _, m := range machines {
		t.in(m.name, "ufw", "--force", "enable")
		if status := t.in(m.name, "ufw", "status", "verbose"); !strings.Contains(status, "deny (incoming)") {
			t.fail("ufw on %s says: %s", m.name, status)
		}
	}
}

func rescueInLargeMesh() scenario {
	return scenario{
		id: "rescue-large", about: "a rescue through a neighbour that gossips in another pool", limit: 5 * time.Minute,
		run: func(t *runner) {
			s := t.buildRescueSite("--site", "annex")
			for n := range 32 {
				t.enrol(s.c1, fmt.Sprint("off", n), t.internet(), "--site", "annex")
			}
			s.breakRoute()
			s.restartEnds()
			s.opensTerminal("after_restarts")
			s.repairRoute()
		},
	}
}
