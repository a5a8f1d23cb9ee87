package netfilter

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// AddNftChain takes a chain of a table that is not dormant. A table is named as "FAMILY NAME". Chains
// of the hook ingress do not count, since not every nft tells their interface.
func (s *Ruleset) AddNftChain(table, name, hook, policy string) {
	family, _, _ := strings.Cut(table, " ")
	c := s.chain(table + " " + name)
	c.drops = policy == "drop"
	if hook == "input" || hook == "prerouting" {
		c.meets = func(p packet) bool { return family == "inet" || family == p.family() }
	}
}

// AddNftRule takes the "expr" of a rule, as encoding/json decodes it.
func (s *Ruleset) AddNftRule(table, chain string, statements any) {
	c := s.chain(table + " " + chain)
	c.rules = append(c.rules, func(p packet) (action, truth) { return nftRule{s, table, p}.apply(listOf(statements)) })
}

func (p packet) family() string {
	if p.Address.Is6() {
		return "ip6"
	}
	return "ip"
}

// nftRule applies the statements of a rule in a table to a packet.
type nftRule struct {
	ruleset *Ruleset
	table   string
	packet
}

// listOf allows for nft's writing a list of one as that one. It is never empty.
func listOf(expr any) []any {
	if list, ok := expr.([]any); ok && len(list) > 0 {
		return list
	}
	return []any{expr}
}

// kindOf takes apart an object with one key.
func kindOf(expr any) (kind string, body any) {
	if object, _ := expr.(map[string]any); len(object) == 1 {
		for kind, body := range object {
			return kind, body
		}
	}
	return "", nil
}

func field(object any, key string) any {
	fields, _ := object.(map[string]any)
	return fields[key]
}

func (r nftRule) apply(statements []any) (action, truth) {
	applies := yes
	for _, statement := range statements {
		switch kind, body := kindOf(statement); kind {
		case "counter", "log", "mangle", "notrack":
		case "match":
			applies = min(applies, r.matches(body))
		case "accept", "queue", "synproxy", "tproxy", "dnat", "redirect":
			return action{verdict: accepts}, applies
		case "drop", "reject":
			return action{verdict: refuses}, applies
		case "return":
			return action{verdict: returns}, applies
		case "jump":
			return action{jumps, fmt.Sprint(r.table, " ", field(body, "target"))}, applies
		case "goto":
			return action{goesTo, fmt.Sprint(r.table, " ", field(body, "target"))}, applies
		case "vmap":
			a, isMapped := r.lookUp(body)
			return a, min(applies, isMapped)
		case "xt": // nft does not show what iptables has put there, which iptables-save does
			return action{verdict: accepts}, min(applies, maybe)
		default:
			applies = min(applies, maybe)
		}

		if applies == no {
			break
		}
	}
	return action{}, no
}

// lookUp applies a map of verdicts.
func (r nftRule) lookUp(vmap any) (action, truth) {
	key := r.value(field(vmap, "key"))
	if key == (absent{}) {
		return action{}, no
	}

	for _, entry := range r.elements(field(vmap, "data")) {
		pair := listOf(entry)
		if len(pair) != 2 || field(pair[1], "vmap") != nil { // the kernel holds nothing but a verdict there
			continue
		}
		switch equals(key, pair[0]) {
		case yes:
			return r.apply(pair[1:])
		case maybe:
			return action{verdict: accepts}, maybe
		case no:
		}
	}
	return action{}, no
}

func (r nftRule) elements(set any) []any {
	if kind, body := kindOf(set); kind == "set" {
		return listOf(body)
	}
	return r.ruleset.Elements(r.table, strings.TrimPrefix(fmt.Sprint(set), "@"))
}

// The value of an expression is nil where it is unknown, a float64, a netip.Addr, or one of these.
type (
	// absent is a field of another protocol. No condition on it holds, not even a negated one.
	absent struct{}
	// word is a name, which nft may also write in another way.
	word struct{ name, alias string }
	// flag is the one flag that is set, or empty.
	flag string
	// tuple has the values of a concatenation.
	tuple struct{ values *[]any }
)

func (r nftRule) value(expr any) any {
	kind, body := kindOf(expr)
	switch kind {
	case "payload":
		return r.headerValue(fmt.Sprint(field(body, "protocol")), fmt.Sprint(field(body, "field")))
	case "meta", "ct":
		return r.metaValue(fmt.Sprint(kind, " ", field(body, "key")))
	case "fib":
		if field(body, "result") == "type" && slices.Contains(listOf(field(body, "flags")), "daddr") {
			return word{name: "local"}
		}
	case "concat":
		var values []any
		for _, part := range listOf(body) {
			values = append(values, r.value(part))
		}
		if slices.Contains(values, any(absent{})) {
			return absent{}
		}
		return tuple{&values}
	case "&":
		operands := listOf(body)
		return mask(r.value(operands[0]), operands[len(operands)-1])
	}
	return nil
}

func (r nftRule) headerValue(protocol, name string) any {
	switch protocol {
	case "tcp", "th", r.family(), "ether":
	case "ip", "ip6", "udp", "udplite", "icmp", "icmpv6", "igmp", "sctp", "dccp", "esp", "ah", "comp", "gre", "arp":
		return absent{}
	default:
		return nil
	}

	switch name {
	case "dport":
		return float64(r.port)
	case "sport":
		return float64(r.sourcePort)
	case "flags":
		return flag("syn")
	case "protocol", "nexthdr":
		return word{"tcp", "6"}
	case "type":
		return word{name: r.family()}
	}
	switch {
	case protocol == "ether" && name == "saddr":
		return word{}
	case protocol != "ether" && name == "saddr":
		return r.source
	case protocol != "ether" && name == "daddr":
		return r.Address
	}
	return nil
}

func (r nftRule) metaValue(key string) any {
	switch key {
	case "meta iif", "meta iifname":
		return word{name: r.Interface}
	case "meta iiftype":
		return word{name: "ether"}
	case "meta iifgroup":
		return word{"default", "0"}
	case "meta l4proto", "ct protocol":
		return word{"tcp", "6"}
	case "meta protocol", "meta nfproto", "ct l3proto":
		if r.Address.Is6() {
			return word{"ip6", "ipv6"}
		}
		return word{"ip", "ipv4"}
	case "meta pkttype":
		return word{"host", "unicast"}
	case "meta mark", "ct mark":
		return 0.0
	case "meta ipsec", "meta secpath":
		return word{name: "false"}
	case "meta skuid", "meta skgid", "ct helper":
		return absent{}
	case "ct state":
		return flag("new")
	case "ct status":
		return flag("")
	case "ct direction":
		return word{name: "original"}
	case "ct ip saddr", "ct ip6 saddr":
		return r.source
	case "ct proto-dst":
		return float64(r.port)
	}
	return nil
}

func mask(value, bits any) any {
	if set, ok := value.(flag); ok && !slices.Contains(flagsOf(bits), set) {
		return flag("")
	} else if ok || value == 0.0 || value == (absent{}) {
		return value
	}
	return nil
}

// flagsOf reads flags that are joined by commas or by "|".
func flagsOf(expr any) (all []flag) {
	if kind, operands := kindOf(expr); kind == "|" {
		expr = operands
	}
	switch expr := expr.(type) {
	case string:
		return []flag{flag(expr)}
	case []any:
		for _, operand := range expr {
			all = append(all, flagsOf(operand)...)
		}
	}
	return all
}

func (r nftRule) matches(match any) truth {
	left := r.value(field(match, "left"))
	right := field(match, "right")
	if left == (absent{}) {
		return no
	}

	set, isFlag := left.(flag)
	number, isNumber := left.(float64)
	bound, hasBound := right.(float64)
	switch op := field(match, "op"); {
	case isFlag && (op == "in" || op == "!") && len(flagsOf(right)) > 0:
		return truthOf(slices.Contains(flagsOf(right), set) == (op == "in"))
	case op == "==" || op == "in":
		return r.isIn(left, right)
	case op == "!=":
		return r.isIn(left, right).not()
	case isNumber && hasBound:
		return truthOf(number < bound && (op == "<" || op == "<=") || number > bound && (op == ">" || op == ">=") || number == bound && (op == "<=" || op == ">="))
	}
	return maybe
}

// equals compares a value with a constant, a prefix or a range.
func equals(value, expr any) truth {
	kind, body := kindOf(expr)
	text, _ := expr.(string)
	switch {
	case value == nil:
		return maybe
	case kind == "elem":
		return equals(value, field(body, "val"))
	}

	bounds := listOf(body)
	first, last := bounds[0], bounds[len(bounds)-1]
	switch value := value.(type) {
	case tuple:
		if len(bounds) != len(*value.values) {
			return maybe
		}
		all := yes
		for i, part := range *value.values {
			all = min(all, equals(part, bounds[i]))
		}
		return all
	case flag:
		flags := flagsOf(expr)
		return truthOf(slices.Equal(flags, []flag{value}) || value == "" && expr == 0.0)
	case word:
		text = fmt.Sprint(expr)
		start, isWildcard := strings.CutSuffix(text, "*")
		return truthOf(text == value.name || text == value.alias || isWildcard && strings.HasPrefix(value.name, start))
	case netip.Addr:
		if kind == "prefix" {
			text = fmt.Sprint(field(body, "addr"), "/", field(body, "len"))
		}
		return truthOf(isInPrefix(value, text) || kind == "range" && isWithin(value, fmt.Sprint(first), fmt.Sprint(last)))
	case float64:
		from, _ := first.(float64)
		to, _ := last.(float64)
		return truthOf(expr == value || kind == "range" && from <= value && value <= to)
	}
	return maybe
}

// isIn is equals, and also takes a set.
func (r nftRule) isIn(value, set any) truth {
	name, _ := set.(string)
	if value == nil || field(set, "set") == nil && !strings.HasPrefix(name, "@") {
		return equals(value, set)
	}

	found := no
	for _, element := range r.elements(set) {
		found = max(found, equals(value, element))
	}
	return found
}
