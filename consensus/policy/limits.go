package policy

import (
	"fmt"

	warrenv1 "warren/api/warren/v1"
)

// Some limits apply whatever the policy grants. They depend on the kind of the destination, and
// restrict both verbs (things that technicians do, such as shell or view) and packets. Devices,
// routes, hosts and exits are identified by their positions in the Directory, the list of members.

// targetKind classifies a destination by the limits that apply to it.
type targetKind uint8

const (
	kindManaged     targetKind = iota // an ordinary machine, without limits
	kindUnconfirmed                   // joined by a long-lived invite link, and not yet confirmed
	kindBYOD                          // a private machine, which belongs to its user
	kindInventory                     // a private machine that only reports its inventory
	kindClient                        // a stock WireGuard client, which does not run warren
	kindLAN                           // a site's route or host, behind a gateway
	kindExit                          // a site's way out to the internet
	numKinds
)

// kindAt returns the kind of the device or resource at a position in the Directory.
func (x *index) kindAt(i int) targetKind {
	switch {
	case x.exits.has(i):
		return kindExit
	case i >= len(x.dir.Devices):
		return kindLAN
	case x.clients.has(i):
		return kindClient
	case x.dir.Devices[i].Support == warrenv1.Support_SUPPORT_INVENTORY:
		return kindInventory
	case x.dir.Devices[i].BYOD():
		return kindBYOD
	case x.dir.Devices[i].Unconfirmed:
		return kindUnconfirmed
	}
	return kindManaged
}

// possibleVerbs returns the verbs that can be granted on this kind of destination.
func (k targetKind) possibleVerbs() verbSet {
	switch k {
	case kindManaged:
		return ^verbSet(0)
	case kindUnconfirmed:
		return ^Run.bit()
	case kindBYOD:
		return Ping.bit() | View.bit() | Control.bit()
	case kindClient, kindInventory:
		return Ping.bit()
	case kindLAN:
		return ^(Files.bit() | Run.bit())
	default:
		return 0
	}
}

func (k targetKind) supportsVerb(v Verb) bool { return k.possibleVerbs()&v.bit() != 0 }

// refusalReason explains why the named destination does not support a verb.
func (k targetKind) refusalReason(name string, v Verb) string {
	switch k {
	case kindUnconfirmed:
		return fmt.Sprintf("%s is unconfirmed, and runs no jobs until warren approve confirms it", name)
	case kindBYOD:
		return fmt.Sprintf("%s belongs to its user, who can be asked for %s and %s alone, not for %s", name, View, Control, v)
	case kindInventory:
		return fmt.Sprintf("%s belongs to its user, and its level of support is inventory only, which allows no %s", name, v)
	case kindClient:
		return fmt.Sprintf("%s is a stock WireGuard client, which has no %s", name, v)
	case kindExit:
		return fmt.Sprintf(`%s is an exit, which takes "ip" and no verbs`, name)
	default:
		return fmt.Sprintf("%s does not run warren, which %s needs", name, v)
	}
}

// verbsOn returns the grant's verbs that take effect on a kind of destination. Nobody can be asked
// at a LAN host, so verbs that need consent are denied there.
func (g *compiledGrant) verbsOn(k targetKind) verbSet {
	if k == kindLAN && g.Consent {
		return g.verbs & k.possibleVerbs() &^ (View.bit() | Control.bit())
	}
	return g.verbs & k.possibleVerbs()
}

// closedEndReason returns the reason for a denial if src is unconfirmed, or if the support level of
// src or dst allows no packets. Otherwise it returns "". Such a machine still answers its peers'
// pings.
func (x *index) closedEndReason(src, dst int) string {
	if x.byKind[kindUnconfirmed].has(src) {
		return fmt.Sprintf("%s is unconfirmed, and opens no connections until warren approve confirms it", x.nameAt(src))
	}

	for _, i := range []int{src, dst} {
		if x.closedToPackets.has(i) {
			level := "screen sharing"
			if x.kindAt(i) == kindInventory {
				level = "inventory only"
			}
			return fmt.Sprintf("%s belongs to its user, and its level of support is %s, which allows no packets", x.nameAt(i), level)
		}
	}
	return ""
}

// noPacketsReason explains why no grant can let src send to dst, or returns "" if a grant can.
func (x *index) noPacketsReason(src, dst int) string {
	for _, i := range []int{src, dst} {
		if x.unroutedHosts.has(i) {
			return fmt.Sprintf("%s is in no route of its site, so only sessions reach it", x.nameAt(i))
		}
	}

	switch {
	case x.exits.has(src):
		return fmt.Sprintf("%s is an exit, and nothing comes in through an exit", x.nameAt(src))
	case !x.exits.has(dst) || x.exitUsers.has(src):
		return ""
	case x.kindAt(src) == kindBYOD:
		return fmt.Sprintf("%s belongs to its user, and never uses an exit", x.nameAt(src))
	}
	return fmt.Sprintf("%s is not a member, and only members use an exit", x.nameAt(src))
}
