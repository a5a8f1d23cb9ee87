package policy

import (
	"slices"
	"strings"
)

// Two policies are compared in a table. Its rows are "subjects" (who has a right), and its columns
// "objects" (on what). Each row or column is a class of members that the same grants select, and a
// cell holds the rights that differ. fillCells computes the cells, and summariseCells turns them
// into a list for people.
//
// One table is made for the real members, and one for "imagined" members: stand-ins for those that
// join later, each named after a selector, such as "*" or "tag:web in customer:acme".

// diffTable holds the differences between two policies in one kind of right: sessions or packets.
type diffTable struct {
	pair                    *policyPair
	rights                  rightCatalog // numbers all rights of this kind
	subjects, objects       []memberClass
	subjectName, objectName func(i int) string
	added, removed          []diffCell
}

// diffCell holds the rights that changed between one class of subjects and one class of objects.
type diffCell struct {
	subject, object int    // indexes in diffTable.subjects and diffTable.objects
	rights          bitSet // indexes in diffTable.rights
	period          Period
}

// diffSessions compares what technicians may do on machines.
func (p *policyPair) diffSessions() *diffTable {
	t := &diffTable{pair: p, rights: sessionRights(p.grants), subjectName: p.technicianName, objectName: p.index.nameAt}
	technicians := len(p.index.dir.Technicians)
	grantsByTechnician := p.grantsByPosition(technicians, func(g *compiledGrant) bitSet { return g.technicians })
	t.subjects = groupIntoClasses(fullSet(technicians), grantsByTechnician, p.technicianKey)
	grantsByTarget := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.targets })
	t.objects = groupIntoClasses(p.targetPositions(), grantsByTarget, p.sessionTargetKey)

	// Drop the rights that the kind of object rules out, such as unattended use of a private
	// machine.
	t.fillCells(func(_, o memberClass, r bitSet, _ *Compiled, _ Period) {
		if kind := p.index.kindAt(o.members[0]); kind != kindManaged {
			t.rights.keepOnly(r, func(one right) bool { return kind.supportsVerb(one.verb) && (kind != kindBYOD || !one.unattended) })
			t.rights.keepOnly(r, func(one right) bool { return !one.block || kind.canBlock() })
			t.rights.keepOnly(r, func(one right) bool { return !one.withoutNotice || kind.canSkipNotice() })
		}
	})
	return t
}

// diffPackets compares what machines may send to each other.
func (p *policyPair) diffPackets() *diffTable {
	t := &diffTable{pair: p, rights: packetRights(p.grants), subjectName: p.senderName, objectName: p.index.nameAt}
	senders := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.senders })
	receivers := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.receivers })
	nodes := p.grantsByPosition(p.index.size, func(g *compiledGrant) bitSet { return g.technicianNodes })
	peeringKey := func(i int) string { return p.peeringKey(i, senders, receivers, nodes) }
	t.subjects = groupIntoClasses(fullSet(p.index.size), senders, peeringKey)
	t.objects = groupIntoClasses(p.targetPositions(), receivers, peeringKey)

	pings := p.cachedPingTargets()
	icmp := slices.Index(t.rights.list, right{ip: Ports{Protocol: ICMP}})
	t.fillCells(func(s, o memberClass, rights bitSet, other *Compiled, during Period) {
		if p.isImagined || rights.isEmpty() {
			return
		}

		// One pair of members, distinct if possible, stands for the two classes.
		sender := s.members[0]
		receiver := o.members[len(o.members)-1]
		if sender == receiver {
			sender = s.members[len(s.members)-1]
		}
		// Ignore an internet exit that the sender can never use, and ICMP if the other policy
		// implies pings anyway.
		if p.index.exits.has(receiver) && !p.index.exitUsers.has(sender) {
			clear(rights)
		} else if rights.has(icmp) && pings(other, sender, during).has(receiver) {
			rights.remove(icmp)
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
	if t := slices.Index(p.index.technicianNodes, i); p.isImagined && t >= 0 {
		return p.technicianName(t)
	}
	return p.index.nameAt(i)
}

// fillCells computes added and removed. dropIneffective removes from its set the rights that make
// no difference, because they are allowed under the other policy anyway, or under no policy at all.
func (t *diffTable) fillCells(dropIneffective func(subject, object memberClass, r bitSet, other *Compiled, during Period)) {
	firstNewGrant := len(t.pair.before.grants) // pair.grants has the old policy's grants, then the new one's
	for i, subject := range t.subjects {
		// A cell can differ only if a grant that one policy lacks selects both of its classes.
		edited := subject.grants.intersect(t.pair.edited)
		if edited.isEmpty() {
			continue
		}
		for j, object := range t.objects {
			if !edited.overlaps(object.grants) {
				continue
			}

			// Add up each policy's rights, for each period in which none of these grants begins or
			// ends.
			commonGrants := subject.grants.intersect(object.grants)
			for _, period := range t.pair.periodsOf(commonGrants) {
				oldRights := newSet(len(t.rights.list))
				newRights := newSet(len(t.rights.list))
				clock := t.pair.clockAtStart(period)
				for g := range commonGrants.all() {
					switch {
					case !clock.inPeriod(t.pair.grants[g].Period):
						continue
					case g < firstNewGrant:
						oldRights.addAll(t.grantedRights(g, subject, object))
					default:
						newRights.addAll(t.grantedRights(g, subject, object))
					}
				}

				added := newRights.without(oldRights)
				removed := oldRights.without(newRights)
				dropIneffective(subject, object, added, t.pair.before, period)
				dropIneffective(subject, object, removed, t.pair.after, period)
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

// grantedRights returns the rights that a grant gives one class on another. Nobody can consent at
// a LAN host, so a grant that needs consent gives no access to the screen there.
func (t *diffTable) grantedRights(grant int, s, o memberClass) bitSet {
	out := t.rights.byGrant[grant]
	g := &t.pair.grants[grant]
	switch {
	case g.Consent && t.pair.index.kindAt(o.members[0]) == kindLAN:
		out = slices.Clone(out)
		t.rights.keepOnly(out, func(one right) bool { return !one.verb.Watches() })
	case !t.isForPackets() && t.pair.index.isWithheld(g, s.members[0], o.members[0]):
		out = slices.Clone(out)
		t.rights.keepOnly(out, right.survivesWithholding)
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
	const everyone = 0 // the index of the class that has "*"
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
		// Subtract the rights that the real members show.
		key := t.exactKey(c)
		if c.object == everyone || t.pair.index.zone[t.objects[c.object].members[0]] != "" { // the object is "*", or belongs to a customer
			key = t.looseKey(c)
		}
		rest := c.rights.without(seen[key])

		// Subtract the rights of the cells with a more general subject, object or both.
		widerSubject := subjects[c.subject]
		widerObject := objects[c.object]
		for _, wider := range []pair{
			{everyone, everyone},
			{everyone, c.object},
			{c.subject, everyone},
			{widerSubject, widerObject},
			{widerSubject, c.object},
			{c.subject, widerObject},
		} {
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
		indexByObjects := map[string]int{}
		for _, s := range group.subjects {
			objects := slices.Collect(group.objects[s].all())
			if len(objects) == 1 && t.isSelfTraffic(diffCell{subject: s, object: objects[0]}) {
				continue
			}

			key := group.objects[s].mapKey()
			i, known := indexByObjects[key]
			if !known {
				i = len(out)
				indexByObjects[key] = i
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
		memberName := name(i)
		if t.pair.isImagined && slices.Contains(out, memberName) {
			continue
		}
		out = append(out, memberName)
		if t.pair.isImagined && (memberName == "*" || memberName == "*"+imaginedIn+anyCustomer) {
			break
		}
	}
	return out
}
