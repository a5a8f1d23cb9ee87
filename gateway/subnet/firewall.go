package subnet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

const ourTable = "table inet warren"

// Block describes a firewall that drops forwarded packets. warren cannot work around it, because no
// rule in another table can overrule a drop.
type Block struct {
	// Firewall is "Docker", "ufw", "firewalld", "iptables" or "nftables".
	Firewall string
	// Commands, run as root, let the tunnel's packets through.
	Commands []string
}

// table is a firewall table of another program, reduced to the parts that decide whether the
// tunnel's packets pass.
type table struct {
	family, name    string
	iptablesCommand string // the command that edits the table; empty if that is nft
	chains          map[string]*chain
	forwardChains   []string // the names of the chains at the forward hook
	inputChains     []string // the names of the chains at the input hook
}

type chain struct {
	dropsByDefault bool // the chain's policy is drop
	rules          []rule
}

type rule struct {
	// in and out are patterns for the names of the input and output interfaces. An empty list
	// matches any interface.
	in, out []string
	// addresses are the source and destination prefixes that the rule names.
	addresses []netip.Prefix
	// established is true if the rule matches only packets of established connections, such as
	// answers. conditional is true if the rule has any other condition besides the interfaces.
	established, conditional bool
	// irrelevant is true if the rule matches no ordinary connection, but only ICMP, invalid packets
	// or port forwards.
	irrelevant bool
	// verdict is "accept", "drop", "return", "jump" or "goto". For the last two, target names a
	// chain.
	verdict, target string
}

// traffic describes the forwarded packets that a firewall has to let through.
type traffic struct {
	// tunnel is the name of the tunnel's interface.
	tunnel string
	// interfaces are the names of the interfaces that lead to the served destinations.
	interfaces []string
	// served are the prefixes of the LANs and of the exit's destinations.
	served []netip.Prefix
	// networks are the LANs and the overlay.
	networks []netip.Prefix
}

// findBlocks traces a packet from the tunnel, and its answer, through each forward chain of the
// table. It returns a Block for every chain that drops either packet.
func (t *table) findBlocks(forwarded traffic) []Block {
	// A table that handles none of the served address families cannot block anything. The family
	// "inet" handles both IPv4 and IPv6.
	if !slices.ContainsFunc(allFamilies(), func(f family) bool {
		return len(f.filterPrefixes(forwarded.served)) > 0 && (t.family == "inet" || t.family == string(f))
	}) {
		return nil
	}

	var out []Block
	for _, name := range t.forwardChains {
		for _, isAnswer := range []bool{false, true} {
			p := packet{traffic: forwarded, isAnswer: isAnswer, verdicts: map[string]string{}}
			if verdict := p.traverseChain(t, name); verdict == "drop" || verdict == "" && t.chains[name].dropsByDefault {
				out = append(out, t.forwardRemedy(name, forwarded.tunnel))
				break
			}
		}
	}
	return out
}

// forwardRemedy recognises the firewall that owns the table, and returns the commands that let the
// tunnel's packets through the chain.
func (t *table) forwardRemedy(chain, tunnel string) Block {
	bothDirections := func(firewall, command, in, out, suffix string) Block {
		return Block{firewall, []string{command + in + tunnel + suffix, command + out + tunnel + suffix}}
	}

	switch {
	case t.name == "firewalld" || t.chains["FORWARD_ZONES"] != nil:
		// The tunnel gets a zone of its own, so that the new firewalld policy opens the way to
		// nothing else.
		const set = "firewall-cmd --permanent "
		return Block{"firewalld", []string{
			set + "--new-zone=warren", set + "--zone=warren --set-target=ACCEPT", set + "--zone=warren --change-interface=" + tunnel,
			set + "--new-policy=to-warren", set + "--policy=to-warren --set-target=ACCEPT",
			set + "--policy=to-warren --add-ingress-zone=ANY", set + "--policy=to-warren --add-egress-zone=warren",
			"firewall-cmd --reload",
		}}
	case t.chains["ufw-user-forward"] != nil || t.chains["ufw6-user-forward"] != nil:
		return bothDirections("ufw", "ufw route allow", " in on ", " out on ", "")
	case t.iptablesCommand != "" && t.chains["DOCKER-USER"] != nil:
		return bothDirections("Docker", t.iptablesCommand+" -I DOCKER-USER", " -i ", " -o ", " -j ACCEPT")
	case t.iptablesCommand != "":
		return bothDirections("iptables", t.iptablesCommand+" -I FORWARD", " -i ", " -o ", " -j ACCEPT")
	}
	return bothDirections("nftables", fmt.Sprintf("nft insert rule %s %s %s", t.family, t.name, chain), " iifname ", " oifname ", " accept")
}

// packet stands for all packets that come out of the tunnel or, if isAnswer is set, for all answers
// to them.
type packet struct {
	traffic
	isAnswer bool
	verdicts map[string]string // by chain name; also stops loops between chains
}

// traverseChain returns the verdict of the named chain for p: "accept", "drop", or "" if the chain
// does not decide.
func (p packet) traverseChain(t *table, name string) (verdict string) {
	if known, ok := p.verdicts[name]; ok || t.chains[name] == nil {
		return known
	}
	p.verdicts[name] = ""
	defer func() { p.verdicts[name] = verdict }()

	for _, r := range t.chains[name].rules {
		if !p.matches(r) {
			continue
		}
		switch r.verdict {
		case "accept", "drop":
			return r.verdict
		case "return":
			return ""
		case "jump", "goto":
			// An accept in the target chain always counts. Its other outcomes count only if all
			// packets take the jump.
			if v := p.traverseChain(t, r.target); v == "accept" || r.matchesAll(p.isAnswer) && (v != "" || r.verdict == "goto") {
				return v
			}
		}
	}
	return ""
}

// matches reports whether r applies to p. It gives the firewall the benefit of the doubt: a drop or
// a return counts only if it hits all packets, while any other rule counts even if it matches only
// some.
func (p packet) matches(r rule) bool {
	tunnelSide := r.in
	lanSide := r.out
	if p.isAnswer {
		tunnelSide, lanSide = lanSide, tunnelSide
	}

	switch {
	// The rule is for other interfaces, or only for answers while p is not one, or for no ordinary
	// connection.
	case !matchesInterface(tunnelSide, p.tunnel), !matchesInterface(lanSide, p.interfaces...), r.established && !p.isAnswer, r.irrelevant:
		return false
	case r.verdict == "drop" || r.verdict == "return":
		return r.matchesAll(p.isAnswer)
	}
	// A rule that names the tunnel, or names no addresses, applies. Any other rule applies only if
	// its addresses overlap the LANs or the overlay.
	return len(tunnelSide) > 0 || len(r.addresses) == 0 || slices.ContainsFunc(r.addresses, func(a netip.Prefix) bool {
		return slices.ContainsFunc(p.networks, a.Overlaps)
	})
}

// matchesAll reports whether a rule that matches some of the packets in one direction matches all
// of them.
func (r rule) matchesAll(isAnswer bool) bool {
	lanSide := r.out
	if isAnswer {
		lanSide = r.in
	}
	return len(lanSide) == 0 && !r.conditional
}

// matchesInterface reports whether one of the patterns matches one of the interface names. An empty
// list of patterns matches any name, and a trailing * or + is a wildcard.
func matchesInterface(patterns []string, names ...string) bool {
	for _, pattern := range patterns {
		stem := strings.TrimRight(pattern, "*+")
		for _, name := range names {
			if pattern == name || stem != pattern && strings.HasPrefix(name, stem) {
				return true
			}
		}
	}
	return len(patterns) == 0
}
