package policy

import "fmt"

// pingAnyway says why s can ping d although no grant gives it that, or is empty. Machines
// that have a tunnel answer each other's pings, and every machine has one to every relay.
// A policy's own tests do not count this: they have to mean the same on every machine,
// whichever relays are up.
func (e *explainer) pingAnyway(s, d int) string {
	c, x := e.t.c, e.t.c.x
	switch {
	case e.test.Verb == Ping && x.nodes[s] >= 0 && x.nature(d).takes(Ping):
		who := x.dir.Technicians[s].Name
		node := x.nodes[s]
		if node == d {
			return fmt.Sprintf("%s works from %s, and a machine can ping itself", who, x.name(d))
		}
		if e.pings[node] == nil {
			e.pings[node] = c.pings(node)
			e.pings[node].join(c.destinations(x.setOf(node)))
		}
		if e.pings[node].has(d) {
			return fmt.Sprintf("%s works from %s, which may meet %s and so ping it", who, x.name(node), x.name(d))
		}
		s = node
	case e.test.Verb != "" || e.test.IP.Protocol != ICMP:
		return ""
	}
	for _, pair := range [][2]int{{d, s}, {s, d}} {
		if e.relays.has(pair[0]) && x.agents.has(pair[1]) {
			return fmt.Sprintf("%s is a relay, so it and %s may meet and ping each other", x.name(pair[0]), x.name(pair[1]))
		}
	}
	return ""
}
