package policy

import (
	"slices"
	"strings"
)

// table is how the rights of one kind changed, by pairs of classes.
type table struct {
	p                 *product
	rights            rights
	subjects, objects []class
	who, on           func(i int) string
	added, removed    []cell
}

// cell is what changed between one class of subjects and one of objects.
type cell struct {
	subject, object int
	rights          set
	period          Period
}

// sessions is what technicians may do on machines.
func (p *product) sessions() *table {
	t := &table{p: p, rights: sessionRights(p.grants), who: p.technician, on: p.x.name}
	all := func(int) string { return "" }
	t.subjects = classes(fullSet(len(p.x.dir.Technicians)), p.speaking(len(p.x.dir.Technicians), func(g *compiled) set { return g.people }), all)
	t.objects = classes(p.targets(), p.speaking(p.x.size, func(g *compiled) set { return g.targets }), p.nature)
	t.fill(func(_, o class, r set, _ *Compiled, _ Period) {
		if n := p.x.nature(o.members[0]); n != managed {
			t.rights.keep(r, func(one right) bool { return n.takes(one.verb) && (n != byod || !one.unattended) })
		}
	})
	return t
}

// packets is what machines may send to machines.
func (p *product) packets() *table {
	t := &table{p: p, rights: packetRights(p.grants), who: p.sender, on: p.x.name}
	senders := p.speaking(p.x.size, func(g *compiled) set { return g.senders })
	receivers := p.speaking(p.x.size, func(g *compiled) set { return g.receivers })
	nodes := p.speaking(p.x.size, func(g *compiled) set { return g.nodes })
	meeting := func(i int) string { return p.meeting(i, senders, receivers, nodes) }
	t.subjects, t.objects = classes(fullSet(p.x.size), senders, meeting), classes(p.targets(), receivers, meeting)
	pings := p.pings()
	icmp := slices.Index(t.rights.list, right{ip: Ports{Protocol: ICMP}})
	t.fill(func(s, o class, r set, other *Compiled, during Period) {
		if p.later || r.empty() {
			return
		}
		a := s.members[0]
		b := o.members[len(o.members)-1]
		if a == b {
			a = s.members[len(s.members)-1]
		}
		if p.x.exits.has(b) && !p.x.exitUsers.has(a) {
			clear(r)
		} else if r.has(icmp) && pings(other, a, during).has(b) {
			r.remove(icmp)
		}
	})
	return t
}

// pings gives a function that tells, and remembers, whom a machine may ping under one of the
// policies throughout a period.
func (p *product) pings() func(under *Compiled, from int, during Period) set {
	type question struct {
		under  *Compiled
		from   int
		during Period
	}
	known := map[question]set{}
	return func(under *Compiled, from int, during Period) set {
		q := question{under, from, during}
		if known[q] == nil {
			known[q] = under.throughout(p.start(during), during.Until).pings(from)
		}
		return known[q]
	}
}

func (p *product) technician(i int) string { return p.x.dir.Technicians[i].Name }

// sender names a machine as a policy does.
func (p *product) sender(i int) string {
	if t := slices.Index(p.x.nodes, i); p.later && t >= 0 {
		return p.technician(t)
	}
	return p.x.name(i)
}

// fill computes added and removed. above takes from r what stands above the
// policies: what is allowed under the other one anyway, or under none.
func (t *table) fill(above func(s, o class, r set, other *Compiled, during Period)) {
	split := len(t.p.before.grants)
	for i, s := range t.subjects {
		edited := s.in.both(t.p.edited)
		if edited.empty() {
			continue
		}
		for j, o := range t.objects {
			if !edited.meets(o.in) {
				continue
			}
			both := s.in.both(o.in)
			for _, period := range t.p.periods(both) {
				old := newSet(len(t.rights.list))
				now := newSet(len(t.rights.list))
				clock := t.p.start(period)
				for g := range both.all() {
					switch {
					case !clock.in(t.p.grants[g].Period):
					case g < split:
						old.join(t.gives(g, o))
					default:
						now.join(t.gives(g, o))
					}
				}
				added := now.without(old)
				removed := old.without(now)
				above(s, o, added, t.p.before, period)
				above(s, o, removed, t.p.after, period)
				t.added = appendCell(t.added, cell{i, j, added, period})
				t.removed = appendCell(t.removed, cell{i, j, removed, period})
			}
		}
	}
}

// appendCell adds c unless it is empty. Where it continues the last one, that grows instead.
func appendCell(list []cell, c cell) []cell {
	if c.rights.empty() {
		return list
	}
	if len(list) > 0 && !c.period.From.IsZero() {
		last := &list[len(list)-1]
		if last.subject == c.subject && last.object == c.object && last.period.Until.Equal(c.period.From) && slices.Equal(last.rights, c.rights) {
			last.period.Until = c.period.Until
			return list
		}
	}
	return append(list, c)
}

// gives are the rights that a grant gives on a class of objects, see verbsOn.
func (t *table) gives(grant int, o class) set {
	out := t.rights.gives[grant]
	if t.p.grants[grant].Consent && t.p.x.nature(o.members[0]) == lan {
		out = slices.Clone(out)
		t.rights.keep(out, func(one right) bool { return !one.verb.Watches() })
	}
	return out
}

// namesakes gives for each class of imagined routes that of the imagined machines with the same
// selectors, for each of one customer's members that of any customer's, and for any other class
// itself.
func (t *table) namesakes(classes []class, name func(int) string) []int {
	out := make([]int, len(classes))
	machines := map[string]int{}
	for n, c := range classes {
		for _, i := range c.members {
			if t.p.x.resource(i) == nil {
				machines[name(i)] = n
			}
		}
	}
	for n, c := range classes {
		out[n] = n
		for _, i := range c.members {
			wider := inAnyCustomer(name(i))
			if r := t.p.x.resource(i); r != nil {
				wider = r.Name
			}
			if same, ok := machines[wider]; ok && !strings.HasSuffix(name(c.members[0]), anyCustomer) {
				out[n] = same
			}
		}
	}
	return out
}

// forget takes from what would change for those who join later what the
// members show already, or a more general selector.
func (t *table) forget(members *table) {
	t.added = t.unseen(t.added, members.seen(members.added))
	t.removed = t.unseen(t.removed, members.seen(members.removed))
}

// seen gives the rights that members gained or lost, see exactly and anywhere.
func (t *table) seen(cells []cell) map[string]set {
	out := map[string]set{}
	for _, c := range cells {
		if t.self(c) {
			continue
		}
		for _, key := range []string{t.exactly(c), t.anywhere(c)} {
			if out[key] == nil {
				out[key] = newSet(len(t.rights.list))
			}
			out[key].join(c.rights)
		}
	}
	return out
}

// exactly names the grants that speak of subject and of object.
func (t *table) exactly(c cell) string {
	return t.subjects[c.subject].in.key() + t.objects[c.object].in.key() + c.period.String()
}

// anywhere names the grants that speak of subject, and of subject and object
// together: the object may be special in ways that do not matter here.
func (t *table) anywhere(c cell) string {
	subject := t.subjects[c.subject].in
	return subject.key() + " " + subject.both(t.objects[c.object].in).key() + c.period.String()
}

func (t *table) unseen(cells []cell, seen map[string]set) []cell {
	type pair [2]int
	type when struct {
		pair
		period Period
	}
	at := make(map[when]set, len(cells))
	for _, c := range cells {
		at[when{pair{c.subject, c.object}, c.period}] = c.rights
	}
	subjects := t.namesakes(t.subjects, t.who)
	objects := t.namesakes(t.objects, t.on)
	var out []cell
	for _, c := range cells {
		key := t.exactly(c)
		if c.object == 0 || t.p.x.zone[t.objects[c.object].members[0]] != "" { // "*", or a customer's
			key = t.anywhere(c)
		}
		rest := c.rights.without(seen[key])
		s := subjects[c.subject]
		o := objects[c.object]
		for _, wider := range []pair{{0, 0}, {0, c.object}, {c.subject, 0}, {s, o}, {s, c.object}, {c.subject, o}} { // the first class has "*"
			if wider != (pair{c.subject, c.object}) {
				rest = rest.without(at[when{wider, c.period}])
			}
		}
		if !rest.empty() {
			out = append(out, cell{c.subject, c.object, rest, c.period})
		}
	}
	return out
}

// self reports whether a cell is about one machine alone: its packets to itself
// pass no filter.
func (t *table) self(c cell) bool {
	s := t.subjects[c.subject].members
	o := t.objects[c.object].members
	return t.packets() && !t.p.later && len(s) == 1 && len(o) == 1 && s[0] == o[0]
}

func (t *table) packets() bool { return len(t.rights.list) > 0 && t.rights.list[0].verb == "" }

// line is one change as it grows.
type line struct {
	change   Change
	subjects []int
	objects  map[int]set // by subject
}

// changes writes cells down with few words: classes with the same rights on
// the same objects become one change.
func (t *table) changes(cells []cell) []Change {
	var out []Change
	for _, l := range t.lines(cells) {
		same := map[string]int{}
		for _, s := range l.subjects {
			objects := slices.Collect(l.objects[s].all())
			if len(objects) == 1 && t.self(cell{subject: s, object: objects[0]}) {
				continue
			}
			key := l.objects[s].key()
			i, known := same[key]
			if !known {
				i = len(out)
				same[key] = i
				c := l.change
				for _, o := range objects {
					c.On = append(c.On, t.words(t.objects[o], t.on)...)
				}
				slices.Sort(c.On)
				c.Later = t.p.later
				out = append(out, c)
			}
			out[i].Who = append(out[i].Who, t.words(t.subjects[s], t.who)...)
		}
	}
	for i := range out {
		slices.Sort(out[i].Who)
	}
	return out
}

// lines sorts what changed by the words it is told in.
func (t *table) lines(cells []cell) []*line {
	var out []*line
	at := map[string]*line{}
	told := map[string][]*line{} // by rights and period
	for _, c := range cells {
		what := c.rights.key() + c.period.String()
		if told[what] == nil {
			for _, part := range t.rights.words(c.rights) {
				part.Period = c.period
				key := part.Right() + " " + c.period.String()
				if at[key] == nil {
					at[key] = &line{change: part, objects: map[int]set{}}
					out = append(out, at[key])
				}
				told[what] = append(told[what], at[key])
			}
		}
		for _, l := range told[what] {
			if l.objects[c.subject] == nil {
				l.objects[c.subject] = newSet(len(t.objects))
				l.subjects = append(l.subjects, c.subject)
			}
			l.objects[c.subject].add(c.object)
		}
	}
	return out
}

// words are the members of a class. Among imagined ones "*", which comes first,
// stands for all.
func (t *table) words(c class, name func(i int) string) []string {
	var out []string
	for _, i := range c.members {
		word := name(i)
		if t.p.later && slices.Contains(out, word) {
			continue
		}
		out = append(out, word)
		if t.p.later && (word == "*" || word == "*"+imaginedIn+anyCustomer) {
			break
		}
	}
	return out
}
