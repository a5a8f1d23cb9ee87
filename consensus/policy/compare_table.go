package policy

import (
	"slices"
	"strings"
)

// diffTable holds the differences between two policies in one kind of right: sessions or packets.
// Its subjects (who has a right) and objects (on what) are classes of members that no grant
// distinguishes. The members are either real, or imagined to stand for members that join later.
type diffTable struct {
	pair                    *policyPair
	rights                  rightCatalog
	subjects, objects       []memberClass
	subjectName, objectName func(i int) string
	added, removed          []diffCell
}

// diffCell holds the rights that changed between one class of subjects and one class of objects.
type diffCell struct {
	subject, object int
	rights          bitSet
	period          Period
}

// diffSessions compares what technicians may do on machines.
func (p *policyPair) diffSessions() *diffTable {
	t := &diffTable{pair: p, rights: sessionRights(p.grants), subjectName: p.technicianName, objectName: p.index.nameAt}
	noExtraKey := func(int) string { return "" }
	technicians := len(p.index.dir.Technicians)
	grantsByTechnician := p.grantsByPosition(technicians, func(g *compiledGrant) bitSet { return g.people })
	t.subjects = groupIntoClasses(fullSet(technicians), grantsByTechnician, noExtraKey)
	grantsByTarget := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.targets })
	t.objects = groupIntoClasses(p.targetPositions(), grantsByTarget, p.kindKey)

	t.fillCells(func(_, o memberClass, r bitSet, _ *Compiled, _ Period) {
		if n := p.index.kindAt(o.members[0]); n != kindManaged {
			t.rights.keepOnly(r, func(one right) bool { return n.supportsVerb(one.verb) && (n != kindBYOD || !one.unattended) })
		}
	})
	return t
}

// diffPackets compares what machines may send to each other.
func (p *policyPair) diffPackets() *diffTable {
	t := &diffTable{pair: p, rights: packetRights(p.grants), subjectName: p.senderName, objectName: p.index.nameAt}
	senders := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.senders })
	receivers := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.receivers })
	nodes := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.nodes })
	peeringKey := func(i int) string { return p.peeringKey(i, senders, receivers, nodes) }
	t.subjects = groupIntoClasses(fullSet(p.index.size), senders, peeringKey)
	t.objects = groupIntoClasses(p.targetPositions(), receivers, peeringKey)

	pings := p.cachedPingTargets()
	icmp := slices.Index(t.rights.list, right{ip: Ports{Protocol: ICMP}})
	t.fillCells(func(s, o memberClass, r bitSet, other *Compiled, during Period) {
		if p.isImagined || r.isEmpty() {
			return
		}

		// One pair of members, distinct if possible, stands for the two classes.
		a := s.members[0]
		b := o.members[len(o.members)-1]
		if a == b {
			a = s.members[len(s.members)-1]
		}
		if p.index.exits.has(b) && !p.index.exitUsers.has(a) {
			clear(r)
		} else if r.has(icmp) && pings(other, a, during).has(b) {
			r.remove(icmp)
		}
	})
	return t
}

// cachedPingTargets returns a function that computes, and caches, what a machine may ping under one
// of the policies throughout a period.
func (p *policyPair) cachedPingTargets() func(under *Compiled, from int, during Period) bitSet {
	type cacheKey struct {
		under  *Compiled
		from   int
		during Period
	}
	cache := map[cacheKey]bitSet{}

	return func(under *Compiled, from int, during Period) bitSet {
		q := cacheKey{under, from, during}
		if cache[q] == nil {
			cache[q] = under.activeThroughout(p.clockAtStart(during), during.Until).pingTargets(from)
		}
		return cache[q]
	}
}

func (p *policyPair) technicianName(i int) string { return p.index.dir.Technicians[i].Name }

// senderName returns the name by which a policy refers to a machine as a source.
func (p *policyPair) senderName(i int) string {
	if t := slices.Index(p.index.nodes, i); p.isImagined && t >= 0 {
		return p.technicianName(t)
	}
	return p.index.nameAt(i)
}

// fillCells computes added and removed. dropIneffective removes from r the rights that make no
// difference, because they are allowed under the other policy anyway, or under no policy at all.
func (t *diffTable) fillCells(dropIneffective func(s, o memberClass, r bitSet, other *Compiled, during Period)) {
	split := len(t.pair.before.grants)
	for i, s := range t.subjects {
		edited := s.grants.intersect(t.pair.edited)
		if edited.isEmpty() {
			continue
		}
		for j, o := range t.objects {
			if !edited.overlaps(o.grants) {
				continue
			}

			both := s.grants.intersect(o.grants)
			for _, period := range t.pair.periodsOf(both) {
				old := newSet(len(t.rights.list))
				now := newSet(len(t.rights.list))
				clock := t.pair.clockAtStart(period)
				for g := range both.all() {
					switch {
					case !clock.inPeriod(t.pair.grants[g].Period):
					case g < split:
						old.addAll(t.grantedRights(g, o))
					default:
						now.addAll(t.grantedRights(g, o))
					}
				}

				added := now.without(old)
				removed := old.without(now)
				dropIneffective(s, o, added, t.pair.before, period)
				dropIneffective(s, o, removed, t.pair.after, period)
				t.added = appendCell(t.added, diffCell{i, j, added, period})
				t.removed = appendCell(t.removed, diffCell{i, j, removed, period})
			}
		}
	}
}

// appendCell adds c unless it is empty. If c continues the last cell, it extends that cell's period
// instead.
func appendCell(list []diffCell, c diffCell) []diffCell {
	if c.rights.isEmpty() {
		return list
	}
	if len(list) > 0 && !c.period.From.IsZero() {
		last := &list[len(list)-1]
		samePair := last.subject == c.subject && last.object == c.object
		if samePair && last.period.Until.Equal(c.period.From) && slices.Equal(last.rights, c.rights) {
			last.period.Until = c.period.Until
			return list
		}
	}
	return append(list, c)
}

// grantedRights returns the rights that a grant gives on a class of objects; see verbsOn.
func (t *diffTable) grantedRights(grant int, o memberClass) bitSet {
	out := t.rights.byGrant[grant]
	if t.pair.grants[grant].Consent && t.pair.index.kindAt(o.members[0]) == kindLAN {
		out = slices.Clone(out)
		t.rights.keepOnly(out, func(one right) bool { return !one.verb.Watches() })
	}
	return out
}

// widerClasses maps each class of imagined members to a more general class. Routes map to the
// machines with the same selector, and one customer's members map to the same members in
// anyCustomer. Any other class maps to itself.
func (t *diffTable) widerClasses(classes []memberClass, name func(int) string) []int {
	out := make([]int, len(classes))
	machines := map[string]int{}
	for n, c := range classes {
		for _, i := range c.members {
			if t.pair.index.resourceAt(i) == nil {
				machines[name(i)] = n
			}
		}
	}

	for n, c := range classes {
		out[n] = n
		for _, i := range c.members {
			wider := inAnyCustomer(name(i))
			if r := t.pair.index.resourceAt(i); r != nil {
				wider = r.Name
			}
			if same, ok := machines[wider]; ok && !strings.HasSuffix(name(c.members[0]), anyCustomer) {
				out[n] = same
			}
		}
	}
	return out
}

// dropRedundant removes from t, a table of imagined members, the changes that the table of real
// members or a more general selector already shows.
func (t *diffTable) dropRedundant(members *diffTable) {
	t.added = t.unseenCells(t.added, members.rightsByKey(members.added))
	t.removed = t.unseenCells(t.removed, members.rightsByKey(members.removed))
}

// rightsByKey returns the rights in the cells, under both their exactKey and their looseKey.
func (t *diffTable) rightsByKey(cells []diffCell) map[string]bitSet {
	out := map[string]bitSet{}
	for _, c := range cells {
		if t.isSelfTraffic(c) {
			continue
		}
		for _, key := range []string{t.exactKey(c), t.looseKey(c)} {
			if out[key] == nil {
				out[key] = newSet(len(t.rights.list))
			}
			out[key].addAll(c.rights)
		}
	}
	return out
}

// exactKey identifies a cell by its period, the grants of its subject and the grants of its object.
func (t *diffTable) exactKey(c diffCell) string {
	return t.subjects[c.subject].grants.mapKey() + t.objects[c.object].grants.mapKey() + c.period.String()
}

// looseKey is like exactKey, but ignores the object's grants that do not also select the subject,
// since they do not matter for this pair.
func (t *diffTable) looseKey(c diffCell) string {
	subject := t.subjects[c.subject].grants
	return subject.mapKey() + " " + subject.intersect(t.objects[c.object].grants).mapKey() + c.period.String()
}

// unseenCells returns the cells without the rights that are in seen or in a more general cell.
func (t *diffTable) unseenCells(cells []diffCell, seen map[string]bitSet) []diffCell {
	type pair [2]int
	type cellKey struct {
		pair
		period Period
	}
	rightsAt := make(map[cellKey]bitSet, len(cells))
	for _, c := range cells {
		rightsAt[cellKey{pair{c.subject, c.object}, c.period}] = c.rights
	}

	subjects := t.widerClasses(t.subjects, t.subjectName)
	objects := t.widerClasses(t.objects, t.objectName)
	var out []diffCell
	for _, c := range cells {
		key := t.exactKey(c)
		if c.object == 0 || t.pair.index.zone[t.objects[c.object].members[0]] != "" { // the object is "*", or belongs to a customer
			key = t.looseKey(c)
		}
		rest := c.rights.without(seen[key])

		s := subjects[c.subject]
		o := objects[c.object]
		for _, wider := range []pair{{0, 0}, {0, c.object}, {c.subject, 0}, {s, o}, {s, c.object}, {c.subject, o}} { // the first class has "*"
			if wider != (pair{c.subject, c.object}) {
				rest = rest.without(rightsAt[cellKey{wider, c.period}])
			}
		}
		if !rest.isEmpty() {
			out = append(out, diffCell{c.subject, c.object, rest, c.period})
		}
	}
	return out
}

// isSelfTraffic reports whether a cell is only about one machine's packets to itself, which pass no
// filter.
func (t *diffTable) isSelfTraffic(c diffCell) bool {
	s := t.subjects[c.subject].members
	o := t.objects[c.object].members
	isOneMachine := len(s) == 1 && len(o) == 1 && s[0] == o[0]
	return t.isForPackets() && !t.pair.isImagined && isOneMachine
}

func (t *diffTable) isForPackets() bool { return len(t.rights.list) > 0 && t.rights.list[0].verb == "" }

// changeGroup collects the subjects and objects of the changes that have the same right and period.
type changeGroup struct {
	change   Change
	subjects []int
	objects  map[int]bitSet // by subject
}

// summariseCells converts cells to a short list of changes: classes with the same rights on the
// same objects become one change.
func (t *diffTable) summariseCells(cells []diffCell) []Change {
	var out []Change
	for _, group := range t.groupCells(cells) {
		same := map[string]int{}
		for _, s := range group.subjects {
			objects := slices.Collect(group.objects[s].all())
			if len(objects) == 1 && t.isSelfTraffic(diffCell{subject: s, object: objects[0]}) {
				continue
			}

			key := group.objects[s].mapKey()
			i, known := same[key]
			if !known {
				i = len(out)
				same[key] = i
				c := group.change
				for _, o := range objects {
					c.On = append(c.On, t.memberNames(t.objects[o], t.objectName)...)
				}
				slices.Sort(c.On)
				c.Later = t.pair.isImagined
				out = append(out, c)
			}
			out[i].Who = append(out[i].Who, t.memberNames(t.subjects[s], t.subjectName)...)
		}
	}

	for i := range out {
		slices.Sort(out[i].Who)
	}
	return out
}

// groupCells groups the cells by the description and the period of their rights.
func (t *diffTable) groupCells(cells []diffCell) []*changeGroup {
	var out []*changeGroup
	byDescription := map[string]*changeGroup{}
	groupsOf := map[string][]*changeGroup{} // by rights and period
	for _, c := range cells {
		rightsKey := c.rights.mapKey() + c.period.String()
		if groupsOf[rightsKey] == nil {
			for _, part := range t.rights.asChanges(c.rights) {
				part.Period = c.period
				key := part.Right() + " " + c.period.String()
				if byDescription[key] == nil {
					byDescription[key] = &changeGroup{change: part, objects: map[int]bitSet{}}
					out = append(out, byDescription[key])
				}
				groupsOf[rightsKey] = append(groupsOf[rightsKey], byDescription[key])
			}
		}

		for _, group := range groupsOf[rightsKey] {
			if group.objects[c.subject] == nil {
				group.objects[c.subject] = newSet(len(t.objects))
				group.subjects = append(group.subjects, c.subject)
			}
			group.objects[c.subject].add(c.object)
		}
	}
	return out
}

// memberNames returns the names of a class's members. Among imagined members, "*" comes first and
// stands for the whole class.
func (t *diffTable) memberNames(c memberClass, name func(i int) string) []string {
	var out []string
	for _, i := range c.members {
		word := name(i)
		if t.pair.isImagined && slices.Contains(out, word) {
			continue
		}
		out = append(out, word)
		if t.pair.isImagined && (word == "*" || word == "*"+imaginedIn+anyCustomer) {
			break
		}
	}
	return out
}
