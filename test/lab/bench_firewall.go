//go:build linux

package main

import (
	"bytes"
	"path/filepath"
	"time"
)

// benchFirewall measures what passing host firewalls costs. Three meshes take turns: one of the
// previous release, one without firewalls, and one behind firewalls.
func benchFirewall() scenario {
	return scenario{
		id: "bench-firewall", about: "rates with and without host firewalls, beside the previous release", limit: 15 * time.Minute, bench: true,
		run: func(t *runner) {
			uploads := (&contest{runner: t}).copies()
			defer uploads.remove()
			uploads.add("data", t.scaled(150*mb, 5*mb))
			file, text := t.textFile(t.scaled(15*mb, 2*mb))
			shown := bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))
			piped := bytes.Repeat(text, 4)

			forwards := tools{}
			copies := tools{}
			terminals := tools{}
			pipes := tools{}
			for _, name := range []string{"released", "open", "firewalled"} {
				from, to := t.pairForFirewalls(name)
				t.figure(name+"_mb", []float64{anonymous(to.cmd.Process.Pid)})
				t.iperfServers(to.name)
				from.forward(to.name, loopback, iperfPort)

				forwards[name+"_forward"] = func() float64 { return t.iperf(from.name, loopback, 1) }
				copies[name+"_copy"] = func() float64 { return uploads.rate(from.command(t.ctx, "cp", "data", to.name+":"+uploads.target)) }
				terminals[name+"_terminal"] = func() float64 { return t.outputRate(from.terminal(to.name, "cat "+file), shown) }
				pipes[name+"_pipe"] = func() float64 {
					return t.outputRate(from.command(t.ctx, "shell", to.name, "--", "cat", file, file, file, file), piped)
				}
			}

			// The differences are small beside the noise, so the turns are short and many.
			for _, turns := range []tools{forwards, copies, terminals, pipes} {
				t.alternate(t.scaled(2*t.reps+1, 1), turns)
			}
		},
	}
}

// pairForFirewalls makes the mesh of one of benchFirewall's tools.
func (t *runner) pairForFirewalls(name string) (technician, device *machine) {
	if name == "released" {
		current := t.warren
		t.warren = filepath.Join(t.tools, "released")
		defer func() { t.warren = current }()
	}

	technician, device = t.namedPair(name[:1], t.internet())
	if name == "firewalled" {
		for _, m := range []*machine{technician, device} {
			t.in(m.name, "nft", outgoingOnly)
			m.crash() // no connection from before the firewall remains
			m.up()
		}
		technician.reaches(device.name, readyTime, "directly", path.direct)
	}
	technician.must("shell", device.name, "--", "true")
	return technician, device
}
