package subnet

import (
	"net/netip"
	"slices"
	"strings"
)

// parseNft reads the output of nft --stateless list ruleset, without our own table.
func parseNft(text string) []*table {
	var tables []*table
	var t *table
	var name string
	for line := range strings.Lines(text) {
		switch w := words(line); {
		case len(w) == 0:
		case w[0] == "table" && len(w) > 2:
			t = &table{family: w[1], name: w[2], chains: map[string]*chain{}}
			name = ""
			if strings.Join(w[:3], " ") != ourTable {
				tables = append(tables, t)
			}
		case w[0] == "chain" && len(w) > 1 && t != nil:
			name = w[1]
			t.chains[name] = &chain{}
		case w[0] == "}" || name == "":
			name = ""
		case w[0] == "type":
			t.chains[name].drops = strings.Contains(line, "policy drop")
			if strings.Contains(line, "hook forward") {
				t.forward = append(t.forward, name)
			}
			if strings.Contains(line, "hook input") {
				t.input = append(t.input, name)
			}
		default:
			t.chains[name].rules = append(t.chains[name].rules, parseRule(w))
		}
	}
	return tables
}

// parseIptables reads the output of iptables-save -t filter.
func parseIptables(text string) *table {
	t := &table{name: "filter", chains: map[string]*chain{"FORWARD": {}}, forward: []string{"FORWARD"}, input: []string{"INPUT"}}
	for line := range strings.Lines(text) {
		switch w := words(line); {
		case len(w) < 2:
		case w[0][0] == ':':
			t.chains[w[0][1:]] = &chain{drops: w[1] == "DROP"}
		case w[0] == "-A" && t.chains[w[1]] != nil:
			t.chains[w[1]].rules = append(t.chains[w[1]].rules, parseRule(w[2:]))
		}
	}
	return t
}

// parseRule reads a rule in either program's words.
func parseRule(w []string) rule {
	var r rule
	next := func() (word string) {
		if len(w) > 0 {
			word = w[0]
			w = w[1:]
		}
		return word
	}
	list := func() []string {
		// A negation, a named set or a verdict map may hold anything.
		if len(w) > 0 && (w[0] == "!=" || w[0] == "vmap" || w[0][0] == '@') {
			return nil
		}
		return strings.FieldsFunc(next(), func(c rune) bool { return strings.ContainsRune(`{}", `, c) })
	}
	for len(w) > 0 && r.verdict == "" {
		switch word := next(); word {
		case "counter", "log", "meta", "ct", "ip", "ip6":
		case "-j":
			if len(w) > 0 && !slices.Contains([]string{"ACCEPT", "DROP", "REJECT", "RETURN"}, w[0]) {
				r.verdict, r.target = "jump", next()
			}
		case "prefix", "-m", "--comment":
			next()
		case "iifname", "iif", "-i":
			r.in = list()
		case "oifname", "oif", "-o":
			r.out = list()
		case "saddr", "daddr", "-s", "-d":
			r.conditional = true
			for _, text := range list() {
				if a, err := netip.ParseAddr(text); err == nil {
					r.addresses = append(r.addresses, netip.PrefixFrom(a, a.BitLen()))
				} else if p, err := netip.ParsePrefix(text); err == nil {
					r.addresses = append(r.addresses, p)
				}
			}
		case "state", "--state", "--ctstate":
			states := strings.ToLower(next())
			if states == "vmap" && strings.Contains(next(), "established : accept") {
				states = "established"
				r.verdict = "accept"
			}
			if !strings.Contains(states, "new") {
				r.established = strings.Contains(states, "established")
				r.aside = r.aside || !r.established
			}
		case "icmp", "icmpv6", "ipv6-icmp", "dnat":
			r.aside = true
		case "!":
			next()
			next()
			r.conditional = true
		case "accept", "ACCEPT", "return", "RETURN":
			r.verdict = strings.ToLower(word)
		case "vmap":
			r.verdict = "accept"
		case "drop", "DROP", "reject", "REJECT":
			r.verdict = "drop"
		case "jump":
			r.verdict, r.target = "jump", next()
		case "goto", "-g":
			r.verdict, r.target = "goto", next()
		default:
			r.conditional = true
		}
	}
	return r
}

// words splits at spaces outside quotes and braces.
func words(line string) []string {
	var out []string
	start := 0
	quoted := false
	braced := false
	line = strings.TrimSpace(line) + " "
	for i, c := range line {
		switch {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '}':
			braced = c == '{'
		case c == ' ' && !braced:
			if i > start {
				out = append(out, line[start:i])
			}
			start = i + 1
		}
	}
	return out
}
