package policy

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
)

// nature is what limits rights on a destination, whatever a grant says.
type nature uint8

const (
	managed nature = iota
	unconfirmed
	byod
	inventory // a private machine that only reports its inventory
	client
	lan // a route or a host
	exit
	natures
)

func (x *index) nature(i int) nature {
	switch {
	case x.exits.has(i):
		return exit
	case i >= len(x.dir.Devices):
		return lan
	case x.clients.has(i):
		return client
	case x.dir.Devices[i].Support == warrenv1.Support_SUPPORT_INVENTORY:
		return inventory
	case x.dir.Devices[i].BYOD():
		return byod
	case x.dir.Devices[i].Unconfirmed:
		return unconfirmed
	}
	return managed
}

// verbs are all that can be granted there.
func (n nature) verbs() verbSet {
	switch n {
	case managed:
		return ^verbSet(0)
	case unconfirmed:
		return ^Run.bit()
	case byod:
		return Ping.bit() | View.bit() | Control.bit()
	case client, inventory:
		return Ping.bit()
	case lan:
		return ^(Files.bit() | Run.bit())
	default:
		return 0
	}
}

func (n nature) takes(v Verb) bool { return n.verbs()&v.bit() != 0 }

// refusal says why a destination called where does not take a verb.
func (n nature) refusal(where string, v Verb) string {
	switch n {
	case unconfirmed:
		return fmt.Sprintf("%s is unconfirmed, and runs no jobs until warren approve confirms it", where)
	case byod:
		return fmt.Sprintf("%s belongs to its user, who can be asked for %s and %s alone, not for %s", where, View, Control, v)
	case inventory:
		return fmt.Sprintf("%s belongs to its user, and its level of support is inventory only, which allows no %s", where, v)
	case client:
		return fmt.Sprintf("%s is a stock WireGuard client, which has no %s", where, v)
	case exit:
		return fmt.Sprintf(`%s is an exit, which takes "ip" and no verbs`, where)
	default:
		return fmt.Sprintf("%s does not run warren, which %s needs", where, v)
	}
}

// verbsOn are the grant's verbs that count on a destination. At a LAN host nobody
// can be asked, so what needs consent is denied.
func (g *compiled) verbsOn(n nature) verbSet {
	if n == lan && g.Consent {
		return g.verbs & n.verbs() &^ (View.bit() | Control.bit())
	}
	return g.verbs & n.verbs()
}

// closedEnd says that s is unconfirmed, or that the level of support of s or d allows no packets,
// or is empty. Such a machine still answers the pings of those that it meets.
func (x *index) closedEnd(s, d int) string {
	if x.byNature[unconfirmed].has(s) {
		return fmt.Sprintf("%s is unconfirmed, and opens no connections until warren approve confirms it", x.name(s))
	}
	for _, i := range []int{s, d} {
		if x.closed.has(i) {
			level := "screen sharing"
			if x.nature(i) == inventory {
				level = "inventory only"
			}
			return fmt.Sprintf("%s belongs to its user, and its level of support is %s, which allows no packets", x.name(i), level)
		}
	}
	return ""
}

// noPackets says why no grant can let s send to d; it is empty where one can.
func (x *index) noPackets(s, d int) string {
	for _, i := range []int{s, d} {
		if x.unrouted.has(i) {
			return fmt.Sprintf("%s is in no route of its site, so only sessions reach it", x.name(i))
		}
	}
	switch {
	case x.exits.has(s):
		return fmt.Sprintf("%s is an exit, and nothing comes in through an exit", x.name(s))
	case !x.exits.has(d) || x.exitUsers.has(s):
		return ""
	case x.nature(s) == byod:
		return fmt.Sprintf("%s belongs to its user, and never uses an exit", x.name(s))
	}
	return fmt.Sprintf("%s is not a member, and only members use an exit", x.name(s))
}
