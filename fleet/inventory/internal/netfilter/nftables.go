package netfilter

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// AddNftChain adds a chain of an nftables table, which must not be dormant. table has the form
// "FAMILY NAME". Chains of the ingress hook are not evaluated, since not every version of nft shows
// their interface.
func (s *Ruleset) AddNftChain(table, name, hook, policy string) {
	family, _, _ := strings.Cut(table, " ")
	c := s.ensureChain(table + " " + name)
	c.dropsByDefault = policy == "drop"
	if hook == "input" || hook == "prerouting" {
		c.receives = func(p packet) bool { return family == "inet" || family == p.family() }
	}
}

// AddNftRule appends a rule to a chain. statements is the rule's "expr", as encoding/json decodes
// it.
func (s *Ruleset) AddNftRule(table, chain string, statements any) {
	c := s.ensureChain(table + " " + chain)
	c.rules = append(c.rules, func(p packet) (action, truth) { return nftEvaluator{s, table, p}.evaluateRule(asList(statements)) })
}

// family returns the nftables name of the packet's address family.
func (p packet) family() string {
	if p.Address.Is6() {
		return "ip6"
	}
	return "ip"
}

// nftEvaluator evaluates the rules of one nftables table for one packet.
type nftEvaluator struct {
	ruleset *Ruleset
	table   string
	packet
}

// asList returns expr as a list, because nft writes a list of one element as just that element. The
// result is never empty.
func asList(expr any) []any {
	if list, ok := expr.([]any); ok && len(list) > 0 {
		return list
	}
	return []any{expr}
}

// splitExpr returns the key and the value of a JSON object with a single key, which is how nft
// writes an expression or a statement. For anything else, kind is empty.
func splitExpr(expr any) (kind string, body any) {
	if object, _ := expr.(map[string]any); len(object) == 1 {
		for kind, body := range object {
			return kind, body
		}
	}
	return "", nil
}

func jsonField(object any, key string) any {
	fields, _ := object.(map[string]any)
	return fields[key]
}

// evaluateRule returns the action of a rule's statements, and whether the rule applies to the
// packet.
func (e nftEvaluator) evaluateRule(statements []any) (action, truth) {
	applies := yes
	for _, statement := range statements {
		// Statements such as counter and log do not affect the packet's fate. An unknown statement
		// may be a condition, so it makes the rule uncertain.
		switch kind, body := splitExpr(statement); kind {
		case "counter", "log", "mangle", "notrack":
		case "match":
			applies = min(applies, e.evaluateMatch(body))
		case "accept", "queue", "synproxy", "tproxy", "dnat", "redirect":
			return action{verdict: verdictAccept}, applies
		case "drop", "reject":
			return action{verdict: verdictRefuse}, applies
		case "return":
			return action{verdict: verdictReturn}, applies
		case "jump":
			return action{verdictJump, fmt.Sprint(e.table, " ", jsonField(body, "target"))}, applies
		case "goto":
			return action{verdictGoto, fmt.Sprint(e.table, " ", jsonField(body, "target"))}, applies
		case "vmap":
			act, isMapped := e.lookUpVerdict(body)
			return act, min(applies, isMapped)
		case "xt": // An iptables extension. nft does not show its content; only iptables-save does.
			return action{verdict: verdictAccept}, min(applies, maybe)
		default:
			applies = min(applies, maybe)
		}

		if applies == no {
			break
		}
	}

	return action{}, no
}

// lookUpVerdict returns the action that a verdict map has for the packet, and whether the map has
// an entry for it.
func (e nftEvaluator) lookUpVerdict(vmap any) (action, truth) {
	key := e.evaluateExpr(jsonField(vmap, "key"))
	if key == (absentField{}) {
		return action{}, no
	}

	for _, entry := range e.setElements(jsonField(vmap, "data")) {
		pair := asList(entry)
		// The kernel allows only a plain verdict as a map's value.
		if len(pair) != 2 || jsonField(pair[1], "vmap") != nil {
			continue
		}
		switch matchesValue(key, pair[0]) {
		case yes:
			return e.evaluateRule(pair[1:])
		case maybe:
			// If it is unknown whether the entry matches, assume that the packet may be accepted.
			return action{verdict: verdictAccept}, maybe
		case no:
		}
	}

	return action{}, no
}

// setElements returns the elements of a set literal, or of a named set such as "@name".
func (e nftEvaluator) setElements(set any) []any {
	if kind, body := splitExpr(set); kind == "set" {
		return asList(body)
	}
	return e.ruleset.Elements(e.table, strings.TrimPrefix(fmt.Sprint(set), "@"))
}

// evaluateExpr returns a float64, a netip.Addr, a value of one of these types, or nil if the value
// is unknown.
type (
	// absentField is a field that the packet does not have, such as one of another protocol. No
	// condition on it holds, not even a negated one.
	absentField struct{}
	// symbol is a symbolic value, with an optional second spelling that nft may use for it.
	symbol struct{ name, alias string }
	// flag is the value of a bit mask: the name of the one flag that is set, or "" if none is.
	flag string
	// tuple has the values of a concatenation. The pointer keeps the type comparable.
	tuple struct{ values *[]any }
)

// evaluateExpr returns the value of an expression for the packet, or nil if it is unknown.
func (e nftEvaluator) evaluateExpr(expr any) any {
	kind, body := splitExpr(expr)
	switch kind {
	case "payload":
		return e.headerValue(fmt.Sprint(jsonField(body, "protocol")), fmt.Sprint(jsonField(body, "field")))
	case "meta", "ct":
		return e.metaValue(fmt.Sprint(kind, " ", jsonField(body, "key")))
	case "fib":
		if jsonField(body, "result") == "type" && slices.Contains(asList(jsonField(body, "flags")), "daddr") {
			return symbol{name: "local"}
		}
	case "concat":
		var values []any
		for _, part := range asList(body) {
			values = append(values, e.evaluateExpr(part))
		}
		if slices.Contains(values, any(absentField{})) {
			return absentField{}
		}
		return tuple{&values}
	case "&":
		operands := asList(body)
		return applyMask(e.evaluateExpr(operands[0]), operands[len(operands)-1])
	}
	return nil
}

// headerValue returns the value of a field in one of the packet's headers, or nil if it is unknown.
func (e nftEvaluator) headerValue(protocol, name string) any {
	// The packet has a TCP header (which "th", the transport header, also names), the IP header of
	// its own family, and an Ethernet header. It has none of the other known headers.
	switch protocol {
	case "tcp", "th", e.family(), "ether":
	case "ip", "ip6", "udp", "udplite", "icmp", "icmpv6", "igmp", "sctp", "dccp", "esp", "ah", "comp", "gre", "arp":
		return absentField{}
	default:
		return nil
	}

	switch name {
	case "dport":
		return float64(e.port)
	case "sport":
		return float64(e.sourcePort)
	case "flags":
		return flag("syn")
	case "protocol", "nexthdr":
		return symbol{"tcp", "6"}
	case "type":
		return symbol{name: e.family()}
	}

	switch {
	case protocol == "ether" && name == "saddr":
		// An empty symbol matches no particular hardware address.
		return symbol{}
	case protocol != "ether" && name == "saddr":
		return e.source
	case protocol != "ether" && name == "daddr":
		return e.Address
	}
	return nil
}

// metaValue returns the value of a meta or connection tracking (ct) key, or nil if it is unknown.
func (e nftEvaluator) metaValue(key string) any {
	switch key {
	case "meta iif", "meta iifname":
		return symbol{name: e.Interface}
	case "meta iiftype":
		return symbol{name: "ether"}
	case "meta iifgroup":
		return symbol{"default", "0"}
	case "meta l4proto", "ct protocol":
		return symbol{"tcp", "6"}
	case "meta protocol", "meta nfproto", "ct l3proto":
		if e.Address.Is6() {
			return symbol{"ip6", "ipv6"}
		}
		return symbol{"ip", "ipv4"}
	case "meta pkttype":
		return symbol{"host", "unicast"}
	case "meta mark", "ct mark":
		return 0.0
	case "meta ipsec", "meta secpath":
		return symbol{name: "false"}
	case "meta skuid", "meta skgid", "ct helper":
		return absentField{}
	case "ct state":
		return flag("new")
	case "ct status":
		return flag("")
	case "ct direction":
		return symbol{name: "original"}
	case "ct ip saddr", "ct ip6 saddr":
		return e.source
	case "ct proto-dst":
		return float64(e.port)
	}
	return nil
}

// applyMask returns the result of value & bits, or nil if it is unknown.
func applyMask(value, bits any) any {
	// A flag that the mask leaves out is cleared. A flag within the mask, a zero and an absent
	// field stay as they are.
	if setFlag, isFlag := value.(flag); isFlag && !slices.Contains(parseFlags(bits), setFlag) {
		return flag("")
	} else if isFlag || value == 0.0 || value == (absentField{}) {
		return value
	}
	return nil
}

// parseFlags returns the flags in an expression that joins them by commas or by "|".
func parseFlags(expr any) (all []flag) {
	if kind, operands := splitExpr(expr); kind == "|" {
		expr = operands
	}
	switch expr := expr.(type) {
	case string:
		return []flag{flag(expr)}
	case []any:
		for _, operand := range expr {
			all = append(all, parseFlags(operand)...)
		}
	}
	return all
}

// evaluateMatch reports whether the packet satisfies a match statement, which compares a left and a
// right side.
func (e nftEvaluator) evaluateMatch(match any) truth {
	left := e.evaluateExpr(jsonField(match, "left"))
	right := jsonField(match, "right")
	if left == (absentField{}) {
		return no
	}

	setFlag, isFlag := left.(flag)
	number, isNumber := left.(float64)
	bound, hasBound := right.(float64)

	// For flags, "in" asks whether the packet's flag is among those on the right, and "!" asks the
	// opposite.
	switch op := jsonField(match, "op"); {
	case isFlag && (op == "in" || op == "!") && len(parseFlags(right)) > 0:
		return truthOf(slices.Contains(parseFlags(right), setFlag) == (op == "in"))
	case op == "==" || op == "in":
		return e.matchesValueOrSet(left, right)
	case op == "!=":
		return e.matchesValueOrSet(left, right).not()
	case isNumber && hasBound:
		return truthOf(number < bound && (op == "<" || op == "<=") || number > bound && (op == ">" || op == ">=") || number == bound && (op == "<=" || op == ">="))
	}
	return maybe
}

// matchesValue compares a value from evaluateExpr with expr, which is a constant, a prefix, a range
// or a concatenation of these.
func matchesValue(value, expr any) truth {
	kind, body := splitExpr(expr)
	text, _ := expr.(string)
	switch {
	case value == nil:
		return maybe
	case kind == "elem":
		return matchesValue(value, jsonField(body, "val"))
	}

	operands := asList(body)
	first, last := operands[0], operands[len(operands)-1]
	switch value := value.(type) {
	case tuple:
		if len(operands) != len(*value.values) {
			return maybe
		}
		allMatch := yes
		for i, part := range *value.values {
			allMatch = min(allMatch, matchesValue(part, operands[i]))
		}
		return allMatch
	case flag:
		flags := parseFlags(expr)
		return truthOf(slices.Equal(flags, []flag{value}) || value == "" && expr == 0.0)
	case symbol:
		text = fmt.Sprint(expr)
		prefix, isWildcard := strings.CutSuffix(text, "*")
		return truthOf(text == value.name || text == value.alias || isWildcard && strings.HasPrefix(value.name, prefix))
	case netip.Addr:
		if kind == "prefix" {
			text = fmt.Sprint(jsonField(body, "addr"), "/", jsonField(body, "len"))
		}
		return truthOf(isInPrefix(value, text) || kind == "range" && isBetween(value, fmt.Sprint(first), fmt.Sprint(last)))
	case float64:
		from, _ := first.(float64)
		to, _ := last.(float64)
		return truthOf(expr == value || kind == "range" && from <= value && value <= to)
	}
	return maybe
}

// matchesValueOrSet is like matchesValue, but expr may also be a set, one of whose elements must
// match.
func (e nftEvaluator) matchesValueOrSet(value, expr any) truth {
	name, _ := expr.(string)
	if value == nil || jsonField(expr, "set") == nil && !strings.HasPrefix(name, "@") {
		return matchesValue(value, expr)
	}

	found := no
	for _, element := range e.setElements(expr) {
		found = max(found, matchesValue(value, element))
	}
	return found
}
