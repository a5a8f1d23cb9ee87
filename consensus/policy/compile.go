package policy

import (
	"fmt"
	"slices"

	"warren/mesh/identity"
)

// A policy is a list of grants. A grant gives technicians "verbs" (things to do on a machine, such
// as shell or view), or lets machines send packets, or both. Compiling resolves a grant's
// selectors, such as "tag:web", to bit sets of "positions": indexes in the Directory, which lists
// the mesh's technicians, devices and resources (the routes, hosts and exits of sites).

// Compiled decides access under one Policy for the members of one Directory. It is immutable.
// Compiling costs a few steps for each selector and 64 devices.
type Compiled struct {
	policy *Policy
	index  *index
	// grants has the active grants, in the policy's order. A grant that must keep customers apart
	// is split into several parts, in each of which every source reaches every destination.
	grants []compiledGrant
	// unsplit has every grant in one piece, regardless of customers and time.
	unsplit []compiledGrant
}

// compiledGrant is a Grant, or a part of one, with its selectors resolved to sets of positions.
type compiledGrant struct {
	*Grant
	number          int    // index in Policy.Grants
	customer        string // the customer that "within" confines this part's verbs to
	verbs           verbSet
	technicians     bitSet  // technicians who have the verbs
	technicianNodes bitSet  // their machines
	targets         bitSet  // everything that Dst selects
	named           bitSet  // the targets that Dst has by name
	verbTargets     bitSet  // the targets on which some verb takes effect
	senders         bitSet  // the machines that may send, if the grant has IP
	receivers       bitSet  // the targets that they may send to
	unnamedPrivate  bitSet  // the private machines that would be receivers if Dst named them
	forward         []Ports // the ports that Forward is limited to
}

// Compile resolves every selector of the grants that are active by dir.Clock. A nil p allows
// nothing.
func Compile(p *Policy, dir Directory) *Compiled {
	if p == nil {
		p = &Policy{}
	}
	return compileOn(p, newIndex(dir)).activeAt(dir.Clock)
}

// compileOn compiles all grants against an index, including those that are not active now.
func compileOn(p *Policy, x *index) *Compiled {
	c := &Compiled{policy: p, index: x, unsplit: make([]compiledGrant, len(p.Grants))}
	staffCache := map[string]bitSet{}
	staff := func(code string) bitSet {
		if staffCache[code] == nil {
			staffCache[code] = x.staffOf(p, code)
		}
		return staffCache[code]
	}

	for i := range p.Grants {
		g := compiledGrant{
			Grant: &p.Grants[i], number: i,
			technicians: newSet(len(x.dir.Technicians)),
			senders:     x.setOf(), targets: x.setOf(), named: x.setOf(),
		}
		for _, v := range g.Verbs {
			g.verbs |= v.bit()
		}
		g.forward = g.forwardPorts()
		if len(g.forward) == 0 {
			g.verbs &^= Forward.bit()
		}

		// Resolve the selectors.
		for _, s := range g.Src {
			if g.verbs != 0 {
				g.technicians.addAll(x.selectTechnicians(p, s))
			}
			if g.IP != nil {
				g.senders.addAll(x.selectSenders(p, s))
			}
		}
		for _, s := range g.Dst {
			targets := x.selectTargets(s)
			if s.Kind == Name { // a machine that nobody has confirmed yet chose its own name
				targets = targets.without(x.byKind[kindUnconfirmed])
				g.named.addAll(targets)
			}
			g.targets.addAll(targets)
		}

		g.technicians.removeAll(x.serviceAccounts)
		g.technicianNodes = x.nodesOf(g.technicians)
		// Whatever the grant says, remove those that can never send or receive, such as hosts
		// outside any route, and the targets whose kind supports none of the verbs.
		g.senders.removeAll(x.unroutedHosts)
		g.senders.removeAll(x.exits)
		g.senders.removeAll(x.closedToPackets)
		g.senders.removeAll(x.byKind[kindUnconfirmed])

		g.receivers = g.targets.without(x.unroutedHosts)
		g.verbTargets = slices.Clone(g.targets)
		g.receivers.removeAll(x.closedToPackets)
		g.unnamedPrivate = g.receivers.intersect(x.byKind[kindBYOD]).without(g.named)
		g.receivers.removeAll(g.unnamedPrivate)
		for kind := range numKinds {
			if g.verbsOn(kind) == 0 {
				g.verbTargets.removeAll(x.byKind[kind])
			}
		}

		c.unsplit[i] = g
		c.grants = append(c.grants, c.splitByCustomer(g, staff)...)
	}
	return c
}

// Has reports whether device is in the Directory.
func (c *Compiled) Has(device identity.NodeID) bool {
	_, ok := c.index.byID[device]
	return ok
}

// Decision says whether an access is allowed, and why.
type Decision struct {
	Allowed bool
	// Grant is the index in Policy.Grants of the first grant that allows the access, or -1.
	Grant int
	// Consent means that the person at the machine is asked first.
	Consent bool
	// Reason is a sentence for people, without a full stop.
	Reason string
	// Missing is set if the machine holds another's key, and a grant would allow the access if it
	// named the machine. It is such a grant, in policy syntax.
	Missing string
}

// WithMissing returns the reason, followed by the missing grant if there is one.
func (d Decision) WithMissing() string {
	if d.Missing == "" {
		return d.Reason
	}
	return d.Reason + "; this grant would allow it: " + d.Missing
}

func denyWithReason(format string, args ...any) Decision {
	return Decision{Grant: -1, Reason: fmt.Sprintf(format, args...)}
}

// Verb decides whether the named technician may use verb on device as the OS user. user is ignored
// for verbs that take none.
func (c *Compiled) Verb(technician string, device identity.NodeID, verb Verb, user string) Decision {
	t, ok := c.index.technicians[technician]
	if !ok {
		return denyWithReason("no technician in force is called %s", technician)
	}
	d, ok := c.index.byID[device]
	if !ok {
		return denyWithReason("no device in force has the id %s", device)
	}
	return c.decideVerb(t, d, verb, user)
}

// decideVerb implements Verb. It prefers a grant that needs no consent.
func (c *Compiled) decideVerb(technician, device int, verb Verb, user string) Decision {
	who := c.index.dir.Technicians[technician].Name
	where := c.index.nameAt(device)
	bit := verb.bit()
	if bit == 0 {
		return denyWithReason("%q is not a verb", string(verb))
	}
	if c.index.serviceAccounts.has(technician) {
		return denyWithReason("%s", serviceAccountReason(who))
	}
	kind := c.index.kindAt(device)
	if !kind.supportsVerb(verb) {
		return denyWithReason("%s", kind.refusalReason(where, verb))
	}

	// Look for a grant that allows the verb outright, and remember those that fall short.
	otherUserGrant := -1
	consentGrant := -1
	needsName := false
	for at := range c.grants {
		g := &c.grants[at]
		if g.verbs&bit == 0 || !g.technicians.has(technician) || !g.targets.has(device) {
			continue
		}

		isWithheld := c.index.isWithheld(g, technician, device)
		if isWithheld && verb.needsName() {
			needsName = true
			continue
		}

		i := g.number
		if verb.TakesUser() && !allowsUser(g.Users, user) {
			otherUserGrant = i
			continue
		}
		showsScreen := verb.Watches()
		if showsScreen && (g.Consent || isWithheld || kind == kindBYOD) { // a private machine always asks its user
			if consentGrant < 0 {
				consentGrant = i
			}
			continue
		}

		limits := c.describeClipboard(technician, device, verb) + c.describeForward(technician, device, verb) + c.describeRecording(technician, device, verb, user)
		limits += c.describeNotice(technician, device, verb)
		return Decision{Allowed: true, Grant: i, Reason: fmt.Sprintf("%s lets %s use %s on %s", c.grantName(i), who, verb, where) + limits + c.describeBlock(technician, device, verb)}
	}

	if consentGrant >= 0 && kind == kindLAN {
		return denyWithReason("%s needs consent, and nobody can be asked at %s", c.grantName(consentGrant), where)
	}
	if consentGrant >= 0 {
		cause := ""
		if !c.policy.Grants[consentGrant].Consent && kind != kindBYOD {
			cause = fmt.Sprintf(" (it holds %s, and the grant does not name it)", c.index.dir.Devices[device].Keys().except(who))
		}
		return Decision{
			Allowed: true, Grant: consentGrant, Consent: true,
			Reason: fmt.Sprintf("%s lets %s use %s on %s when whoever is there agrees", c.grantName(consentGrant), who, verb, where) + cause +
				c.describeClipboard(technician, device, verb) + c.describeRecording(technician, device, verb, user) + c.describeBlock(technician, device, verb),
		}
	}
	if otherUserGrant >= 0 {
		return denyWithReason("%s lets %s use %s on %s, but not as %s", c.grantName(otherUserGrant), who, verb, where, describeUser(user))
	}
	if needsName {
		return c.denyForKeys(technician, device, verb, user)
	}
	return denyWithReason("no grant lets %s use %s on %s", who, verb, where)
}

// clipboardDirections returns the clipboard directions that all grants of Control together give a
// technician on a device.
func (c *Compiled) clipboardDirections(technician, device int) Clipboard {
	var out Clipboard
	for _, g := range c.grants {
		if g.verbsOn(c.index.kindAt(device))&Control.bit() != 0 && g.technicians.has(technician) && g.targets.has(device) {
			out |= g.Clipboard
		}
	}
	return out
}

// describeClipboard returns the end of a reason if the clipboard is restricted, and "" otherwise.
func (c *Compiled) describeClipboard(technician, device int, verb Verb) string {
	if verb != Control {
		return ""
	}
	switch c.clipboardDirections(technician, device) {
	case ClipboardIn:
		return ", copying to it only"
	case ClipboardOut:
		return ", copying from it only"
	case 0:
		return ", without its clipboard"
	}
	return ""
}

// grantName returns how messages refer to a grant. It includes the line, by which people find it.
func (c *Compiled) grantName(grant int) string {
	g := &c.policy.Grants[grant]
	if g.isLimited() {
		return fmt.Sprintf("grant %d (line %d, %s)", grant+1, g.Line, g.Period)
	}
	return fmt.Sprintf("grant %d (line %d)", grant+1, g.Line)
}

func describeUser(user string) string {
	if user == "" {
		return "a user without a name"
	}
	return user
}

// IP decides whether src may send packets of proto (not Any) to port on dst. For ICMP the port is
// ignored, and it is enough that the two machines are peers.
func (c *Compiled) IP(src, dst identity.NodeID, proto Protocol, port uint16) Decision {
	s, ok := c.index.byID[src]
	if !ok {
		return denyWithReason("no device in force has the id %s", src)
	}
	d, ok := c.index.byID[dst]
	if !ok {
		return denyWithReason("no device in force has the id %s", dst)
	}
	return c.decideIP(s, d, proto, port)
}

// coversPort reports whether the grant's "ip" includes a port.
func (g *Grant) coversPort(proto Protocol, port uint16) bool {
	return slices.ContainsFunc(g.IP, func(p Ports) bool { return p.contains(proto, port) })
}

func (c *Compiled) decideIP(src, dst int, proto Protocol, port uint16) Decision {
	from := c.index.nameAt(src)
	to := c.index.nameAt(dst)
	ports := Ports{Protocol: proto, First: port, Last: port}
	switch {
	case src == dst:
		return denyWithReason("%s is one machine; its packets to itself pass no filter", from)
	case proto != TCP && proto != UDP && proto != ICMP:
		return denyWithReason("packets are tcp, udp or icmp")
	}
	if reason := c.index.noPacketsReason(src, dst); reason != "" {
		return denyWithReason("%s", reason)
	}

	needsName := false
	for _, g := range c.grants {
		if !g.senders.has(src) || !g.coversPort(proto, port) {
			continue
		}
		if g.receivers.has(dst) {
			return Decision{Allowed: true, Grant: g.number, Reason: fmt.Sprintf("%s lets %s send %s to %s", c.grantName(g.number), from, ports, to)}
		}
		needsName = needsName || g.unnamedPrivate.has(dst)
	}

	// No grant matches, but other access implies ping. Agents are the machines that run warren.
	if proto == ICMP && c.pingTargets(src).has(dst) {
		if !c.index.agents.has(src) || !c.index.agents.has(dst) {
			return Decision{Allowed: true, Grant: -1, Reason: fmt.Sprintf("other access between %s and %s includes ping", from, to)}
		}
		return Decision{Allowed: true, Grant: -1, Reason: fmt.Sprintf("%s and %s may meet, and peers may ping each other", from, to)}
	}

	// The packets are denied. Find the most specific reason.
	if reason := c.index.closedEndReason(src, dst); reason != "" {
		return denyWithReason("%s", reason)
	}
	if needsName {
		return denyWithReason("%s belongs to its user, so only a grant that names it lets %s send %s there", to, from, ports)
	}
	if c.policy.hasBoundaries && boundaryBetween(c.index.zone[src], c.index.zone[dst]) {
		return denyWithReason("no grant lets %s send %s to %s across customers: %s %s, and %s %s", from, ports, to, from, c.index.describeOwner(src), to, c.index.describeOwner(dst))
	}
	return denyWithReason("no grant lets %s send %s to %s", from, ports, to)
}
