package policy

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"warren/mesh/identity"
)

// A policy can contain tests. Each names a source, one right, and the destinations on which that
// right must be allowed or denied. The right is either a verb, which is something a technician does
// on a machine (such as "shell"), or, if Test.Verb is empty, sending packets to a port.

// Check runs the policy's own tests against the members in dir. The error is of type Errors, and
// has each failed expectation with its place in the text.
//
// A policy may be written before the machines join. If no member has a tag or role, or a group has
// no technician yet, the test runs for made-up ("imagined") members with only that property. Any
// other unknown name fails its test, because nothing is known about its future holder, and it may
// be misspelt.
//
// inForce is the policy that p is to replace, and may be nil. One of its expectations may fail only
// because a grant does not name a machine that holds keys or is private. That is returned as a
// warning instead, so that it never keeps an admin from taking access away.
func (p *Policy) Check(dir Directory, inForce *Policy) ([]Warning, error) {
	t := &tester{realDevices: len(dir.Devices), realTechnicians: len(dir.Technicians), inForce: inForce}
	allGrants := compileOn(p, newIndex(dir.withImaginedMembers(p)))
	// Unlike access decisions, tests keep timed grants while the machine's clock is behind, since a
	// change of the policy may be needed to repair that clock.
	activeGrants := allGrants.withoutGrants(func(g compiledGrant) bool { return !dir.Clock.inPeriod(g.Period) })

	for _, test := range p.Tests {
		t.compiled = activeGrants
		if !test.At.IsZero() {
			t.compiled = allGrants.activeAt(Clock{Now: test.At})
		}
		t.runTest(test)
		if len(t.errs) >= MaxErrors {
			break
		}
	}
	return t.warnings, t.errs.sortAndLimit()
}

// expectsAllowed reports whether p has a test like the given one that expects access to dst. p may be
// nil.
func (p *Policy) expectsAllowed(test Test, dst Selector) bool {
	return p != nil && slices.ContainsFunc(p.Tests, func(t Test) bool {
		isSameRight := t.Verb == test.Verb && t.User == test.User && t.IP == test.IP
		return isSameRight && t.Src.sameAs(test.Src) && slices.ContainsFunc(t.Allow, dst.sameAs)
	})
}

// withImaginedMembers returns d with a made-up member for each selector of p's tests that matches
// nobody yet.
func (d Directory) withImaginedMembers(p *Policy) Directory {
	x := newIndex(d)
	out := Directory{Devices: slices.Clone(d.Devices), Technicians: slices.Clone(d.Technicians), Former: d.Former, Resources: d.Resources, Clock: d.Clock}
	done := map[string]bool{}
	addDevice := func(s Selector, dev Device) {
		if !done[s.String()] {
			done[s.String()] = true
			sum := sha256.Sum256([]byte("imagined " + s.String()))
			dev.ID = identity.NodeID(sum[:16])
			dev.Name = "a machine with " + s.String()
			out.Devices = append(out.Devices, dev)
		}
	}
	mayBeCustomer := func(code string) bool { return !p.hasBoundaries || p.Declares(code) }

	for _, t := range p.Tests {
		for _, s := range slices.Concat([]Selector{t.Src}, t.Allow, t.Deny) {
			switch {
			case s.Kind == WithTag && x.tags[s.Name] == nil:
				addDevice(s, Device{Tags: []string{s.Name}, Roles: []string{"device"}})
			case s.Kind == OfCustomer && x.customers[s.Name] == nil && mayBeCustomer(s.Name):
				addDevice(s, Device{Customer: s.Name, Roles: []string{"device"}})
			case s.Kind == AtSite && x.sites[s.Name] == nil && p.anyGrantUses(s):
				addDevice(s, Device{Site: s.Name, Roles: []string{"device"}})
			case s.Kind == InRole && s.Name != "admin" && x.roles[s.Name] == nil:
				addDevice(s, Device{Roles: []string{s.Name}})
			case s.Kind == InGroup && x.selectTechnicians(p, s).isEmpty():
				for _, m := range p.groupMembers(s.Name) {
					out.imagineTechnician(m.Name)
				}
			}
		}

		// The source is a group's member who has not joined yet.
		if p.inGroup(t.Src) && !x.isTechnician(t.Src.Name) && x.selectByName(t.Src.Name) == nil {
			out.imagineTechnician(t.Src.Name)
		}
	}
	return out
}

// anyGrantUses reports whether some grant has the selector.
func (p *Policy) anyGrantUses(s Selector) bool {
	return slices.ContainsFunc(p.Grants, func(g Grant) bool {
		return slices.ContainsFunc(g.Src, s.sameAs) || slices.ContainsFunc(g.Dst, s.sameAs)
	})
}

func (s Selector) sameAs(o Selector) bool { return s.Kind == o.Kind && s.Name == o.Name }

// inGroup reports whether s is the bare name of a member of a group.
func (p *Policy) inGroup(s Selector) bool {
	return s.Kind == Name && slices.ContainsFunc(p.Groups, func(g Group) bool {
		return slices.ContainsFunc(g.Members, func(m Member) bool { return m.Name == s.Name })
	})
}

func (d *Directory) imagineTechnician(name string) {
	if slices.ContainsFunc(d.Technicians, func(t Technician) bool { return t.Name == name }) {
		return
	}

	sum := sha256.Sum256([]byte("imagined node of " + name))
	node := Device{ID: identity.NodeID(sum[:16]), Name: "the node of " + name, Roles: []string{"technician"}}
	d.Devices = append(d.Devices, node)
	d.Technicians = append(d.Technicians, Technician{Name: name, Node: node.ID})
}

// tester runs a policy's tests, and collects the failures. It refers to technicians and machines by
// their positions in the Directory.
type tester struct {
	compiled *Compiled
	// These count the real members. Imagined members have the positions after them.
	realDevices, realTechnicians int
	inForce                      *Policy
	errs                         Errors
	warnings                     []Warning
}

func (t *tester) fail(at Place, format string, args ...any) {
	t.errs = append(t.errs, at.errorf(format, args...))
}

func (t *tester) runTest(test Test) {
	sources := t.testSources(test)
	if sources.isEmpty() {
		t.fail(test.Src.Place, "%s", t.describeMissingSource(test))
		return
	}

	const wantAllowed, wantDenied = true, false
	for _, s := range test.Allow {
		t.checkExpectation(test, s, sources, wantAllowed)
	}
	for _, s := range test.Deny {
		t.checkExpectation(test, s, sources, wantDenied)
	}
}

// testSources returns the technicians or machines that a test's src selects.
func (t *tester) testSources(test Test) bitSet {
	if test.Verb != "" {
		people := excludeImagined(test.Src, t.compiled.index.selectTechnicians(t.compiled.policy, test.Src), t.realTechnicians)
		return people.withoutUnlessEmpty(t.compiled.index.serviceAccounts)
	}
	// Leave out the sources that can never send packets, unless none would remain.
	x := t.compiled.index
	senders := excludeImagined(test.Src, x.selectSenders(t.compiled.policy, test.Src), t.realDevices)
	return senders.withoutUnlessEmpty(x.unroutedHosts).withoutUnlessEmpty(x.exits).withoutUnlessEmpty(x.closedToPackets)
}

// testTargets returns the destinations that dst selects. It leaves out those that can never have
// the tested right, unless none would remain. So a new phone, or a host with the same tag, breaks
// no test.
func (t *tester) testTargets(test Test, dst Selector) bitSet {
	x := t.compiled.index
	found := excludeImagined(dst, x.selectTargets(dst), t.realDevices)
	if test.Verb == "" {
		return found.withoutUnlessEmpty(x.unroutedHosts).withoutUnlessEmpty(x.closedToPackets)
	}

	for _, kind := range []targetKind{kindClient, kindLAN, kindExit, kindInventory} {
		if !kind.supportsVerb(test.Verb) {
			found = found.withoutUnlessEmpty(x.byKind[kind])
		}
	}
	return found
}

// excludeImagined removes the imagined members, from position realCount on, from found if s is "*".
func excludeImagined(s Selector, found bitSet, realCount int) bitSet {
	if s.Kind != Everyone {
		return found
	}

	out := slices.Clone(found)
	for i := range found.all() {
		if i >= realCount {
			out.remove(i)
		}
	}
	return out
}

// describeMissingSource explains why a test's src matches nobody.
func (t *tester) describeMissingSource(test Test) string {
	switch {
	case test.Verb != "" && test.Src.Kind == Name:
		return fmt.Sprintf("no technician is called %s", test.Src)
	case test.Src.Kind == Name && t.compiled.index.isTechnician(test.Src.Name):
		return fmt.Sprintf("the node of %s is no member", test.Src)
	case test.Src.Kind == Name:
		return fmt.Sprintf("no technician and no device is called %s", test.Src)
	}

	if test.Verb == "" {
		return fmt.Sprintf("no machine in force belongs to %s%s", test.Src, t.compiled.index.didYouMean(t.compiled.policy, test.Src))
	}
	return fmt.Sprintf("no technician in force is in %s", test.Src)
}

// checkExpectation records a failure for the first pair of source and target whose decision is not
// want.
func (t *tester) checkExpectation(test Test, dst Selector, sources bitSet, want bool) {
	targets := t.testTargets(test, dst)
	if targets.isEmpty() {
		if dst.Kind == Name {
			t.fail(dst.Place, "no device is called %s", dst)
		} else {
			t.fail(dst.Place, "nothing belongs to %s%s", dst, t.compiled.index.didYouMean(t.compiled.policy, dst))
		}
		return
	}

	pairs := 0
	hasWarned := false
	for source := range sources.all() {
		allowed, needName := t.allowedTargets(test, source)
		tested := t.targetsWithin(test, source, targets)
		if want && dst.Kind != Name { // a wildcard in a test means what it does in a grant
			tested = tested.withoutUnlessEmpty(needName)
		}

		for target := range tested.all() {
			if test.Verb == "" && source == target { // a machine's packets to itself pass no filter
				continue
			}
			pairs++
			if allowed.has(target) == want {
				continue
			}

			if want && needName.has(target) && t.inForce.expectsAllowed(test, dst) {
				if !hasWarned {
					t.warnings = append(t.warnings, Warning{dst.Place, "this test fails: " + t.decidePair(test, source, target).Reason})
				}
				hasWarned = true
				continue
			}

			expected := "denied"
			if want {
				expected = "allowed"
			}
			t.fail(dst.Place, "should be %s: %s", expected, t.decidePair(test, source, target).Reason)
			return
		}
	}

	if pairs == 0 && !test.Within.isSet() { // a test with "within" may be written before its machines join
		t.fail(dst.Place, "%s is the source itself; the test tests nothing", dst)
	}
}

// targetsWithin applies the test's "within", which keeps only the targets in the source's own
// customer: the one that a machine belongs to (its zone), or those whose staff a technician is in.
func (t *tester) targetsWithin(test Test, source int, targets bitSet) bitSet {
	if !test.Within.isSet() {
		return targets
	}

	x := t.compiled.index
	if test.Verb == "" {
		if !test.Within.has(x.zone[source]) {
			return nil
		}
		return targets.intersect(x.zones[x.zone[source]])
	}

	inside := x.setOf()
	who := x.personAt(source)
	for _, code := range x.codes {
		if test.Within.has(code) && t.compiled.policy.isStaffOf(code, who) {
			inside.addAll(x.customers[code])
		}
	}
	return targets.intersect(inside)
}

func (x *index) personAt(t int) person {
	who := person{name: x.dir.Technicians[t].Name, admin: x.dir.Technicians[t].Admin}
	if x.technicianNodes[t] >= 0 {
		who.customer = x.zone[x.technicianNodes[t]]
	}
	return who
}

func (t *tester) decidePair(test Test, src, dst int) Decision {
	if test.Verb == "" {
		return t.compiled.decideIP(src, dst, test.IP.Protocol, test.IP.First)
	}
	return t.compiled.decideVerb(src, dst, test.Verb, t.osUser(test, src))
}

func (t *tester) osUser(test Test, technician int) string {
	if test.User == "" {
		return t.compiled.index.dir.Technicians[technician].Name
	}
	return test.User
}

// allowedTargets returns the devices on which one source has the tested right. It works with sets,
// because "*" to "*" at 5,000 devices would take too long pair by pair. needName has the further
// devices on which the source would have the right if a grant that selects them named them.
func (t *tester) allowedTargets(test Test, source int) (allowed, needName bitSet) {
	if test.Verb == "" {
		return t.compiled.packetTargets(source, test.IP.Protocol, test.IP.First)
	}
	return t.compiled.verbTargets(source, test.Verb, t.osUser(test, source))
}

func (x *index) isTechnician(name string) bool {
	_, ok := x.technicians[name]
	return ok
}

// verbTargets implements allowedTargets for a technician's verb.
func (c *Compiled) verbTargets(technician int, verb Verb, user string) (allowed, needName bitSet) {
	allowed = c.index.setOf()
	needName = c.index.setOf()
	for i := range c.grants {
		g := &c.grants[i]
		givesVerb := g.verbs&verb.bit() != 0 && g.technicians.has(technician)
		if !givesVerb || (verb.TakesUser() && !allowsUser(g.Users, user)) {
			continue
		}

		var withheld bitSet
		if verb.needsName() {
			withheld = c.index.withheldTargets(g, technician)
		}
		for kind := range numKinds {
			if g.verbsOn(kind)&verb.bit() != 0 {
				targets := g.targets.intersect(c.index.byKind[kind])
				needName.addAll(targets)
				targets.removeAll(withheld)
				allowed.addAll(targets)
			}
		}
	}

	needName.removeAll(allowed)
	return allowed, needName
}

// packetTargets implements allowedTargets for the packets that src sends.
func (c *Compiled) packetTargets(src int, proto Protocol, port uint16) (allowed, needName bitSet) {
	allowed = c.index.setOf()
	needName = c.index.setOf()
	for _, g := range c.grants {
		if g.senders.has(src) && g.coversPort(proto, port) {
			allowed.addAll(g.receivers)
			needName.addAll(g.unnamedPrivate)
		}
	}

	// Only some machines may use an exit to the internet, and other access implies ping.
	if !c.index.exitUsers.has(src) {
		allowed.removeAll(c.index.exits)
	}
	if proto == ICMP {
		allowed.addAll(c.pingTargets(src))
	}
	allowed.remove(src)
	needName.removeAll(allowed)
	return allowed, needName
}
