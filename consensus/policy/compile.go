package policy

import (
	"fmt"
	"slices"

	"warren/mesh/identity"
)

// Compiled answers questions about one Policy and one Directory. It is
// immutable. Compiling costs a few steps for each selector and 64 devices.
type Compiled struct {
	policy *Policy
	x      *index
	// grants are the parts of those that hold, in the policy's order; see confine.
	grants []compiled
	// whole has every grant in one piece, as if it knew neither customers nor time.
	whole []compiled
}

// compiled is a Grant, or a part of one, with its selectors looked up.
type compiled struct {
	*Grant
	number    int    // place in Policy.Grants
	customer  string // the one that "within" confines this part's verbs to
	verbs     verbSet
	people    set // technicians who have the verbs
	nodes     set // their machines
	targets   set
	reached   set     // the targets on which some verb counts
	senders   set     // who may send, where there is IP
	receivers set     // the targets that they may send to
	forward   []Ports // what Forward is limited to
}

// Compile looks up every selector of the grants that hold by dir.Clock. A nil p allows nothing.
func Compile(p *Policy, dir Directory) *Compiled {
	if p == nil {
		p = &Policy{}
	}
	return compileOn(p, newIndex(dir)).at(dir.Clock)
}

// compileOn keeps the grants of all times.
func compileOn(p *Policy, x *index) *Compiled {
	c := &Compiled{policy: p, x: x, whole: make([]compiled, len(p.Grants))}
	known := map[string]set{}
	staff := func(code string) set {
		if known[code] == nil {
			known[code] = x.staff(p, code)
		}
		return known[code]
	}
	for i := range p.Grants {
		g := compiled{
			Grant: &p.Grants[i], number: i,
			people:  newSet(len(x.dir.Technicians)),
			senders: x.setOf(), targets: x.setOf(),
		}
		for _, v := range g.Verbs {
			g.verbs |= v.bit()
		}
		if g.forward = g.forwardPorts(); len(g.forward) == 0 {
			g.verbs &^= Forward.bit()
		}
		for _, s := range g.Src {
			if g.verbs != 0 {
				g.people.join(x.people(p, s))
			}
			if g.IP != nil {
				g.senders.join(x.senders(p, s))
			}
		}
		for _, s := range g.Dst {
			targets := x.targets(s)
			if s.Kind == Name { // an unconfirmed machine has chosen its own name
				targets = targets.without(x.byNature[unconfirmed])
			}
			g.targets.join(targets)
		}
		g.nodes = x.nodesOf(g.people)
		g.senders.subtract(x.unrouted)
		g.senders.subtract(x.exits)
		g.senders.subtract(x.closed)
		g.senders.subtract(x.byNature[unconfirmed])
		g.receivers, g.reached = g.targets.without(x.unrouted), slices.Clone(g.targets)
		g.receivers.subtract(x.closed)
		for n := range natures {
			if g.verbsOn(n) == 0 {
				g.reached.subtract(x.byNature[n])
			}
		}
		c.whole[i] = g
		c.grants = append(c.grants, c.confine(g, staff)...)
	}
	return c
}

// Has reports whether device is in the Directory.
func (c *Compiled) Has(device identity.NodeID) bool {
	_, ok := c.x.byID[device]
	return ok
}

// Decision is an answer and why.
type Decision struct {
	Allowed bool
	// Grant is the place in Policy.Grants of the first grant that allows, or
	// -1 where none does.
	Grant int
	// Consent says that whoever is at the machine is asked first.
	Consent bool
	// Reason is a sentence for people, without a full stop.
	Reason string
}

func denied(format string, args ...any) Decision {
	return Decision{Grant: -1, Reason: fmt.Sprintf(format, args...)}
}

// Verb says whether the technician of that name may use verb on device as the
// OS user. user is ignored for verbs that take none.
func (c *Compiled) Verb(technician string, device identity.NodeID, verb Verb, user string) Decision {
	t, ok := c.x.technicians[technician]
	if !ok {
		return denied("no technician in force is called %s", technician)
	}
	d, ok := c.x.byID[device]
	if !ok {
		return denied("no device in force has the id %s", device)
	}
	return c.verb(t, d, verb, user)
}

func (c *Compiled) verb(t, d int, verb Verb, user string) Decision {
	who, where := c.x.dir.Technicians[t].Name, c.x.name(d)
	bit := verb.bit()
	if bit == 0 {
		return denied("%q is not a verb", string(verb))
	}
	n := c.x.nature(d)
	if !n.takes(verb) {
		return denied("%s", n.refusal(where, verb))
	}
	otherUser := -1
	asked := -1
	for at := range c.grants {
		g := &c.grants[at]
		if g.verbs&bit == 0 || !g.people.has(t) || !g.targets.has(d) {
			continue
		}
		i := g.number
		if verb.TakesUser() && !allowsUser(g.Users, user) {
			otherUser = i
			continue
		}
		if verb.Watches() && (g.Consent || n == byod) {
			if asked < 0 {
				asked = i
			}
			continue
		}
		limits := c.clipboardWords(t, d, verb) + c.forwardWords(t, d, verb) + c.recordWords(t, d, verb, user)
		return Decision{Allowed: true, Grant: i, Reason: fmt.Sprintf("%s lets %s use %s on %s", c.name(i), who, verb, where) + limits}
	}
	if asked >= 0 && n == lan {
		return denied("%s needs consent, and nobody can be asked at %s", c.name(asked), where)
	}
	if asked >= 0 {
		return Decision{
			Allowed: true, Grant: asked, Consent: true,
			Reason: fmt.Sprintf("%s lets %s use %s on %s when whoever is there agrees", c.name(asked), who, verb, where) +
				c.clipboardWords(t, d, verb) + c.recordWords(t, d, verb, user),
		}
	}
	if otherUser >= 0 {
		return denied("%s lets %s use %s on %s, but not as %s", c.name(otherUser), who, verb, where, userWord(user))
	}
	return denied("no grant lets %s use %s on %s", who, verb, where)
}

// clipboard is in which directions copies travel between the two: what any
// grant of Control gives.
func (c *Compiled) clipboard(t, d int) Clipboard {
	var out Clipboard
	for _, g := range c.grants {
		if g.verbsOn(c.x.nature(d))&Control.bit() != 0 && g.people.has(t) && g.targets.has(d) {
			out |= g.Clipboard
		}
	}
	return out
}

// clipboardWords tell what is not as people expect.
func (c *Compiled) clipboardWords(t, d int, verb Verb) string {
	if verb != Control {
		return ""
	}
	switch c.clipboard(t, d) {
	case ClipboardIn:
		return ", copying to it only"
	case ClipboardOut:
		return ", copying from it only"
	case 0:
		return ", without its clipboard"
	}
	return ""
}

// name is how messages call a grant: people find it by its line.
func (c *Compiled) name(grant int) string {
	g := &c.policy.Grants[grant]
	if g.timed() {
		return fmt.Sprintf("grant %d (line %d, %s)", grant+1, g.Line, g.Period)
	}
	return fmt.Sprintf("grant %d (line %d)", grant+1, g.Line)
}

func userWord(user string) string {
	if user == "" {
		return "a user without a name"
	}
	return user
}

// IP says whether src may send packets of proto (not Any) to port on dst. For
// ICMP the port is ignored, and it is enough that the two may meet.
func (c *Compiled) IP(src, dst identity.NodeID, proto Protocol, port uint16) Decision {
	s, ok := c.x.byID[src]
	if !ok {
		return denied("no device in force has the id %s", src)
	}
	d, ok := c.x.byID[dst]
	if !ok {
		return denied("no device in force has the id %s", dst)
	}
	return c.ip(s, d, proto, port)
}

func (c *Compiled) ip(s, d int, proto Protocol, port uint16) Decision {
	from := c.x.name(s)
	to := c.x.name(d)
	what := Ports{Protocol: proto, First: port, Last: port}
	switch {
	case s == d:
		return denied("%s is one machine; its packets to itself pass no filter", from)
	case proto != TCP && proto != UDP && proto != ICMP:
		return denied("packets are tcp, udp or icmp")
	}
	if why := c.x.noPackets(s, d); why != "" {
		return denied("%s", why)
	}
	for _, g := range c.grants {
		if g.senders.has(s) && g.receivers.has(d) && slices.ContainsFunc(g.IP, func(p Ports) bool { return p.contains(proto, port) }) {
			return Decision{Allowed: true, Grant: g.number, Reason: fmt.Sprintf("%s lets %s send %s to %s", c.name(g.number), from, what, to)}
		}
	}
	if proto == ICMP && c.pings(s).has(d) {
		if !c.x.agents.has(s) || !c.x.agents.has(d) {
			return Decision{Allowed: true, Grant: -1, Reason: fmt.Sprintf("other access between %s and %s includes ping", from, to)}
		}
		return Decision{Allowed: true, Grant: -1, Reason: fmt.Sprintf("%s and %s may meet, and peers may ping each other", from, to)}
	}
	if why := c.x.closedEnd(s, d); why != "" {
		return denied("%s", why)
	}
	if c.policy.boundaries && apart(c.x.zone[s], c.x.zone[d]) {
		return denied("no grant lets %s send %s to %s across customers: %s %s, and %s %s", from, what, to, from, c.x.whose(s), to, c.x.whose(d))
	}
	return denied("no grant lets %s send %s to %s", from, what, to)
}
