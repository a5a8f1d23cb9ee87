package policy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"warren/mesh/identity"
)

// This file answers a person's question "may SRC do this on DST, and why?". It runs the question as
// a policy test over each pair of source and destination. The right is a verb (something that a
// technician does on a machine, such as "shell") or, if the verb is empty, sending packets.
// Destinations are machines or resources: the routes, named hosts and internet exits of sites.

// Question asks whether everything that Src selects has a right on everything that Dst selects. The
// right is a Verb as User, the packets in IP, or access to the Register or the Monitor.
type Question struct {
	Src, Dst Selector
	Verb     Verb
	// User is the OS user. If it is empty, the technician's own name is used.
	User string
	// IP is one port, or ICMP.
	IP Ports
	// Register is the access to Dst's rows in the inventory. Dst is then a customer or "*".
	Register Access
	// Monitor is the access to Dst's monitoring, likewise.
	Monitor Access
	// Relays are the machines that currently serve as relays.
	Relays []identity.NodeID
}

// Answer says whether every pair of source and destination in a Question is allowed, and why.
type Answer struct {
	Allowed bool
	// Grants has the indexes in Policy.Grants of the grants that allow some pair.
	Grants []int
	// Reasons has at most maxReasons sentences without a full stop. They explain the denied pairs
	// or, if there are none, the allowed pairs.
	Reasons []string
	// Missing is a grant, in policy syntax, that would allow the access. It is empty if no grant
	// could allow it, or none is needed.
	Missing string
}

const maxReasons = 8

// ParseQuestion parses the parts of a question in policy syntax; user may be empty. Unlike a
// policy, it also accepts "HOST.SITE" and addresses in routes as names. The error is one sentence,
// without a line or column.
func ParseQuestion(src, dst, verb, user string) (Question, error) {
	q := Question{User: user}
	var err error
	if q.Src, err = parseSelector(src, sourceSide()); err != nil {
		return q, err
	}
	if q.Dst, err = parseSelector(dst, destinationSide()); err != nil {
		return q, err
	}

	if slices.Contains(Verbs(), Verb(verb)) {
		q.Verb = Verb(verb)
		if user == "*" {
			return q, fmt.Errorf(`a question is about one user, not "*"`)
		}
		return q, nil
	}
	for _, a := range areas() {
		if strings.HasPrefix(verb, string(a)) {
			return q.withAreaVerb(a, verb)
		}
	}

	p, reason := parsePorts(verb)
	switch {
	case reason != "":
		return q, fmt.Errorf("unknown verb %s; verbs are %s; packets are tcp:PORT, udp:PORT or icmp", quote(verb),
			joinWithCommas(Verbs(), func(v Verb) string { return string(v) }))
	case p.Protocol == Any || p.First != p.Last:
		return q, fmt.Errorf("a question is about one verb, one port or icmp, not %s", p)
	case user != "":
		return q, fmt.Errorf("packets have no user; a user goes with %s, %s and %s", Shell, Files, Run)
	}
	q.IP = p
	return q, nil
}

func parseSelector(word string, side selectorSide) (Selector, error) {
	host, site, _ := strings.Cut(word, ".")
	isHostInSite := identity.ValidName(host) && identity.ValidName(site)
	if isAddress(word) || isHostInSite {
		return Selector{Name: word}, nil
	}

	s, fits := readSelector(word, side)
	if !fits {
		return s, errors.New(side.describeMistake(word))
	}
	return s, nil
}

func isAddress(word string) bool {
	_, err := netip.ParseAddr(word)
	return err == nil
}

// resourceByLocation returns the resource that s selects by "HOST.SITE" or an address, or nil.
func (x *index) resourceByLocation(s Selector) *Resource {
	if s.Kind == Name && !identity.ValidName(s.Name) {
		for i := range x.selectByName(s.Name).all() {
			return x.resourceAt(i)
		}
	}
	return nil
}

// Unknown returns the first selector of q that matches no member in dir and that p does not
// mention.
func (p *Policy) Unknown(q Question, dir Directory) (Selector, bool) {
	x := newIndex(dir)
	canBeUnknown := func(s Selector) bool { return s.Kind != Everyone && s.Kind != InRole }

	if s := q.Src; canBeUnknown(s) && !x.isTechnician(s.Name) {
		if x.selectSenders(p, s).isEmpty() && !p.mentionsSelector(s) {
			return s, true
		}
	}
	if s := q.Dst; canBeUnknown(s) && x.selectTargets(s).isEmpty() && !p.mentionsSelector(s) {
		return s, true
	}
	return Selector{}, false
}

// mentionsSelector reports whether the policy uses or declares s anywhere.
func (p *Policy) mentionsSelector(s Selector) bool {
	for o := range p.allSelectors() {
		if o.sameAs(s) {
			return true
		}
	}

	switch s.Kind {
	case InGroup:
		return slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Name == s.Name })
	case Name:
		return p.inGroup(s)
	case OfCustomer:
		return p.Declares(s.Name)
	case WithTag:
		return slices.ContainsFunc(p.Tags, func(t Tag) bool { return t.Name == s.Name })
	case Everyone, InRole, AtSite: // these cannot be declared
	}
	return false
}

// Selects reports whether a destination selector matches any member or resource.
func (d Directory) Selects(dst Selector) bool { return !newIndex(d).selectTargets(dst).isEmpty() }

// Explain answers q for the members in dir. If a selector matches nobody, it answers for a made-up
// ("imagined") member and says so.
func (p *Policy) Explain(q Question, dir Directory) Answer {
	if q.Register != NoRows {
		return p.explainArea(registerArea, q.Register, q, dir)
	}
	if q.Monitor != NoRows {
		return p.explainArea(monitorArea, q.Monitor, q, dir)
	}
	if slices.ContainsFunc(dir.Technicians, func(t Technician) bool {
		return t.ServiceAccount && q.Verb != "" && q.Src.sameAs(Selector{Name: t.Name})
	}) {
		return Answer{Reasons: []string{serviceAccountReason(q.Src.Name)}}
	}

	// Turn the question into a test that expects the access to be allowed.
	asTest := &Policy{Groups: p.Groups, Grants: p.Grants, Tests: []Test{{Src: q.Src, Verb: q.Verb, User: q.User, IP: q.IP, Allow: []Selector{q.Dst}}}}
	t := &tester{compiled: Compile(p, dir.withImaginedMembers(asTest)), realDevices: len(dir.Devices), realTechnicians: len(dir.Technicians)}
	test := asTest.Tests[0]
	e := &explainer{tester: t, test: test, relays: t.compiled.index.setOf(), mustName: t.compiled.index.setOf(), pings: map[int]bitSet{}}
	for _, id := range q.Relays {
		if d, ok := t.compiled.index.byID[id]; ok {
			e.relays.add(d)
		}
	}

	sources := t.testSources(test)
	targets := t.testTargets(test, q.Dst)
	from := t.compiled.index.resourceByLocation(q.Src)
	to := t.compiled.index.resourceByLocation(q.Dst)
	fromDevice := sources.isEmpty() && q.Src.Kind == Name && t.compiled.index.selectByName(q.Src.Name) != nil
	customerWithoutStaff := q.Src.Kind == OfCustomer && sources.isEmpty()
	fromMachines := fromDevice || q.Src.machinesOnly() || customerWithoutStaff
	toRoute := to != nil && to.Kind == Route

	// Deal with questions that make no sense as asked, or else judge each pair.
	switch {
	case test.Verb == Ping && fromMachines: // a machine's ping is a packet
		q.Verb = ""
		q.User = ""
		q.IP, _ = parsePorts("icmp")
		return p.Explain(q, dir)
	case test.Verb != "" && fromDevice:
		e.addDenial("%s is a device, and only technicians use verbs", q.Src)
	case test.Verb != "" && q.Src.machinesOnly():
		e.addDenial("%s names machines, and only technicians use verbs", q.Src)
	case sources.isEmpty():
		e.addDenial("%s", t.describeMissingSource(test))
	case targets.isEmpty():
		e.addDenial("no device in force is called %s", q.Dst)
	case test.Verb != "" && test.Verb != Ping && toRoute:
		e.addDenial("%s is in %s, but %s needs an adopted host", q.Dst, to, test.Verb)
	default:
		e.explainPairs(sources, targets)
	}

	// The missing grant has to use names that a policy accepts, not addresses or "HOST.SITE".
	if from != nil {
		q.Src.Name = from.Name
	}
	if to != nil {
		q.Dst.Name = to.Name
	}
	return e.buildAnswer(q)
}

// explainer collects the reasons for the pairs of one question. Sources and destinations are
// positions in the Directory.
type explainer struct {
	tester                    *tester
	test                      Test
	relays                    bitSet
	pings                     map[int]bitSet // caches what each technician's machine may ping
	grants                    []int
	allowReasons, denyReasons []string
	mustName                  bitSet // the machines that only their own name opens, among the denied
	hasPairs                  bool
	isUngrantable             bool // a rule that no grant can override denies some pair
	crossesBoundary           bool // a customer boundary separates some pair
}

func (e *explainer) addDenial(format string, args ...any) {
	e.denyReasons = append(e.denyReasons, fmt.Sprintf(format, args...))
}

// explainPairs judges every pair, and words the reasons of the first few.
func (e *explainer) explainPairs(sources, targets bitSet) {
	pairs := 0
	for src := range sources.all() {
		allowed, _ := e.tester.allowedTargets(e.test, src)
		for dst := range targets.all() {
			if e.test.Verb == "" && src == dst {
				continue
			}
			pairs++
			if !allowed.has(dst) {
				if reason := e.implicitPingReason(src, dst); reason != "" {
					e.allowReasons = append(e.allowReasons, reason)[:min(len(e.allowReasons)+1, maxReasons)]
					continue
				}
			}

			e.isUngrantable = e.isUngrantable || e.noGrantHelps(src, dst)
			// A position's zone is the customer that it belongs to.
			if c := e.tester.compiled; e.test.Verb == "" && c.policy.hasBoundaries && boundaryBetween(c.index.zone[src], c.index.zone[dst]) {
				e.crossesBoundary = true
			}

			reasons := e.denyReasons
			if allowed.has(dst) {
				reasons = e.allowReasons
			} else if e.needsName(src, dst) {
				e.mustName.add(dst)
			}
			if len(reasons) >= maxReasons {
				continue
			}
			e.explainPair(src, dst)
		}
	}

	e.hasPairs = pairs > 0
	if pairs == 0 {
		e.addDenial("source and destination are one machine; its packets to itself pass no filter")
	}
}

// needsName reports whether a grant has to name dst to allow a pair.
func (e *explainer) needsName(src, dst int) bool {
	x := e.tester.compiled.index
	if e.test.Verb == "" {
		return x.kindAt(dst) == kindBYOD
	}
	return e.test.Verb.needsName() && x.hasOthersKey(dst, src)
}

// noGrantHelps reports whether a pair is denied by a rule that overrides every policy.
func (e *explainer) noGrantHelps(src, dst int) bool {
	x := e.tester.compiled.index
	if e.test.Verb == "" {
		return x.noPacketsReason(src, dst) != "" || x.closedEndReason(src, dst) != ""
	}
	return !x.kindAt(dst).supportsVerb(e.test.Verb) || x.technicianNodes[src] < 0 // or the technician's machine is no member
}

func (e *explainer) explainPair(src, dst int) {
	c := e.tester.compiled
	decision := e.tester.decidePair(e.test, src, dst)
	if decision.Grant >= 0 && !slices.Contains(e.grants, decision.Grant) {
		e.grants = append(e.grants, decision.Grant)
	}

	switch {
	case !decision.Allowed:
		e.denyReasons = append(e.denyReasons, decision.Reason)
		if len(e.denyReasons) == 1 && !e.noGrantHelps(src, dst) {
			e.explainNearMisses(src, dst)
		}
	case e.test.Verb != "" && c.index.technicianNodes[src] < 0:
		e.addDenial("%s, but the machine %s works from is no member in force", decision.Reason, c.index.dir.Technicians[src].Name)
	default:
		e.allowReasons = append(e.allowReasons, decision.Reason)
	}
}

// explainNearMisses adds a reason for each grant that lacks only one thing to allow a pair.
func (e *explainer) explainNearMisses(src, dst int) {
	c := e.tester.compiled
	what := string(e.test.Verb)
	if e.test.Verb == "" {
		what = e.test.IP.String()
	}
	where := c.index.nameAt(dst)

	for i, g := range c.unsplit { // all grants as written, regardless of customers and time
		if len(e.denyReasons) >= maxReasons {
			return
		}

		var hasSource, hasRight bool
		if e.test.Verb == "" {
			hasSource = g.senders.has(src)
			hasRight = g.coversPort(e.test.IP.Protocol, e.test.IP.First)
		} else {
			hasSource = g.technicians.has(src)
			hasRight = g.verbs&e.test.Verb.bit() != 0
		}
		hasTarget := g.targets.has(dst)
		isOutsideWithin := g.Within.isSet() && !g.Within.has(c.index.zone[dst])
		lacksOnlyTarget := hasSource && hasRight && !hasTarget

		switch {
		case hasSource && hasRight && hasTarget && !g.named.has(dst) && e.needsName(src, dst):
			e.addDenial("%s gives %s on %s, and does not name %s", c.grantName(i), what, joinWithCommas(g.Dst, Selector.String), where)
		case hasSource && hasRight && hasTarget:
			e.explainRestriction(&g, src, dst)
		case isOutsideWithin || c.index.dir.Clock.Ended(g.Until): // the grant lacks more than one thing
			continue
		case lacksOnlyTarget && c.index.resourceAt(dst) != nil && slices.ContainsFunc(g.Dst, func(s Selector) bool { return s.Kind == Everyone }):
			e.addDenial("%s gives %s on *, which does not include routes, hosts and exits", c.grantName(i), what)
		case lacksOnlyTarget:
			e.addDenial("%s gives %s on %s, not on %s", c.grantName(i), what, joinWithCommas(g.Dst, Selector.String), where)
		case !hasSource && hasRight && hasTarget && e.test.Verb != "" && !g.named.has(dst) && e.needsName(src, dst) && !g.isForAdmins():
			continue // it lacks the name too
		case !hasSource && hasRight && hasTarget:
			e.addDenial("%s gives %s on %s to %s", c.grantName(i), what, where, joinWithCommas(g.Src, Selector.String))
		case !hasRight && hasTarget && slices.Contains(g.Verbs, e.test.Verb):
			e.addDenial(`%s lists %s, but its "ip" has no TCP or UDP port`, c.grantName(i), what)
		case hasSource && !hasRight && hasTarget:
			e.addDenial("%s gives %s on %s, not %s", c.grantName(i), g.describeRights(e.test), where, what)
		}
	}
}

// explainRestriction adds the reason why a grant that selects a pair does not allow it, if that
// reason is the grant's period or a customer.
func (e *explainer) explainRestriction(g *compiledGrant, src, dst int) {
	c := e.tester.compiled
	x := c.index
	name := c.grantName(g.number)

	switch {
	case x.dir.Clock.Ended(g.Until):
		e.addDenial("%s has ended", name)
	case !x.dir.Clock.inPeriod(g.Period):
		e.addDenial("%s has not begun", name)
	case !x.dir.Clock.surelyInPeriod(g.Period):
		e.addDenial("%s %s", name, endUnknown)
		// Without "within", only the separation of customers is left as a cause.
	case !g.Within.isSet():
		if e.test.Verb == "" {
			e.addDenial(`%s does not say "across": true, nor does it name both customers`, name)
		}
	case !g.Within.has(x.zone[dst]):
		e.addDenial("%s holds within %s, and %s %s", name, g.Within, x.nameAt(dst), x.describeOwner(dst))
	case e.test.Verb == "":
		e.addDenial("%s holds within %s, and %s %s", name, g.Within, x.nameAt(src), x.describeOwner(src))
	case !c.policy.isStaffOf(x.zone[dst], x.personAt(src)):
		e.addDenial(`%s holds within %s, and %s is not among the "technicians" of customer:%s`, name, g.Within, x.dir.Technicians[src].Name, x.zone[dst])
	}
}

// describeRights lists the grant's ports for a test of packets, and otherwise its verbs.
func (g *Grant) describeRights(test Test) string {
	if test.Verb == "" {
		return joinWithCommas(g.IP, Ports.String)
	}
	return joinWithCommas(g.Verbs, func(v Verb) string { return string(v) })
}

func (e *explainer) buildAnswer(q Question) Answer {
	a := Answer{Allowed: len(e.denyReasons) == 0, Grants: e.grants, Reasons: e.denyReasons}
	slices.Sort(a.Grants)
	if a.Allowed {
		a.Reasons = e.allowReasons
	} else if e.hasPairs && !e.isUngrantable {
		dst := []string{q.Dst.String()}
		for i := range e.mustName.all() {
			if i < e.tester.realDevices && q.Dst.Kind != Name {
				dst = append(dst, e.tester.compiled.index.nameAt(i))
			}
		}
		a.Missing = q.missingGrant(dst, e.crossesBoundary)
	}
	return a
}

// missingGrant returns a grant, in policy syntax, that would allow what q asks on dst.
func (q Question) missingGrant(dst []string, across bool) string {
	if across && (q.Src.Kind != OfCustomer || q.Dst.Kind != OfCustomer) {
		return fmt.Sprintf(`{"src": [%q], "dst": %s, "ip": [%q], "across": true}`, q.Src, quotedList(dst), q.IP)
	}
	if q.Verb == "" {
		return fmt.Sprintf(`{"src": [%q], "dst": %s, "ip": [%q]}`, q.Src, quotedList(dst), q.IP)
	}

	out := fmt.Sprintf(`{"src": [%q], "dst": %s, "verbs": [%q]`, q.Src, quotedList(dst), q.Verb)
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
