package policy

import (
	"encoding/binary"
	"fmt"
	"slices"

	"warren/mesh/identity"
)

// Before an admin signs a new policy, warren shows which rights it adds and removes. A right is a
// verb (something a technician does on a machine, such as "shell") or sending packets to a port.
// Members that may join later are covered by "imagined" members, made up to match one selector
// each. Machines and resources (the routes, hosts and exits of sites) are numbered by "position".

// Change is a right that only one of two policies gives: everybody in Who has it on everything in
// On. Either Verbs or IP is set.
type Change struct {
	// Who has names of technicians or, if IP is set, of machines and resources.
	Who []string
	// On has names of machines and resources.
	On []string
	// Verbs has a policy's verbs with their qualifiers: "view by consent", "view unattended" if
	// only the need for consent changes, "clipboard in", or "forward tcp:80 udp:53" if ports are
	// limited. "register:read" and "register:write" stand alone, and On then has customers'
	// selectors, or "*".
	Verbs []string
	// Users are the OS users, for verbs that take one. "*" means any user that need not be named
	// explicitly, as root must be.
	Users []string
	// Except has the users that "*" in Users leaves out.
	Except []string
	IP     []Ports
	// Later means that the change is about members that join later. Who and On then have selectors.
	Later bool
	// Period is when the policies differ in this right. Its From is zero if they already do.
	Period Period
}

// Comparison lists the differences between what two policies allow. Both lists are empty if only
// the texts differ.
type Comparison struct {
	Allowed []Change // the rights that only the second policy gives
	Denied  []Change // the rights that only the first policy gives
}

// Compare evaluates both policies, of which either may be nil, over every technician, machine,
// verb, OS user and port, and returns the differences. It does so twice: for the members in dir,
// and for imagined members, one for each selector in either policy. Rights only add up, so a member
// that joins later has no more than the sum of the imagined members' rights. A policy that widens
// access for neither group therefore never does. Routes are imagined only if dir has resources;
// CompareMembers shows what the first resource opens. An imagined machine is managed and holds no
// keys, so naming a machine that a wildcard already selects is a change only for a current member.
//
// Compare covers the time from dir.Clock on, period by period. Pings between peers follow from
// other rights, and are not listed as changes.
func Compare(before, after *Policy, dir Directory) Comparison {
	if before == nil {
		before = &Policy{}
	}
	if after == nil {
		after = &Policy{}
	}

	current := newPolicyPair(before, after, dir)
	imagined := imaginedDirectory(before, after)
	imagined.Clock = dir.Clock
	if len(dir.Resources) > 0 {
		imagined = imagined.withImaginedRoutes(current.index, slices.Concat(before.Grants, after.Grants))
	}
	withoutKeys := newIndex(imagined)
	clear(withoutKeys.keyHolders) // a technician who joins later may be an admin
	future := pairOf(withoutKeys, compileOn(before, withoutKeys), compileOn(after, withoutKeys))
	future.isImagined = true

	var out Comparison
	for _, diff := range []func(*policyPair) *diffTable{(*policyPair).diffSessions, (*policyPair).diffPackets} {
		currentDiff := diff(current)
		futureDiff := diff(future)
		futureDiff.dropRedundant(currentDiff)
		for _, t := range []*diffTable{currentDiff, futureDiff} {
			out.Allowed = append(out.Allowed, t.summariseCells(t.added)...)
			out.Denied = append(out.Denied, t.summariseCells(t.removed)...)
		}
	}

	// Access to the register, the inventory of hardware and software, is compared separately.
	out.addAreaChanges(current, future)
	return out
}

// CompareMembers returns how one policy's rights differ between two states of the same members,
// which may differ in names, tags, roles, sites and customers but not in who owns a machine or is
// a controller. Resources may also come and go. It uses the names in before.
func CompareMembers(p *Policy, before, after Directory) Comparison {
	if p == nil {
		return Comparison{}
	}

	// Reorder after, so that each device and resource has the same position on both sides.
	indexByID := make(map[identity.NodeID]int, len(after.Devices))
	for i := range after.Devices {
		indexByID[after.Devices[i].ID] = i
	}
	aligned := Directory{Devices: make([]Device, 0, len(before.Devices)), Technicians: before.Technicians, Former: before.Former, Clock: before.Clock}
	for _, d := range before.Devices {
		if i, ok := indexByID[d.ID]; ok {
			d = after.Devices[i]
		}
		aligned.Devices = append(aligned.Devices, d)
	}

	all := before
	before.Resources, aligned.Resources, all.Resources = alignResources(before.Resources, after.Resources)
	pair := pairOf(newIndex(all), compileOn(p, newIndex(before)), compileOn(p, newIndex(aligned)))

	var out Comparison
	for _, t := range []*diffTable{pair.diffSessions(), pair.diffPackets()} {
		out.Allowed = append(out.Allowed, t.summariseCells(t.added)...)
		out.Denied = append(out.Denied, t.summariseCells(t.removed)...)
	}
	out.addAreaChanges(pair)
	return out
}

// policyPair holds the two sides of a comparison: two policies over one directory, or one policy
// over two states of the same members.
type policyPair struct {
	index  *index
	before *Compiled
	after  *Compiled
	grants []compiledGrant // the grants of before, followed by the grants of after
	// edited has the grants that the other policy lacks. A decision can differ only if one of them
	// applies.
	edited     bitSet
	isImagined bool // the members are imagined
}

func newPolicyPair(before, after *Policy, dir Directory) *policyPair {
	x := newIndex(dir)
	return pairOf(x, compileOn(before, x), compileOn(after, x))
}

func pairOf(x *index, before, after *Compiled) *policyPair {
	p := &policyPair{index: x, before: before, after: after}
	p.grants = slices.Concat(p.before.grants, p.after.grants)
	p.edited = newSet(len(p.grants))

	// Note on which sides each grant occurs.
	const inBefore, inAfter = 1, 2
	split := len(p.before.grants)
	keys := make([]string, len(p.grants))
	sides := map[string]int{}
	for i := range p.grants {
		keys[i] = p.grants[i].equalityKey(x.keyHolders)
		if i < split {
			sides[keys[i]] |= inBefore
		} else {
			sides[keys[i]] |= inAfter
		}
	}

	for i, key := range keys {
		if sides[key] != inBefore|inAfter {
			p.edited.add(i)
		}
	}
	return p
}

// equalityKey is equal for two grants with the same rights, sources, targets and period.
func (g *compiledGrant) equalityKey(keyHolders bitSet) string {
	return fmt.Sprintf("%d %t %t %t %d %d %q %v %s.", g.verbs, g.Consent, g.NoticeOptional, g.Block, g.Clipboard, g.Record, g.Users, g.IP, g.Period) +
		g.targets.mapKey() + g.named.intersect(keyHolders).mapKey() + g.receivers.mapKey() + g.technicians.mapKey() + g.senders.mapKey()
}

// memberClass is a group of members that no grant of either policy distinguishes, so that they can
// be compared as one.
type memberClass struct {
	grants  bitSet // the grants that select them, by index in policyPair.grants
	members []int
}

// grantsByPosition returns, for each of n positions, the grants for which setOf contains it.
func (p *policyPair) grantsByPosition(n int, setOf func(g *compiledGrant) bitSet) []bitSet {
	out := make([]bitSet, n)
	for i := range out {
		out[i] = newSet(len(p.grants))
	}

	for g := range p.grants {
		for i := range setOf(&p.grants[g]).all() {
			out[i].add(g)
		}
	}
	return out
}

// groupIntoClasses groups the positions that have the same grants and the same extraKey.
func groupIntoClasses(positions bitSet, grantsAt []bitSet, extraKey func(i int) string) []memberClass {
	var out []memberClass
	indexByKey := map[string]int{}
	for i := range positions.all() {
		grants := grantsAt[i]
		key := grants.mapKey() + extraKey(i)
		j, known := indexByKey[key]
		if !known {
			j = len(out)
			indexByKey[key] = j
			out = append(out, memberClass{grants: grants})
		}
		out[j].members = append(out[j].members, i)
	}
	return out
}

// targetPositions returns the positions to compare as destinations.
func (p *policyPair) targetPositions() bitSet {
	out := fullSet(p.index.size)
	if p.isImagined { // the machines of imagined technicians are not destinations
		for _, node := range p.index.technicianNodes {
			out.remove(node)
		}
	}
	return out
}

// kindKey returns a key for the kind of position i: managed machine, private machine, LAN and so
// on.
func (p *policyPair) kindKey(i int) string { return string('0' + rune(p.index.kindAt(i))) }

// sessionTargetKey puts each machine that holds keys into a class of its own.
func (p *policyPair) sessionTargetKey(i int) string {
	if p.index.keyHolders.has(i) {
		return fmt.Sprint("keys ", i)
	}
	return p.kindKey(i)
}

// technicianKey puts each technician who is no admin into a class of their own, because they differ
// in which machine holds their own key.
func (p *policyPair) technicianKey(t int) string {
	if p.isImagined || p.index.dir.Technicians[t].Admin {
		return ""
	}
	return fmt.Sprint(t)
}

// peeringKey returns a key of everything that decides the peers of i, and whom it may ping, under
// either policy. For an imagined machine it has only the kind, since its peers would also depend on
// who owns it.
func (p *policyPair) peeringKey(i int, grantsAt ...[]bitSet) string {
	if p.isImagined {
		return p.kindKey(i)
	}

	key := []byte(p.kindKey(i))
	switch {
	case p.index.clients.has(i): // a stock WireGuard client's peers depend on its gateway
		key = append(key, p.index.dir.Devices[i].Client.Gateway[:]...)
	case p.before.index.behindGateway[i] != nil || p.after.index.behindGateway[i] != nil: // a gateway is a class of its own
		key = fmt.Appendf(key, " gateway %d ", i)
	}
	if c := p.index.roles["controller"]; c != nil && c.has(i) {
		key = append(key, " controller"...)
	}

	for _, grants := range grantsAt {
		key = append(key, grants[i].mapKey()...)
	}
	return string(key)
}

func (s bitSet) mapKey() string {
	out := make([]byte, 0, 8*len(s))
	for _, w := range s {
		out = binary.LittleEndian.AppendUint64(out, w)
	}
	return string(out)
}
