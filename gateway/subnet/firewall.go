package subnet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

const ourTable = "table inet warren"

// Block is a firewall that drops forwarded packets. No rule in another table can
// overrule a drop.
type Block struct {
	// Firewall is "Docker", "ufw", "firewalld", "iptables" or "nftables".
	Firewall string
	// Commands, run as root, let the tunnel's packets through.
	Commands []string
}

// table is another program's, as far as it matters for forwarding.
type table struct {
	family, name string
	iptables     string // the command that edits it, if it is not nft
	chains       map[string]*chain
	forward      []string // the chains at the forward hook
	input        []string // the chains at the input hook
}

type chain struct {
	drops bool // by its policy
	rules []rule
}

type rule struct {
	// in and out are patterns of interface names; none is any.
	in, out   []string
	addresses []netip.Prefix
	// established matches answers; conditional is any further match.
	established, conditional bool
	// aside matches no ordinary connection: ICMP, invalid packets, port forwards.
	aside bool
	// verdict is accept, drop, return, jump or goto, the last two with a target.
	verdict, target string
}

// traffic is what a firewall has to let through.
type traffic struct {
	tunnel string
	// interfaces lead to the destinations served.
	interfaces []string
	served     []netip.Prefix
	// networks are the LANs and the overlay.
	networks []netip.Prefix
}

// blocks follows a packet out of the tunnel, and its answer, through the table.
func (t *table) blocks(ours traffic) []Block {
	if !slices.ContainsFunc(families(), func(f family) bool {
		return len(f.of(ours.served)) > 0 && (t.family == "inet" || t.family == string(f))
	}) {
		return nil
	}
	var out []Block
	for _, name := range t.forward {
		for _, answer := range []bool{false, true} {
			p := packet{traffic: ours, answer: answer, seen: map[string]string{}}
			if v := p.through(t, name); v == "drop" || v == "" && t.chains[name].drops {
				out = append(out, t.remedy(name, ours.tunnel))
				break
			}
		}
	}
	return out
}

func (t *table) remedy(chain, tunnel string) Block {
	both := func(firewall, command, in, out, end string) Block {
		return Block{firewall, []string{command + in + tunnel + end, command + out + tunnel + end}}
	}
	switch {
	case t.name == "firewalld" || t.chains["FORWARD_ZONES"] != nil:
		// A zone of its own, so that the policy opens the way to nothing but the tunnel.
		const set = "firewall-cmd --permanent "
		return Block{"firewalld", []string{
			set + "--new-zone=warren", set + "--zone=warren --set-target=ACCEPT", set + "--zone=warren --change-interface=" + tunnel,
			set + "--new-policy=to-warren", set + "--policy=to-warren --set-target=ACCEPT",
			set + "--policy=to-warren --add-ingress-zone=ANY", set + "--policy=to-warren --add-egress-zone=warren",
			"firewall-cmd --reload",
		}}
	case t.chains["ufw-user-forward"] != nil || t.chains["ufw6-user-forward"] != nil:
		return both("ufw", "ufw route allow", " in on ", " out on ", "")
	case t.iptables != "" && t.chains["DOCKER-USER"] != nil:
		return both("Docker", t.iptables+" -I DOCKER-USER", " -i ", " -o ", " -j ACCEPT")
	case t.iptables != "":
		return both("iptables", t.iptables+" -I FORWARD", " -i ", " -o ", " -j ACCEPT")
	}
	return both("nftables", fmt.Sprintf("nft insert rule %s %s %s", t.family, t.name, chain), " iifname ", " oifname ", " accept")
}

// packet stands for all that leave the tunnel, or for all answers.
type packet struct {
	traffic
	answer bool
	seen   map[string]string // the verdicts of chains
}

// through gives accept, drop, or nothing where the chain does not decide.
func (p packet) through(t *table, name string) (verdict string) {
	if known, ok := p.seen[name]; ok || t.chains[name] == nil {
		return known
	}
	p.seen[name] = ""
	defer func() { p.seen[name] = verdict }()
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
			if v := p.through(t, r.target); v == "accept" || r.general(p.answer) && (v != "" || r.verdict == "goto") {
				return v
			}
		}
	}
	return ""
}

// matches gives the firewall the benefit of the doubt: a drop has to hit all
// packets, and any other rule may be as narrow as its admin likes.
func (p packet) matches(r rule) bool {
	near := r.in
	far := r.out
	if p.answer {
		near, far = far, near
	}
	switch {
	case !anyInterface(near, p.tunnel), !anyInterface(far, p.interfaces...), r.established && !p.answer, r.aside:
		return false
	case r.verdict == "drop" || r.verdict == "return":
		return r.general(p.answer)
	}
	return len(near) > 0 || len(r.addresses) == 0 || slices.ContainsFunc(r.addresses, func(a netip.Prefix) bool {
		return slices.ContainsFunc(p.networks, a.Overlaps)
	})
}

// general tells that a rule that matches some of the packets matches all of them.
func (r rule) general(answer bool) bool {
	far := r.out
	if answer {
		far = r.in
	}
	return len(far) == 0 && !r.conditional
}

// anyInterface reports whether a rule's patterns let one of the names through.
func anyInterface(patterns []string, names ...string) bool {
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
