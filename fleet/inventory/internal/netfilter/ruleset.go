package netfilter

import (
	"net/netip"
	"slices"
)

// Ruleset is the chains of one listing of rules. The zero value refuses nothing, and needs Elements
// only for rules of nftables.
type Ruleset struct {
	// Elements gives the elements of a named set or map of nftables, in the form of
	// libnftables-json(5). It is asked only when a packet meets the set.
	Elements func(table, name string) []any

	chains map[string]*chain
}

type chain struct {
	// meets is nil unless packets start here.
	meets func(packet) bool
	// drops tells that the policy does.
	drops bool
	rules []rule
}

// rule gives what it does to a packet, and whether it does that.
type rule func(packet) (action, truth)

type action struct {
	verdict verdict
	// target is the chain of a jump or goto.
	target string
}

type verdict int

const (
	goesOn verdict = iota
	accepts
	refuses
	returns
	jumps
	goesTo
)

// truth is ordered so that min is "and", and max is "or".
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

// Refuses reports whether the rules refuse connections to an uplink. It tries addresses and ports from
// all over their ranges, of which three in four have to be refused. So it does not matter which
// single ports or networks the rules name, while opening all high ports leaves no firewall.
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

// refusesPacket needs only one base chain to do so, since a packet has to pass them all.
func (s *Ruleset) refusesPacket(p packet) bool {
	followed := map[string]fate{}
	for name, c := range s.chains {
		if c.meets == nil || !c.meets(p) {
			continue
		}
		if f := s.follow(name, p, followed); !f.mayBeAccepted && (c.drops || !f.mayReturn) {
			return true
		}
	}
	return false
}

// fate is what a chain can do with a packet, besides refusing it.
type fate struct{ mayBeAccepted, mayReturn bool }

// follow goes through each chain once. One that the ruleset lacks returns every packet.
func (s *Ruleset) follow(name string, p packet, followed map[string]fate) (f fate) {
	if known, ok := followed[name]; ok {
		return known
	}
	followed[name] = fate{mayBeAccepted: true} // the kernel loads no loop
	defer func() { followed[name] = f }()

	var rules []rule
	if c := s.chains[name]; c != nil {
		rules = c.rules
	}
	for _, r := range rules {
		a, applies := r(p)
		if applies == no || a.verdict == goesOn {
			continue
		}

		next := fate{mayBeAccepted: a.verdict == accepts, mayReturn: a.verdict == returns}
		if slices.Contains([]verdict{jumps, goesTo}, a.verdict) {
			next = s.follow(a.target, p, followed)
		}
		f.mayBeAccepted = f.mayBeAccepted || next.mayBeAccepted
		f.mayReturn = f.mayReturn || next.mayReturn && a.verdict != jumps
		comesBack := next.mayReturn && a.verdict == jumps
		if applies == yes && !comesBack {
			return f
		}
	}
	f.mayReturn = true
	return f
}

func (s *Ruleset) chain(name string) *chain {
	if s.chains == nil {
		s.chains = map[string]*chain{}
	}
	if s.chains[name] == nil {
		s.chains[name] = &chain{}
	}
	return s.chains[name]
}

// isWithin is false for addresses of different families.
func isWithin(address netip.Addr, first, last string) bool {
	from, _ := netip.ParseAddr(first) // an invalid address is less than all others
	to, _ := netip.ParseAddr(last)
	return from.IsValid() && from.Compare(address) <= 0 && address.Compare(to) <= 0
}

func isInPrefix(address netip.Addr, text string) bool {
	prefix, _ := netip.ParsePrefix(text) // an invalid prefix contains nothing
	return prefix.Contains(address) || address.String() == text
}
