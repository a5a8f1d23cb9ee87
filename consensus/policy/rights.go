package policy

import (
	"cmp"
	"slices"
	"strings"

	"warren/mesh/identity/osuser"
)

// To compare two policies, their grants are broken down into atomic rights, which are numbered in a
// catalog. What a policy allows is then a bit set, and the difference is a set subtraction.
// asChanges turns such a difference back into words. Rights are about packets or about "verbs", the
// things that technicians do in sessions, such as shell or view.

// right is the smallest unit in which two policies can differ: a verb as one user, or a range of
// ports that every rule covers either fully or not at all.
type right struct {
	verb Verb   // empty for packets
	user string // empty for verbs that take no user; see otherUser
	ip   Ports  // for packets, and for Forward
	// unattended marks the right to use View or Control without consent.
	unattended bool
	// clipboard is one direction of the clipboard, for Control.
	clipboard Clipboard
	// record is the recording mode of a verb. It adds up over grants as a right does.
	record Record
	// block marks the right to block the keyboard and mouse, for Control.
	block bool
	// withoutNotice marks the right to use View or Control while the notice is not shown.
	withoutNotice bool
}

// otherUser stands for every OS user that neither policy names. No real user can have this name.
const otherUser = "*"

// rightCatalog lists all rights of one kind (sessions or packets), and which of them each grant
// gives. A set of rights holds indexes in list.
type rightCatalog struct {
	list    []right
	byGrant []bitSet // for each grant of the two policies
}

func newRightCatalog(list []right, grants []compiledGrant, given func(g *compiledGrant, one right) bool) rightCatalog {
	r := rightCatalog{list: list, byGrant: make([]bitSet, len(grants))}
	for i := range grants {
		r.byGrant[i] = newSet(len(list))
		for n, one := range list {
			if given(&grants[i], one) {
				r.byGrant[i].add(n)
			}
		}
	}
	return r
}

// sessionRights lists the rights to verbs. An unattended right directly follows its plain verb.
func sessionRights(grants []compiledGrant) rightCatalog {
	// Collect the OS users that need a right of their own.
	named := []string{osuser.Root}
	for _, g := range grants {
		for _, u := range g.Users {
			if u != otherUser && !slices.Contains(named, u) {
				named = append(named, u)
			}
		}
	}
	slices.Sort(named[1:])

	// List the variants of each verb: by port, by consent and clipboard, or by user.
	var list []right
	for _, v := range Verbs() {
		if v == Forward {
			list = append(list, portRights(v, grants, func(g compiledGrant) []Ports { return g.forward })...)
			continue
		}
		if !v.TakesUser() {
			list = append(list, right{verb: v})
			if showsScreen := v.Watches(); showsScreen {
				list = append(list, right{verb: v, unattended: true}, right{verb: v, withoutNotice: true})
			}
			if v == Control {
				list = append(list, right{verb: v, clipboard: ClipboardIn}, right{verb: v, clipboard: ClipboardOut}, right{verb: v, block: true})
			}
			continue
		}
		list = append(list, right{verb: v, user: otherUser})
		for _, u := range named {
			list = append(list, right{verb: v, user: u})
		}
	}
	if slices.ContainsFunc(grants, func(g compiledGrant) bool { return g.Record != RecordNothing }) {
		list = append(list, recordRights(list)...)
	}

	return newRightCatalog(list, grants, func(g *compiledGrant, one right) bool {
		if one.verb == Forward {
			return one.coveredBy(g.forward)
		}
		if !slices.Contains(g.Verbs, one.verb) {
			return false
		}
		// allowsUser rightly treats otherUser as a user who need not be named.
		if one.user != "" && !allowsUser(g.Users, one.user) {
			return false
		}
		if (one.unattended && g.Consent) || (one.block && !g.Block) || (one.withoutNotice && !g.NoticeOptional) {
			return false
		}
		return g.Clipboard&one.clipboard == one.clipboard && g.Record >= one.record
	})
}

// portRights splits the ports into ranges wherever a rule begins or ends, and returns a right for
// each.
func portRights(verb Verb, grants []compiledGrant, rules func(compiledGrant) []Ports) []right {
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

func packetRights(grants []compiledGrant) rightCatalog {
	list := portRights("", grants, func(g compiledGrant) []Ports { return g.IP })
	list = append(list, right{ip: Ports{Protocol: ICMP}})
	return newRightCatalog(list, grants, func(g *compiledGrant, one right) bool { return one.coveredBy(g.IP) })
}

// coveredBy reports whether one of the rules includes the right's ports.
func (r right) coveredBy(rules []Ports) bool {
	return slices.ContainsFunc(rules, func(p Ports) bool { return p.contains(r.ip.Protocol, r.ip.First) })
}

// keepOnly removes from s the rights for which fits returns false.
func (r rightCatalog) keepOnly(s bitSet, fits func(right) bool) {
	for i := range s.all() {
		if !fits(r.list[i]) {
			s.remove(i)
		}
	}
}

// asChanges describes a set of rights for people. The caller fills in who has them, and on what.
func (r rightCatalog) asChanges(s bitSet) []Change {
	var forward []Ports
	var out []Change
	users := map[right][]string{} // by the right without its user
	for i := range s.all() {
		one := r.list[i]
		switch {
		case one.verb == "": // a catalog of packets, so one change covers the whole set
			return []Change{{IP: collapseAllPorts(r.portsOf(s, ""))}}
		case one.verb == Forward:
			if forward == nil {
				forward = r.portsOf(s, Forward)
				out = joinVerb(out, forwardRight(forward), nil, nil)
			}
		case one.unattended && s.has(i-1): // reported together with the plain verb
		case one.user == "":
			out = joinVerb(out, r.describeRight(s, i), nil, nil)
		default:
			key := right{verb: one.verb, record: one.record}
			users[key] = append(users[key], one.user)
		}
	}

	// Add the verbs that take a user, each with all its users.
	for record := RecordNothing; record <= RecordRequired; record++ {
		for _, v := range Verbs() {
			key := right{verb: v, record: record}
			if names, ok := users[key]; ok {
				out = joinVerb(out, string(v)+record.verbSuffix(), names, r.exceptedUsers(key, names))
			}
		}
	}
	return out
}

// portsOf returns the ports of the rights in s that have the verb.
func (r rightCatalog) portsOf(s bitSet, verb Verb) (out []Ports) {
	for i := range s.all() {
		if r.list[i].verb == verb {
			out = appendPorts(out, r.list[i].ip)
		}
	}
	return out
}

// describeRight returns the name of the right i of the set s. The right must take no user.
func (r rightCatalog) describeRight(s bitSet, i int) string {
	one := r.list[i]
	switch {
	case one.record != RecordNothing:
		return string(one.verb) + one.record.verbSuffix()
	case one.unattended:
		return string(one.verb) + " unattended"
	case one.withoutNotice:
		return string(one.verb) + " without the notice"
	case one.block:
		return string(one.verb) + " with input blocked"
	case one.clipboard != 0:
		return "clipboard " + one.clipboard.String()
	case one.verb.Watches() && !s.has(i+1): // a screen verb without its unattended right, which is next in the list
		return string(one.verb) + " by consent"
	}
	return string(one.verb)
}

// exceptedUsers returns the named users that "*" would cover but that are missing from users. It
// returns nil if users lacks "*".
func (r rightCatalog) exceptedUsers(base right, users []string) []string {
	if !slices.Contains(users, otherUser) {
		return nil
	}

	var out []string
	for _, one := range r.list {
		sameRight := one.verb == base.verb && one.record == base.record
		if sameRight && osuser.CoveredByAny(one.user) && !slices.Contains(users, one.user) {
			out = append(out, one.user)
		}
	}
	return out
}

// joinVerb adds a verb to the change that has the same users, or else appends a new change.
func joinVerb(list []Change, v string, users, except []string) []Change {
	if slices.Contains(users, otherUser) { // the users that "*" covers need not be listed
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

// appendPorts appends ranges that come in ascending order, and merges those that touch.
func appendPorts(list []Ports, p Ports) []Ports {
	if n := len(list) - 1; n >= 0 && list[n].Protocol == p.Protocol && int(p.First) <= int(list[n].Last)+1 {
		list[n].Last = max(list[n].Last, p.Last)
		return list
	}
	return append(list, p)
}

// collapseAllPorts returns the single rule "*" if list covers all ports and ICMP, and list
// otherwise.
func collapseAllPorts(list []Ports) []Ports {
	if slices.Equal(list, append(allPorts(), Ports{Protocol: ICMP})) {
		return []Ports{{Protocol: Any}}
	}
	return list
}

// Right describes the right of a change, without Who and On: "shell, files as support" or "tcp:22".
func (c Change) Right() string {
	if c.IP != nil {
		return joinWithCommas(c.IP, Ports.String)
	}

	out := strings.Join(c.Verbs, ", ")
	if len(c.Users) == 0 {
		return out
	}
	out += " as " + joinWithCommas(c.Users, userPhrase)
	if len(c.Except) > 0 {
		out += " except " + strings.Join(c.Except, ", ")
	}
	return out
}

func userPhrase(user string) string {
	return cmp.Or(map[string]string{otherUser: "any user but root"}[user], user)
}
