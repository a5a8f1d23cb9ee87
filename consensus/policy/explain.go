package policy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Question asks for all of Src on all of Dst: for a Verb as User, for IP, or for the Register.
type Question struct {
	Src, Dst Selector
	Verb     Verb
	// User is empty where the technician's own name is meant.
	User string
	// IP is one port, or ICMP.
	IP Ports
	// Register is asked of the rows of Dst, which is a customer or "*".
	Register Access
	// Relays are the machines that serve as one at the moment.
	Relays []identity.NodeID
}

// Answer says whether every pair of a Question is allowed, and why.
type Answer struct {
	Allowed bool
	// Grants are the places in Policy.Grants of those that allow some pair.
	Grants []int
	// Reasons are sentences without a full stop, at most maxReasons: of what is
	// denied, else of what is allowed.
	Reasons []string
	// Missing is a grant in a policy's words that would allow it; empty where
	// none would, or none is missing.
	Missing string
}

const maxReasons = 8

// ParseQuestion reads the words of a question as a policy would; user may be
// empty. Unlike a policy it also takes "HOST.SITE" and addresses in routes, as names.
// The error is one sentence, without a place.
func ParseQuestion(src, dst, verb, user string) (Question, error) {
	q := Question{User: user}
	var err error
	if q.Src, err = parseSelector(src, source()); err != nil {
		return q, err
	}
	if q.Dst, err = parseSelector(dst, destination()); err != nil {
		return q, err
	}
	if slices.Contains(Verbs(), Verb(verb)) {
		q.Verb = Verb(verb)
		if user == "*" {
			return q, fmt.Errorf(`a question is about one user, not "*"`)
		}
		return q, nil
	}
	if strings.HasPrefix(verb, "register") {
		return q.aboutRegister(verb)
	}
	p, why := parsePorts(verb)
	switch {
	case why != "":
		return q, fmt.Errorf("unknown verb %s; verbs are %s; packets are tcp:PORT, udp:PORT or icmp", quote(verb),
			join(Verbs(), func(v Verb) string { return string(v) }))
	case p.Protocol == Any || p.First != p.Last:
		return q, fmt.Errorf("a question is about one verb, one port or icmp, not %s", p)
	case user != "":
		return q, fmt.Errorf("packets have no user; a user goes with %s, %s and %s", Shell, Files, Run)
	}
	q.IP = p
	return q, nil
}

func parseSelector(word string, side side) (Selector, error) {
	if host, site, _ := strings.Cut(word, "."); isAddress(word) || identity.ValidName(host) && identity.ValidName(site) {
		return Selector{Name: word}, nil
	}
	s, fits := readSelector(word, side)
	if !fits {
		return s, errors.New(side.mistake(word))
	}
	return s, nil
}

func isAddress(word string) bool {
	_, err := netip.ParseAddr(word)
	return err == nil
}

// located is the resource that s means by "HOST.SITE" or an address, or nil.
func (x *index) located(s Selector) *Resource {
	if s.Kind == Name && !identity.ValidName(s.Name) {
		for i := range x.named(s.Name).all() {
			return x.resource(i)
		}
	}
	return nil
}

// Unknown gives the first selector of q that means nobody: neither a member in
// dir nor anything in p speaks of it.
func (p *Policy) Unknown(q Question, dir Directory) (Selector, bool) {
	x := newIndex(dir)
	spoken := func(s Selector) bool {
		for o := range p.selectors() {
			if o.is(s) {
				return true
			}
		}
		return slices.ContainsFunc(p.Groups, func(g Group) bool {
			return s.Kind == InGroup && g.Name == s.Name ||
				s.Kind == Name && slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == s.Name })
		}) || s.Kind == OfCustomer && p.Declares(s.Name) || s.Kind == WithTag && slices.ContainsFunc(p.Tags, func(t Tag) bool { return t.Name == s.Name })
	}
	if s := q.Src; s.Kind != Everyone && s.Kind != InRole && !x.isTechnician(s.Name) && x.senders(p, s).empty() && !spoken(s) {
		return s, true
	}
	if s := q.Dst; s.Kind != Everyone && s.Kind != InRole && x.targets(s).empty() && !spoken(s) {
		return s, true
	}
	return Selector{}, false
}

// Selects tells whether a destination means a member or a resource.
func (d Directory) Selects(dst Selector) bool { return !newIndex(d).targets(dst).empty() }

// Explain answers q for the members in dir. Where nobody is what a selector
// names, it answers for an imagined member and says so.
func (p *Policy) Explain(q Question, dir Directory) Answer {
	if q.Register != NoRows {
		return p.explainRegister(q, dir)
	}
	asked := &Policy{Groups: p.Groups, Grants: p.Grants, Tests: []Test{{Src: q.Src, Verb: q.Verb, User: q.User, IP: q.IP, Allow: []Selector{q.Dst}}}}
	t := &tester{c: Compile(p, dir.imagine(asked)), devices: len(dir.Devices), technicians: len(dir.Technicians)}
	test := asked.Tests[0]
	e := &explainer{t: t, test: test, relays: t.c.x.setOf(), pings: map[int]set{}}
	for _, id := range q.Relays {
		if d, ok := t.c.x.byID[id]; ok {
			e.relays.add(d)
		}
	}
	sources := t.sources(test)
	targets := t.targets(test, q.Dst)
	from := t.c.x.located(q.Src)
	to := t.c.x.located(q.Dst)
	device := sources.empty() && q.Src.Kind == Name && t.c.x.named(q.Src.Name) != nil
	switch {
	case test.Verb == Ping && (device || q.Src.machinesOnly() || q.Src.Kind == OfCustomer && sources.empty()): // a machine's ping is a packet
		q.Verb = ""
		q.User = ""
		q.IP, _ = parsePorts("icmp")
		return p.Explain(q, dir)
	case test.Verb != "" && device:
		e.deny("%s is a device, and only technicians use verbs", q.Src)
	case test.Verb != "" && q.Src.machinesOnly():
		e.deny("%s names machines, and only technicians use verbs", q.Src)
	case sources.empty():
		e.deny("%s", t.nobody(test))
	case targets.empty():
		e.deny("no device in force is called %s", q.Dst)
	case test.Verb != "" && test.Verb != Ping && to != nil && to.Kind == Route:
		e.deny("%s is in %s, but %s needs an adopted host", q.Dst, to, test.Verb)
	default:
		e.pairs(sources, targets)
	}
	// The missing grant is in a policy's words.
	if from != nil {
		q.Src.Name = from.Name
	}
	if to != nil {
		q.Dst.Name = to.Name
	}
	return e.answer(q)
}

// explainer collects what is said of the pairs of one question.
type explainer struct {
	t       *tester
	test    Test
	relays  set
	pings   map[int]set // by the machine of a technician
	grants  []int
	yes, no []string
	tried   bool // there are pairs
	beyond  bool // something that no grant changes is in the way
	across  bool // a boundary between customers is in the way
}

func (e *explainer) deny(format string, args ...any) {
	e.no = append(e.no, fmt.Sprintf(format, args...))
}

func (e *explainer) pairs(sources, targets set) {
	pairs := 0
	for s := range sources.all() {
		allowed := e.t.allowed(e.test, s)
		for d := range targets.all() {
			if e.test.Verb == "" && s == d {
				continue
			}
			pairs++
			if !allowed.has(d) {
				if why := e.pingAnyway(s, d); why != "" {
					e.yes = append(e.yes, why)[:min(len(e.yes)+1, maxReasons)]
					continue
				}
			}
			e.beyond = e.beyond || e.noGrantHelps(s, d)
			if c := e.t.c; e.test.Verb == "" && c.policy.boundaries && apart(c.x.zone[s], c.x.zone[d]) {
				e.across = true
			}
			if allowed.has(d) && len(e.yes) >= maxReasons || !allowed.has(d) && len(e.no) >= maxReasons {
				continue // decided, and told often enough
			}
			e.pair(s, d)
		}
	}
	e.tried = pairs > 0
	if pairs == 0 {
		e.deny("source and destination are one machine; its packets to itself pass no filter")
	}
}

// noGrantHelps tells whether a pair is denied by what stands above the policy.
func (e *explainer) noGrantHelps(s, d int) bool {
	x := e.t.c.x
	if e.test.Verb == "" {
		return x.noPackets(s, d) != "" || x.closedEnd(s, d) != ""
	}
	return !x.nature(d).takes(e.test.Verb) || x.nodes[s] < 0
}

func (e *explainer) pair(s, d int) {
	c := e.t.c
	decision := e.t.decide(e.test, s, d)
	if decision.Grant >= 0 && !slices.Contains(e.grants, decision.Grant) {
		e.grants = append(e.grants, decision.Grant)
	}
	switch {
	case !decision.Allowed:
		e.no = append(e.no, decision.Reason)
		if len(e.no) == 1 && !e.noGrantHelps(s, d) {
			e.near(s, d)
		}
	case e.test.Verb != "" && c.x.nodes[s] < 0:
		e.deny("%s, but the machine %s works from is no member in force", decision.Reason, c.x.dir.Technicians[s].Name)
	default:
		e.yes = append(e.yes, decision.Reason)
	}
}

// near tells which grants lack one thing only to allow a pair.
func (e *explainer) near(s, d int) {
	c := e.t.c
	what := string(e.test.Verb)
	if e.test.Verb == "" {
		what = e.test.IP.String()
	}
	where := c.x.name(d)
	for i, g := range c.whole {
		if len(e.no) >= maxReasons {
			return
		}
		var from, has bool
		if e.test.Verb == "" {
			from = g.senders.has(s)
			has = slices.ContainsFunc(g.IP, func(p Ports) bool { return p.contains(e.test.IP.Protocol, e.test.IP.First) })
		} else {
			from, has = g.people.has(s), g.verbs&e.test.Verb.bit() != 0
		}
		to := g.targets.has(d)
		switch {
		case from && has && to:
			e.heldBack(&g, s, d)
		case g.Within.confines() && !g.Within.has(c.x.zone[d]) || c.x.dir.Clock.Ended(g.Until): // it lacks more
		case from && has && !to && c.x.resource(d) != nil && slices.ContainsFunc(g.Dst, func(s Selector) bool { return s.Kind == Everyone }):
			e.deny("%s gives %s on *, which does not include routes, hosts and exits", c.name(i), what)
		case from && has && !to:
			e.deny("%s gives %s on %s, not on %s", c.name(i), what, join(g.Dst, Selector.String), where)
		case !from && has && to:
			e.deny("%s gives %s on %s to %s", c.name(i), what, where, join(g.Src, Selector.String))
		case !has && to && slices.Contains(g.Verbs, e.test.Verb):
			e.deny(`%s lists %s, but its "ip" has no TCP or UDP port`, c.name(i), what)
		case from && !has && to:
			e.deny("%s gives %s on %s, not %s", c.name(i), g.gives(e.test), where, what)
		}
	}
}

// heldBack tells why a grant whose selectors have a pair does not allow it, where that is its
// period or a customer.
func (e *explainer) heldBack(g *compiled, s, d int) {
	c, x := e.t.c, e.t.c.x
	name := c.name(g.number)
	switch {
	case x.dir.Clock.Ended(g.Until):
		e.deny("%s has ended", name)
	case !x.dir.Clock.in(g.Period):
		e.deny("%s has not begun", name)
	case !x.dir.Clock.admits(g.Period):
		e.deny("%s %s", name, endUnknown)
	case !g.Within.confines():
		if e.test.Verb == "" {
			e.deny(`%s does not say "across": true, nor does it name both customers`, name)
		}
	case !g.Within.has(x.zone[d]):
		e.deny("%s holds within %s, and %s %s", name, g.Within, x.name(d), x.whose(d))
	case e.test.Verb == "":
		e.deny("%s holds within %s, and %s %s", name, g.Within, x.name(s), x.whose(s))
	case !c.policy.inside(x.zone[d], x.person(s)):
		e.deny(`%s holds within %s, and %s is not among the "technicians" of customer:%s`, name, g.Within, x.dir.Technicians[s].Name, x.zone[d])
	}
}

// gives are the words of the half of a grant that a test is about.
func (g *Grant) gives(test Test) string {
	if test.Verb == "" {
		return join(g.IP, Ports.String)
	}
	return join(g.Verbs, func(v Verb) string { return string(v) })
}

func (e *explainer) answer(q Question) Answer {
	a := Answer{Allowed: len(e.no) == 0, Grants: e.grants, Reasons: e.no}
	slices.Sort(a.Grants)
	if a.Allowed {
		a.Reasons = e.yes
	} else if e.tried && !e.beyond {
		a.Missing = q.grant(e.across)
	}
	return a
}

// grant writes what would allow the question.
func (q Question) grant(across bool) string {
	if across && (q.Src.Kind != OfCustomer || q.Dst.Kind != OfCustomer) {
		return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": [%q], "across": true}`, q.Src, q.Dst, q.IP)
	}
	if q.Verb == "" {
		return fmt.Sprintf(`{"src": [%q], "dst": [%q], "ip": [%q]}`, q.Src, q.Dst, q.IP)
	}
	out := fmt.Sprintf(`{"src": [%q], "dst": [%q], "verbs": [%q]`, q.Src, q.Dst, q.Verb)
	if q.Verb.TakesUser() {
		user := q.User
		if user == "" && q.Src.Kind == Name {
			user = q.Src.Name
		}
		if user == "" {
			user = "*"
		}
		out += fmt.Sprintf(`, "users": [%q]`, user)
	}
	return out + "}"
}
