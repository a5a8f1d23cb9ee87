package policy

import (
	"encoding/binary"
	"fmt"
	"slices"

	"warren/mesh/identity"
)

// Change is a right that one of two policies gives and the other does not: all
// in Who have it on all in On. It has Verbs or IP.
type Change struct {
	// Who are names of technicians, or with IP of machines; On are names of
	// machines. Resources are among them as their String says. Where Later is set
	// both are selectors as in a policy and stand for whoever joins under them.
	Who, On []string
	// Verbs are a policy's, and what it says of them: "view by consent", "view
	// unattended" where only that it need no consent changes, "clipboard in",
	// "forward tcp:80 udp:53" where it is not every port. "register:read" and "register:write"
	// stand alone, and On then has customers as selectors, or "*".
	// Users are as whom, where a verb takes one; "*" is any but those who must be
	// named (package osuser) and those in Except.
	Verbs         []string
	Users, Except []string
	IP            []Ports
	Later         bool
	// Period is when the policies differ in this. It has no From where they do so now.
	Period Period
}

// Comparison is how what two policies allow differs. Both lists are empty
// where the texts differ and the meaning does not.
type Comparison struct {
	// Allowed is what the second policy allows and the first did not, Denied
	// the other way round.
	Allowed, Denied []Change
}

// Compare evaluates both policies, of which either may be nil, over every
// technician, machine, verb, OS user and port, and says where the answers
// differ. It does so twice: for the members in dir, and for members there might
// be, one for each selector in either policy. Rights only add up, so whoever
// joins later has no more than the sum of what those have: a policy that widens
// nothing now and for them never does. Routes are imagined only where dir has
// resources: CompareMembers shows what the first one opens.
//
// It looks at the time from dir.Clock on, period by period. That peers may ping each other follows from other rights and is no change of
// its own.
func Compare(before, after *Policy, dir Directory) Comparison {
	if before == nil {
		before = &Policy{}
	}
	if after == nil {
		after = &Policy{}
	}
	now := newProduct(before, after, dir)
	imagined := possible(before, after)
	imagined.Clock = dir.Clock
	if len(dir.Resources) > 0 {
		imagined = imagined.withRoutes(now.x, slices.Concat(before.Grants, after.Grants))
	}
	later := newProduct(before, after, imagined)
	later.later = true
	var out Comparison
	for _, kind := range []func(*product) *table{(*product).sessions, (*product).packets} {
		here := kind(now)
		there := kind(later)
		there.forget(here)
		for _, t := range []*table{here, there} {
			out.Allowed = append(out.Allowed, t.changes(t.added)...)
			out.Denied = append(out.Denied, t.changes(t.removed)...)
		}
	}
	out.addRegister(now, later)
	return out
}

// CompareMembers is Compare for one policy and two states of the same members,
// which may differ in names, tags, roles, sites and customers but not in who owns a machine or is
// a controller. Resources may also come and go. It uses the names in before.
func CompareMembers(p *Policy, before, after Directory) Comparison {
	if p == nil {
		return Comparison{}
	}
	at := make(map[identity.NodeID]int, len(after.Devices))
	for i := range after.Devices {
		at[after.Devices[i].ID] = i
	}
	aligned := Directory{Devices: make([]Device, 0, len(before.Devices)), Technicians: before.Technicians, Clock: before.Clock}
	for _, d := range before.Devices {
		if i, ok := at[d.ID]; ok {
			d = after.Devices[i]
		}
		aligned.Devices = append(aligned.Devices, d)
	}
	all := before
	before.Resources, aligned.Resources, all.Resources = alignResources(before.Resources, after.Resources)
	now := productOf(newIndex(all), compileOn(p, newIndex(before)), compileOn(p, newIndex(aligned)))
	var out Comparison
	for _, t := range []*table{now.sessions(), now.packets()} {
		out.Allowed = append(out.Allowed, t.changes(t.added)...)
		out.Denied = append(out.Denied, t.changes(t.removed)...)
	}
	out.addRegister(now)
	return out
}

// product is two policies over one directory, or one over two of the same
// members.
type product struct {
	x      *index
	before *Compiled
	after  *Compiled
	grants []compiled // of both, the older first
	// edited are the grants that the other policy does not have. Only where one
	// of them speaks can an answer differ.
	edited set
	later  bool
}

func newProduct(before, after *Policy, dir Directory) *product {
	x := newIndex(dir)
	return productOf(x, compileOn(before, x), compileOn(after, x))
}

func productOf(x *index, before, after *Compiled) *product {
	p := &product{x: x, before: before, after: after}
	p.grants = slices.Concat(p.before.grants, p.after.grants)
	p.edited = newSet(len(p.grants))
	split := len(p.before.grants)
	keys := make([]string, len(p.grants))
	sides := map[string]int{}
	for i := range p.grants {
		keys[i] = p.grants[i].key()
		if i < split {
			sides[keys[i]] |= 1
		} else {
			sides[keys[i]] |= 2
		}
	}
	for i, key := range keys {
		if sides[key] != 3 {
			p.edited.add(i)
		}
	}
	return p
}

// key is equal for two grants that give the same to the same on the same, at the same time.
func (g *compiled) key() string {
	return fmt.Sprintf("%d %t %d %d %q %v %s.", g.verbs, g.Consent, g.Clipboard, g.Record, g.Users, g.IP, g.Period) +
		g.targets.key() + g.receivers.key() + g.people.key() + g.senders.key()
}

// class is members whom no grant of either policy tells apart.
type class struct {
	in      set // the grants that speak of them, by place in product.grants
	members []int
}

// speaking gives for each of n positions the grants that have it in one of their sets.
func (p *product) speaking(n int, in func(g *compiled) set) []set {
	out := make([]set, n)
	for i := range out {
		out[i] = newSet(len(p.grants))
	}
	for g := range p.grants {
		for i := range in(&p.grants[g]).all() {
			out[i].add(g)
		}
	}
	return out
}

// classes sorts positions by what speaks of them, and apart.
func classes(positions set, speaking []set, apart func(i int) string) []class {
	var out []class
	at := map[string]int{}
	for i := range positions.all() {
		speaks := speaking[i]
		key := speaks.key() + apart(i)
		j, known := at[key]
		if !known {
			j = len(out)
			at[key] = j
			out = append(out, class{in: speaks})
		}
		out[j].members = append(out[j].members, i)
	}
	return out
}

// targets are the positions that are looked at as targets.
func (p *product) targets() set {
	out := fullSet(p.x.size)
	if p.later { // the machines of imagined technicians are none
		for _, node := range p.x.nodes {
			out.remove(node)
		}
	}
	return out
}

func (p *product) nature(i int) string { return string('0' + rune(p.x.nature(i))) }

// meeting holds all that decides whom i meets and pings under either policy. It
// says nothing of imagined machines: whether those met would also depend on
// who owns them.
func (p *product) meeting(i int, speaking ...[]set) string {
	if p.later {
		return p.nature(i)
	}
	key := []byte(p.nature(i))
	switch {
	case p.x.clients.has(i):
		key = append(key, p.x.dir.Devices[i].Client.Gateway[:]...)
	case p.before.x.behind[i] != nil || p.after.x.behind[i] != nil:
		key = fmt.Appendf(key, " gateway %d ", i)
	}
	if c := p.x.roles["controller"]; c != nil && c.has(i) {
		key = append(key, " controller"...)
	}
	for _, of := range speaking {
		key = append(key, of[i].key()...)
	}
	return string(key)
}

func (s set) key() string {
	out := make([]byte, 0, 8*len(s))
	for _, w := range s {
		out = binary.LittleEndian.AppendUint64(out, w)
	}
	return string(out)
}
