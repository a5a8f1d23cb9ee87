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
	// verdict is accept, drop, return, jump or goto, the last two with a target.
	verdict, target string
}

// blocks follows a packet out of the tunnel, and its answer, through the table.
func (t *table) blocks(tunnel string, s *service) []Block {
	own, _ := s.lans()
	served := slices.Concat(own, s.exit)
	if !slices.ContainsFunc(families(), func(f family) bool {
		return len(f.of(served)) > 0 && (t.family == "inet" || t.family == string(f))
	}) {
		return nil
	}
	var out []Block
	for _, name := range t.forward {
		for _, answer := range []bool{false, true} {
			p := packet{tunnel: tunnel, answer: answer, networks: slices.Concat(own, s.overlay), seen: map[string]bool{}}
			if v := p.through(t, name); v == "drop" || v == "" && t.chains[name].drops {
				out = append(out, t.remedy(name, tunnel))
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
		return Block{"firewalld", []string{"firewall-cmd --permanent --zone=trusted --add-interface=" + tunnel, "firewall-cmd --reload"}}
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
	tunnel   string
	answer   bool
	networks []netip.Prefix
	seen     map[string]bool // chains
}

// through gives accept, drop, or nothing where the chain does not decide.
func (p packet) through(t *table, name string) string {
	if p.seen[name] || t.chains[name] == nil {
		return ""
	}
	p.seen[name] = true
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
			if v := p.through(t, r.target); v != "" || r.verdict == "goto" {
				return v
			}
		}
	}
	return ""
}

// matches gives the firewall the benefit of the doubt. A drop has to hit all
// packets. Any other rule may be as narrow as its admin likes, if it names the tunnel
// or one of our networks.
func (p packet) matches(r rule) bool {
	near, far := r.in, r.out
	if p.answer {
		near, far = far, near
	}
	named := slices.ContainsFunc(near, p.isTunnel)
	switch {
	case len(near) > 0 && !named, r.established && !p.answer:
		return false
	case len(far) == 0 && len(r.addresses) == 0 && !r.conditional:
		return true
	case r.verdict == "drop" || r.verdict == "return":
		return false
	}
	return named || r.established || slices.ContainsFunc(r.addresses, func(a netip.Prefix) bool {
		return slices.ContainsFunc(p.networks, a.Overlaps)
	})
}

func (p packet) isTunnel(pattern string) bool {
	stem := strings.TrimRight(pattern, "*+")
	return pattern == p.tunnel || stem != pattern && strings.HasPrefix(p.tunnel, stem)
}
