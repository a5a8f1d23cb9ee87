package netfilter

import (
	"net/netip"
	"slices"
)

// Ruleset holds the chains from one listing of firewall rules. The zero value is an empty ruleset,
// which refuses nothing.
type Ruleset struct {
	// Elements returns the elements of a named nftables set or map, in the format of
	// libnftables-json(5). It is called only when a packet reaches a rule that uses the set. It may
	// be nil for iptables rules.
	Elements func(table, name string) []any

	// chains maps "TABLE CHAIN" to a chain.
	chains map[string]*chain
}

type chain struct {
	// receives reports whether the kernel hands a packet to this chain. It is nil except for the
	// base chains of incoming packets.
	receives func(packet) bool
	// dropsByDefault is true if the chain's policy is to drop.
	dropsByDefault bool
	rules          []rule
}

// rule returns a rule's action, and whether the rule applies to the packet.
type rule func(packet) (action, truth)

type action struct {
	verdict verdict
	// target is the chain of a jump or goto.
	target string
}

type verdict int

const (
	verdictContinue verdict = iota
	verdictAccept
	verdictRefuse
	verdictReturn
	verdictJump
	verdictGoto
)

// truth is a value of three-valued logic. The constants are ordered so that min means "and" and max
// means "or".
type truth int

const (
	no truth = iota
	maybe
	yes
)

func truthOf(holds bool) truth {
	if holds {
		return yes
	}
	return no
}

func (t truth) not() truth { return yes - t }

// Uplink is an address at which strangers can reach the machine.
type Uplink struct {
	Interface string
	Address   netip.Addr
}

// packet is a TCP segment with only SYN set.
type packet struct {
	Uplink
	source           netip.Addr
	sourcePort, port uint16
}

// Refuses reports whether the rules refuse connections to an uplink. It tries source addresses and
// destination ports that are spread over their whole ranges, and three in four must be refused. So
// a few open ports or allowed networks do not change the result, but opening all high ports does.
func (s *Ruleset) Refuses(uplink Uplink) bool {
	const tries = 16
	refused := 0

	for i := range tries {
		p := packet{Uplink: uplink, sourcePort: 49999, port: uint16(2111 + 4096*i)}
		p.source = netip.AddrFrom4([4]byte{byte(5 + 14*i), 77, 77, 77})
		if uplink.Address.Is6() {
			p.source = netip.AddrFrom16([16]byte{0x20 + byte(i), 0x77, 15: 0x77})
		}
		if s.refusesPacket(p) {
			refused++
		}
	}

	return 4*refused >= 3*tries
}

// refusesPacket reports whether any base chain is certain to refuse p. One is enough, since a
// packet has to pass them all.
func (s *Ruleset) refusesPacket(p packet) bool {
	outcomes := map[string]outcome{}
	for name, c := range s.chains {
		if c.receives == nil || !c.receives(p) {
			continue
		}
		// The chain refuses p if it cannot accept p, and its policy either drops p or is never
		// reached.
		if out := s.evaluateChain(name, p, outcomes); !out.mayBeAccepted && (c.dropsByDefault || !out.mayReturn) {
			return true
		}
	}
	return false
}

// outcome says whether a chain may accept a packet, and whether it may return it to the calling
// chain. If both are false, the chain is certain to refuse the packet.
type outcome struct{ mayBeAccepted, mayReturn bool }

// evaluateChain runs p through the named chain. outcomes caches the results by chain name, so that
// each chain is evaluated once. A chain that is not in the ruleset returns every packet.
func (s *Ruleset) evaluateChain(name string, p packet, outcomes map[string]outcome) (result outcome) {
	if known, ok := outcomes[name]; ok {
		return known
	}
	// This placeholder ends the recursion in a loop of chains, which the kernel would not load
	// anyway.
	outcomes[name] = outcome{mayBeAccepted: true}
	defer func() { outcomes[name] = result }()

	var rules []rule
	if c := s.chains[name]; c != nil {
		rules = c.rules
	}

	for _, r := range rules {
		act, applies := r(p)
		if applies == no || act.verdict == verdictContinue {
			continue
		}

		next := outcome{mayBeAccepted: act.verdict == verdictAccept, mayReturn: act.verdict == verdictReturn}
		if slices.Contains([]verdict{verdictJump, verdictGoto}, act.verdict) {
			next = s.evaluateChain(act.target, p, outcomes)
		}
		result.mayBeAccepted = result.mayBeAccepted || next.mayBeAccepted
		// After a jump, a returned packet resumes in this chain. After a goto, it returns from this
		// chain too.
		result.mayReturn = result.mayReturn || next.mayReturn && act.verdict != verdictJump
		resumesHere := next.mayReturn && act.verdict == verdictJump
		// The later rules matter only if this rule may not apply, or if the packet may come back
		// from a jump.
		if applies == yes && !resumesHere {
			return result
		}
	}

	result.mayReturn = true
	return result
}

// ensureChain returns the named chain, and creates it if necessary.
func (s *Ruleset) ensureChain(name string) *chain {
	if s.chains == nil {
		s.chains = map[string]*chain{}
	}
	if s.chains[name] == nil {
		s.chains[name] = &chain{}
	}
	return s.chains[name]
}

// isBetween reports whether address lies between first and last, inclusive. It is false if the
// address families differ.
func isBetween(address netip.Addr, first, last string) bool {
	from, _ := netip.ParseAddr(first) // an invalid address is less than all others
	to, _ := netip.ParseAddr(last)
	return from.IsValid() && from.Compare(address) <= 0 && address.Compare(to) <= 0
}

// isInPrefix reports whether address lies in the prefix that text names, or equals the address that
// it names.
func isInPrefix(address netip.Addr, text string) bool {
	prefix, _ := netip.ParsePrefix(text) // an invalid prefix contains nothing
	return prefix.Contains(address) || address.String() == text
}
