package subnet

import (
	"net/netip"
	"slices"
	"strings"
)

// parseNft parses the output of "nft --stateless list ruleset". It leaves out warren's own table.
func parseNft(text string) []*table {
	var tables []*table
	var t *table
	// chainName is empty between chains.
	var chainName string

	for line := range strings.Lines(text) {
		switch words := splitWords(line); {
		case len(words) == 0:
		case words[0] == "table" && len(words) > 2:
			t = &table{family: words[1], name: words[2], chains: map[string]*chain{}}
			chainName = ""
			if strings.Join(words[:3], " ") != ourTable {
				tables = append(tables, t)
			}
		case words[0] == "chain" && len(words) > 1 && t != nil:
			chainName = words[1]
			t.chains[chainName] = &chain{}
		// A closing brace ends the chain, and lines outside chains are skipped.
		case words[0] == "}" || chainName == "":
			chainName = ""
		case words[0] == "type":
			t.chains[chainName].dropsByDefault = strings.Contains(line, "policy drop")
			if strings.Contains(line, "hook forward") {
				t.forwardChains = append(t.forwardChains, chainName)
			}
			if strings.Contains(line, "hook input") {
				t.inputChains = append(t.inputChains, chainName)
			}
		default:
			t.chains[chainName].rules = append(t.chains[chainName].rules, parseRule(words))
		}
	}
	return tables
}

// parseIptables parses the output of "iptables-save -t filter".
func parseIptables(text string) *table {
	t := &table{name: "filter", chains: map[string]*chain{"FORWARD": {}}, forwardChains: []string{"FORWARD"}, inputChains: []string{"INPUT"}}
	for line := range strings.Lines(text) {
		switch words := splitWords(line); {
		case len(words) < 2:
		case words[0][0] == ':':
			t.chains[words[0][1:]] = &chain{dropsByDefault: words[1] == "DROP"}
		case words[0] == "-A" && t.chains[words[1]] != nil:
			t.chains[words[1]].rules = append(t.chains[words[1]].rules, parseRule(words[2:]))
		}
	}
	return t
}

// parseRule parses the words of one rule, in the syntax of either nft or iptables.
func parseRule(words []string) rule {
	var r rule
	nextWord := func() (word string) {
		if len(words) > 0 {
			word = words[0]
			words = words[1:]
		}
		return word
	}

	nextList := func() []string {
		// A negation, a named set or a verdict map could match anything, so it yields no list.
		if len(words) > 0 && (words[0] == "!=" || words[0] == "vmap" || words[0][0] == '@') {
			return nil
		}
		return strings.FieldsFunc(nextWord(), func(c rune) bool { return strings.ContainsRune(`{}", `, c) })
	}

	for len(words) > 0 && r.verdict == "" {
		switch word := nextWord(); word {
		// These words add no condition by themselves.
		case "counter", "log", "meta", "ct", "ip", "ip6":
		// A standard target is left for the next round, which reads it as the verdict. Any other
		// target is taken for a chain.
		case "-j":
			if len(words) > 0 && !slices.Contains([]string{"ACCEPT", "DROP", "REJECT", "RETURN"}, words[0]) {
				r.verdict, r.target = "jump", nextWord()
			}
		// The argument of these words does not affect which packets match.
		case "prefix", "-m", "--comment":
			nextWord()
		case "iifname", "iif", "-i":
			r.in = nextList()
		case "oifname", "oif", "-o":
			r.out = nextList()
		case "saddr", "daddr", "-s", "-d":
			r.conditional = true
			for _, text := range nextList() {
				if a, err := netip.ParseAddr(text); err == nil {
					r.addresses = append(r.addresses, netip.PrefixFrom(a, a.BitLen()))
				} else if p, err := netip.ParsePrefix(text); err == nil {
					r.addresses = append(r.addresses, p)
				}
			}
		case "state", "--state", "--ctstate":
			states := strings.ToLower(nextWord())
			if states == "vmap" && strings.Contains(nextWord(), "established : accept") {
				states = "established"
				r.verdict = "accept"
			}
			// A rule that leaves out new connections matters only if it matches established ones.
			if !strings.Contains(states, "new") {
				r.established = strings.Contains(states, "established")
				r.irrelevant = r.irrelevant || !r.established
			}
		case "icmp", "icmpv6", "ipv6-icmp", "dnat":
			r.irrelevant = true
		// In iptables, "!" negates the option and the value that follow. Skip both.
		case "!":
			nextWord()
			nextWord()
			r.conditional = true
		case "accept", "ACCEPT", "return", "RETURN":
			r.verdict = strings.ToLower(word)
		// A verdict map is not parsed. It gets the benefit of the doubt, and counts as accepting.
		case "vmap":
			r.verdict = "accept"
		case "drop", "DROP", "reject", "REJECT":
			r.verdict = "drop"
		case "jump":
			r.verdict, r.target = "jump", nextWord()
		case "goto", "-g":
			r.verdict, r.target = "goto", nextWord()
		default:
			r.conditional = true
		}
	}
	return r
}

// splitWords splits a line at the spaces that are outside quotes and braces.
func splitWords(line string) []string {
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
