package policy

import (
	"cmp"
	"slices"
	"strings"

	"warren/mesh/identity/osuser"
)

// right is the smallest thing that two policies can differ in: a verb as one
// user, or ports that every rule names whole or not at all.
type right struct {
	verb Verb   // empty for packets
	user string // empty for verbs without one; otherUser is whom no grant names
	ip   Ports  // of packets, and of Forward
	// Of a verb that Watches: that nobody is asked.
	unattended bool
	// Of Control: one direction.
	clipboard Clipboard
	// Of a verb that is Recorded: that it is, in this way. It adds up as a right does.
	record Record
}

// otherUser stands for every OS user that neither policy names. It cannot be
// one.
const otherUser = "*"

// rights are all there are of one kind, and which each grant gives.
type rights struct {
	list  []right
	gives []set // by place in product.grants
}

func newRights(list []right, grants []compiled, given func(g *compiled, one right) bool) rights {
	r := rights{list: list, gives: make([]set, len(grants))}
	for i := range grants {
		r.gives[i] = newSet(len(list))
		for n, one := range list {
			if given(&grants[i], one) {
				r.gives[i].add(n)
			}
		}
	}
	return r
}

func sessionRights(grants []compiled) rights {
	named := []string{osuser.Root}
	for _, g := range grants {
		for _, u := range g.Users {
			if u != otherUser && !slices.Contains(named, u) {
				named = append(named, u)
			}
		}
	}
	slices.Sort(named[1:])
	var list []right
	for _, v := range Verbs() {
		if v == Forward {
			list = append(list, portRights(v, grants, func(g compiled) []Ports { return g.forward })...)
			continue
		}
		if !v.TakesUser() {
			list = append(list, right{verb: v})
			if v.Watches() {
				list = append(list, right{verb: v, unattended: true})
			}
			if v == Control {
				list = append(list, right{verb: v, clipboard: ClipboardIn}, right{verb: v, clipboard: ClipboardOut})
			}
			continue
		}
		list = append(list, right{verb: v, user: otherUser})
		for _, u := range named {
			list = append(list, right{verb: v, user: u})
		}
	}
	if slices.ContainsFunc(grants, func(g compiled) bool { return g.Record != RecordNothing }) {
		list = append(list, recordRights(list)...)
	}
	return newRights(list, grants, func(g *compiled, one right) bool {
		if one.verb == Forward {
			return one.among(g.forward)
		}
		// allowsUser takes otherUser for what it is: any user that need not be named.
		return slices.Contains(g.Verbs, one.verb) && (one.user == "" || allowsUser(g.Users, one.user)) &&
			(!one.unattended || !g.Consent) && g.Clipboard&one.clipboard == one.clipboard && g.Record >= one.record
	})
}

// portRights cuts the ports where any rule begins or ends.
func portRights(verb Verb, grants []compiled, rules func(compiled) []Ports) []right {
	var list []right
	for _, proto := range []Protocol{TCP, UDP} {
		starts := []int{0}
		for _, g := range grants {
			for _, p := range rules(g) {
				if p.Protocol == proto {
					starts = append(starts, int(p.First), int(p.Last)+1)
				}
			}
		}
		slices.Sort(starts)
		starts = slices.Compact(starts)
		for i, first := range starts {
			last := 65535
			if i+1 < len(starts) {
				last = starts[i+1] - 1
			}
			if first <= last {
				list = append(list, right{verb: verb, ip: Ports{proto, uint16(first), uint16(last)}})
			}
		}
	}
	return list
}

func packetRights(grants []compiled) rights {
	list := portRights("", grants, func(g compiled) []Ports { return g.IP })
	list = append(list, right{ip: Ports{Protocol: ICMP}})
	return newRights(list, grants, func(g *compiled, one right) bool { return one.among(g.IP) })
}

// among reports whether one of the rules has the right's ports.
func (r right) among(rules []Ports) bool {
	return slices.ContainsFunc(rules, func(p Ports) bool { return p.contains(r.ip.Protocol, r.ip.First) })
}

// keep removes from s what does not fit.
func (r rights) keep(s set, fits func(right) bool) {
	for i := range s.all() {
		if !fits(r.list[i]) {
			s.remove(i)
		}
	}
}

// words tells a set of rights of one kind as changes without Who and On.
func (r rights) words(s set) []Change {
	var forward []Ports
	var out []Change
	users := map[right][]string{} // by the right without its user
	for i := range s.all() {
		one := r.list[i]
		switch {
		case one.verb == "":
			return []Change{{IP: wholePorts(r.ports(s, ""))}}
		case one.verb == Forward:
			if forward == nil {
				forward = r.ports(s, Forward)
				out = joinVerb(out, forwardRight(forward), nil, nil)
			}
		case one.unattended && s.has(i-1): // told with the verb itself
		case one.user == "":
			out = joinVerb(out, r.word(s, i), nil, nil)
		default:
			key := right{verb: one.verb, record: one.record}
			users[key] = append(users[key], one.user)
		}
	}
	for record := RecordNothing; record <= RecordRequired; record++ {
		for _, v := range Verbs() {
			key := right{verb: v, record: record}
			if as, ok := users[key]; ok {
				out = joinVerb(out, string(v)+record.suffix(), as, r.except(key, as))
			}
		}
	}
	return out
}

// ports are those of the rights in s that have the verb.
func (r rights) ports(s set, verb Verb) (out []Ports) {
	for i := range s.all() {
		if r.list[i].verb == verb {
			out = appendPorts(out, r.list[i].ip)
		}
	}
	return out
}

// word is what a policy calls the right at i of s, which takes no user.
func (r rights) word(s set, i int) string {
	one := r.list[i]
	switch {
	case one.record != RecordNothing:
		return string(one.verb) + one.record.suffix()
	case one.unattended:
		return string(one.verb) + " unattended"
	case one.clipboard != 0:
		return "clipboard " + one.clipboard.String()
	case one.verb.Watches() && !s.has(i+1):
		return string(one.verb) + " by consent"
	}
	return string(one.verb)
}

// except are the users that "*" would mean and that are not among as.
func (r rights) except(of right, as []string) []string {
	if !slices.Contains(as, otherUser) {
		return nil
	}
	var out []string
	for _, one := range r.list {
		if one.verb == of.verb && one.record == of.record && osuser.CoveredByAny(one.user) && !slices.Contains(as, one.user) {
			out = append(out, one.user)
		}
	}
	return out
}

// joinVerb adds a verb to the change that has the same users.
func joinVerb(list []Change, v string, users, except []string) []Change {
	if slices.Contains(users, otherUser) { // it means the named ones too, if it covers them
		users = slices.DeleteFunc(users, func(u string) bool { return u != otherUser && osuser.CoveredByAny(u) })
	}
	for i, c := range list {
		if slices.Equal(c.Users, users) && slices.Equal(c.Except, except) {
			list[i].Verbs = append(c.Verbs, v)
			return list
		}
	}
	return append(list, Change{Verbs: []string{v}, Users: users, Except: except})
}

// appendPorts adds ports that come in rising order, joined where they touch.
func appendPorts(list []Ports, p Ports) []Ports {
	if n := len(list) - 1; n >= 0 && list[n].Protocol == p.Protocol && int(p.First) <= int(list[n].Last)+1 {
		list[n].Last = max(list[n].Last, p.Last)
		return list
	}
	return append(list, p)
}

// wholePorts says "*" where that is what the ports are.
func wholePorts(list []Ports) []Ports {
	if slices.Equal(list, append(allPorts(), Ports{Protocol: ICMP})) {
		return []Ports{{Protocol: Any}}
	}
	return list
}

// Right tells what a change is about, without who and where: "shell, files as
// support", "tcp:22".
func (c Change) Right() string {
	if c.IP != nil {
		return join(c.IP, Ports.String)
	}
	out := strings.Join(c.Verbs, ", ")
	if len(c.Users) == 0 {
		return out
	}
	out += " as " + join(c.Users, userPhrase)
	if len(c.Except) > 0 {
		out += " except " + strings.Join(c.Except, ", ")
	}
	return out
}

func userPhrase(user string) string {
	return cmp.Or(map[string]string{otherUser: "any user but root"}[user], user)
}
