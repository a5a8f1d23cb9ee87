//go:build linux

package main

import (
	"net"
	"strings"
	"time"
)

// metricsPort has a program on a plain device read the fleet, as Grafana would.
func metricsPort() scenario {
	return scenario{
		id: "metrics-port", about: "the Prometheus API inside the overlay, closed until an ip grant opens it", limit: 2 * time.Minute, short: true,
		run: func(t *runner) {
			const query = "/api/v1/query?query=warren_load1"
			c1 := t.found("c1")
			d1 := t.enrol(c1, "d1", t.internet())
			d1.up()
			d1.reaches("c1", 5*time.Second, "directly", path.direct)
			addresses := want[struct{ Addresses []string }](c1, "device", "c1").Addresses
			get := func(from *machine, address, path string) string {
				url := "http://" + net.JoinHostPort(address, "420") + path
				out, _ := t.attempt("", "ip", "netns", "exec", from.name, "curl", "-sg", "--noproxy", "*", "-m", "2", url) // nothing where it is closed
				return out
			}
			if got := get(d1, addresses[0], query); got != "" {
				t.fail("without a grant d1 reads %s", got)
			}

			c1.applyPolicy(`{"grants": [
				{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]},
				{"src": ["d1"], "dst": ["role:controller"], "ip": ["tcp:420"]}]}`)
			for _, address := range addresses {
				t.until(time.Minute, "d1 reads the series of both at "+address, func() bool {
					got := get(d1, address, query)
					return strings.Contains(got, `"device":"c1"`) && strings.Contains(got, `"device":"d1"`)
				})
			}
			t.until(time.Minute, "d1 reads c1's own metrics", func() bool { return strings.Contains(get(d1, addresses[0], "/metrics"), "\nwarren_load1 ") })
			if got := get(c1, addresses[0], query); strings.Contains(got, "warren_load1") {
				t.fail("any local user of c1 reads %s", got)
			}
			d1.stop()
			c1.stop()
		},
	}
}
