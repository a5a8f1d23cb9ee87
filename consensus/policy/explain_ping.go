package policy

import "fmt"

// implicitPingReason explains why src can ping dst although no grant allows it, or returns "" if it
// cannot. Both are positions in the Directory; for the verb ping, src is a technician.
//
// Machines that have a tunnel answer each other's pings, and every machine has a tunnel to every
// relay. A policy's own tests do not count this, because they have to have the same result on every
// machine, whichever relays are up.
func (e *explainer) implicitPingReason(src, dst int) string {
	c := e.tester.compiled
	x := c.index

	switch {
	case e.test.Verb == Ping && x.technicianNodes[src] >= 0 && x.kindAt(dst).supportsVerb(Ping):
		who := x.dir.Technicians[src].Name
		node := x.technicianNodes[src]
		if node == dst {
			return fmt.Sprintf("%s works from %s, and a machine can ping itself", who, x.nameAt(dst))
		}

		if e.pings[node] == nil {
			e.pings[node] = c.pingTargets(node)
			e.pings[node].addAll(c.destinationsOf(x.setOf(node)))
		}
		if e.pings[node].has(dst) {
			return fmt.Sprintf("%s works from %s, which may meet %s and so ping it", who, x.nameAt(node), x.nameAt(dst))
		}
		src = node // go on to check the technician's machine against the relays
	case e.test.Verb != "" || e.test.IP.Protocol != ICMP: // not a ping that could pass
		return ""
	}

	// One end has to be a relay, and the other a machine that runs warren.
	for _, pair := range [][2]int{{dst, src}, {src, dst}} {
		if e.relays.has(pair[0]) && x.agents.has(pair[1]) {
			return fmt.Sprintf("%s is a relay, so it and %s may meet and ping each other", x.nameAt(pair[0]), x.nameAt(pair[1]))
		}
	}
	return ""
}
