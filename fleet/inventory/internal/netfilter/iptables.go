package netfilter

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AddIptables adds the chain or rule from one line of iptables-save's output for a table.
func (s *Ruleset) AddIptables(table, line string) {
	words := splitWords(line)
	switch {
	case len(words) < 2:
	case words[0] == ":INPUT" || words[0] == ":PREROUTING":
		c := s.ensureChain(table + " " + words[0][1:])
		c.receives = func(packet) bool { return true }
		c.dropsByDefault = words[1] == "DROP"
	case words[0] == "-A":
		c := s.ensureChain(table + " " + words[1])
		c.rules = append(c.rules, func(p packet) (action, truth) { return evaluateIptablesRule(table, words[2:], p) })
	}
}

// splitWords splits a line at spaces. A quoted text stays one word and keeps its quotes, so that it
// cannot be mistaken for an option. Spaces within it become underscores.
func splitWords(line string) []string {
	var isQuoted, isEscaped bool
	return strings.FieldsFunc(strings.Map(func(r rune) rune {
		isQuoted = isQuoted != (r == '"' && !isEscaped)
		isEscaped = r == '\\' && !isEscaped
		if r == ' ' && isQuoted {
			return '_'
		}
		return r
	}, line), func(r rune) bool { return r == ' ' })
}

// evaluateIptablesRule returns the action of the rule that consists of words, and whether the rule
// applies to p.
func evaluateIptablesRule(table string, words []string, p packet) (action, truth) {
	applies := yes
	for len(words) > 0 && applies != no {
		// Take the next option with its values, and pad these to at least two.
		isNegated := words[0] == "!" && len(words) > 1
		if isNegated {
			words = words[1:]
		}
		end := 1 + slices.IndexFunc(words[1:], func(word string) bool { return word == "!" || strings.HasPrefix(word, "-") })
		if end == 0 {
			end = len(words)
		}
		option, values := words[0], append(slices.Clip(words[1:end]), "", "")
		words = words[end:]

		switch {
		case option == "-j" || option == "-g":
			return iptablesAction(table, option, values[0]), applies
		case isNegated:
			applies = min(applies, matchesOption(option, values, p).not())
		default:
			applies = min(applies, matchesOption(option, values, p))
		}
	}

	// The rule does not match, or has no target, so it has no effect on the packet.
	return action{}, no
}

// iptablesAction returns the action of the option -j or -g. Another target, such as LOG, is treated
// as a chain that does not exist, so the packet returns from it.
func iptablesAction(table, option, target string) action {
	switch target {
	case "ACCEPT", "NFQUEUE", "QUEUE", "SYNPROXY", "TPROXY", "DNAT", "REDIRECT":
		return action{verdict: verdictAccept}
	case "DROP", "REJECT", "TARPIT":
		return action{verdict: verdictRefuse}
	case "RETURN":
		return action{verdict: verdictReturn}
	}
	if option == "-g" {
		return action{verdictGoto, table + " " + target}
	}
	return action{verdictJump, table + " " + target}
}

// matchesOption evaluates an option of iptables(8) or iptables-extensions(8) for p. values must
// have at least two elements.
func matchesOption(option string, values []string, p packet) truth {
	list := strings.Split(values[0], ",")
	isInRange := func(address netip.Addr) truth {
		first, last, _ := strings.Cut(values[0], "-")
		return truthOf(isBetween(address, first, last))
	}

	switch option {
	case "-m", "--comment":
		return yes
	case "-p":
		return truthOf(slices.Contains([]string{"tcp", "6", "all"}, values[0]))
	case "-i":
		prefix, isWildcard := strings.CutSuffix(values[0], "+")
		return truthOf(p.Interface == values[0] || isWildcard && strings.HasPrefix(p.Interface, prefix))
	case "-s":
		return truthOf(isInPrefix(p.source, values[0]))
	case "-d":
		return truthOf(isInPrefix(p.Address, values[0]))
	case "--src-range":
		return isInRange(p.source)
	case "--dst-range":
		return isInRange(p.Address)
	case "--dport", "--dports", "--ctorigdstport":
		return hasPort(list, p.port)
	case "--sport", "--sports":
		return hasPort(list, p.sourcePort)
	case "--ports":
		return max(hasPort(list, p.port), hasPort(list, p.sourcePort))
	case "--tcp-flags":
		// The first value lists the flags to examine, and the second those that must be set. The
		// packet has only SYN set.
		if slices.Contains(list, "SYN") {
			return truthOf(values[1] == "SYN")
		}
		return truthOf(values[1] == "NONE")
	case "--state", "--ctstate":
		return truthOf(slices.Contains(list, "NEW"))
	case "--dst-type":
		return truthOf(slices.Contains(list, "LOCAL"))
	case "--src-type", "--pkt-type":
		return truthOf(slices.Contains(list, "UNICAST") || values[0] == "unicast")
	case "--mark":
		value, _, _ := strings.Cut(values[0], "/")
		return truthOf(value == "0x0")
	case "--pol":
		return truthOf(values[0] == "none")
	// These options match only packets that are special in some way, such as fragments or those
	// from a listed host. A stranger's packet is taken not to be one.
	case "-f", "--match-set", "--mac-source", "--rcheck", "--update", "--helper", "--uid-owner", "--source-country", "--src-cc", "--physdev-in", "--transparent":
		return no
	}
	return maybe
}

// hasPort reports whether port is among ports, each of which is a number or a range FIRST:LAST.
func hasPort(ports []string, port uint16) truth {
	return truthOf(slices.ContainsFunc(ports, func(text string) bool {
		bounds := strings.Split(text, ":")
		first, _ := strconv.Atoi(bounds[0]) // iptables-save prints numbers
		last, _ := strconv.Atoi(bounds[len(bounds)-1])
		return first <= int(port) && int(port) <= last
	}))
}
