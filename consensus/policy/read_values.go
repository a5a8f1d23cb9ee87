package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/tailscale/hujson"

	"warren/mesh/identity"
)

// This file parses the single strings of a policy: selectors (such as "tag:web"), verbs (such as
// "shell"), OS users and ports. Each ...Reader method returns a function that parses one JSON value
// and appends it to a list, or records a mistake.

const nameRule = "a name is 1 to 63 of a-z, 0-9 and -, without - at its ends"

// selectorSide describes which selectors are valid as a source, or as a destination.
type selectorSide struct {
	description  string
	allowsGroups bool
	roles        []string
	hint         string // this side's further selectors, for error messages
}

func sourceSide() selectorSide {
	return selectorSide{description: "a source", allowsGroups: true, roles: []string{"admin"}, hint: ", group:NAME, role:admin"}
}

func destinationSide() selectorSide {
	roles := []string{"controller", "gateway", "device", "technician"}
	return selectorSide{description: "a destination", roles: roles, hint: ", role:" + strings.Join(roles, "|")}
}

func (r *reader) selectorReader(into *[]Selector, side selectorSide) func(*hujson.Value) {
	return func(v *hujson.Value) {
		word, ok := r.readWord(v, side.description)
		if !ok {
			return
		}

		s, valid := readSelector(word, side)
		s.Place = r.placeOf(v)
		if !valid {
			r.fail(s.Place, "%s", side.describeMistake(word))
			return
		}

		*into = append(*into, s)
	}
}

// readSelector parses one selector, and reports whether it is valid on that side.
func readSelector(word string, side selectorSide) (s Selector, valid bool) {
	prefix, rest, colon := strings.Cut(word, ":")
	isGroup := colon && prefix == "group"
	switch {
	case word == "*":
		s.Kind = Everyone
	case !colon && identity.ValidName(word):
		s.Kind = Name
		s.Name = word
	case colon && prefix == "tag" && identity.ValidName(rest):
		s.Kind = WithTag
		s.Name = rest
	case colon && prefix == "customer" && isLabel(rest):
		s.Kind = OfCustomer
		s.Name = identity.CustomerCode(rest)
	case colon && prefix == "site" && isLabel(rest):
		s.Kind = AtSite
		s.Name = identity.Label(rest)
	case isGroup && identity.ValidName(rest) && side.allowsGroups:
		s.Kind = InGroup
		s.Name = rest
	case colon && prefix == "role" && slices.Contains(side.roles, rest):
		s.Kind = InRole
		s.Name = rest
	default:
		return s, false
	}
	return s, true
}

// isLabel reports whether text can be a site or a customer in a record. A pattern with "*" cannot.
func isLabel(text string) bool {
	return strings.TrimSpace(text) != "" && !strings.ContainsFunc(text, func(c rune) bool { return c == '*' || unicode.IsControl(c) })
}

func (s selectorSide) describeMistake(word string) string {
	return fmt.Sprintf("%s is not %s: write *, NAME, tag:NAME, customer:CODE, site:NAME%s; %s", quote(word), s.description, s.hint, nameRule)
}

func (r *reader) verbReader(into *[]Verb) func(*hujson.Value) {
	return func(v *hujson.Value) {
		word, ok := r.readWord(v, "a verb")
		switch {
		case !ok: // readWord has reported the mistake
		case word == "*":
			*into = append(*into, Verbs()...)
		case slices.Contains(Verbs(), Verb(word)):
			*into = append(*into, Verb(word))
		default:
			r.fail(r.placeOf(v), "unknown verb %s; verbs are %s and *", quote(word),
				joinWithCommas(Verbs(), func(v Verb) string { return string(v) }))
		}
	}
}

func (r *reader) readClipboard(v *hujson.Value) Clipboard {
	word, ok := r.readWord(v, `"clipboard"`)
	if !ok {
		return 0
	}

	at := slices.Index(clipboardKeywords(), word)
	if at < 0 {
		r.fail(r.placeOf(v), "unknown clipboard %s; it is both, in, out or none", quote(word))
		return 0
	}
	return Clipboard(at)
}

// userReader returns a function that reads an OS user's name. Systems differ in what they allow
// (Windows has spaces and backslashes), so it refuses only names that are impossible everywhere.
func (r *reader) userReader(into *[]string) func(*hujson.Value) {
	return func(v *hujson.Value) {
		name, ok := r.readWord(v, "an OS user")
		if !ok {
			return
		}

		isForbidden := func(c rune) bool { return !unicode.IsPrint(c) || c == ':' || c == '/' }
		badLength := name == "" || len(name) > 256
		switch {
		case badLength || strings.ContainsFunc(name, isForbidden) || name != strings.TrimSpace(name):
			r.fail(r.placeOf(v), "%s cannot be an OS user", quote(name))
		case name != "*" && strings.Contains(name, "*"):
			r.fail(r.placeOf(v), "%s: patterns are not understood; * alone is any user but root", quote(name))
		default:
			*into = append(*into, name)
		}
	}
}

func (r *reader) portsReader(into *[]Ports) func(*hujson.Value) {
	return func(v *hujson.Value) {
		word, ok := r.readWord(v, "an ip rule")
		if !ok {
			return
		}

		p, mistake := parsePorts(word)
		if mistake != "" {
			r.fail(r.placeOf(v), "%s: %s", quote(word), mistake)
			return
		}
		*into = append(*into, p)
	}
}

// parsePorts parses one element of "ip". mistake is a message, and is empty on success.
func parsePorts(word string) (p Ports, mistake string) {
	switch word {
	case "*":
		return Ports{Protocol: Any}, ""
	case "icmp":
		return Ports{Protocol: ICMP}, ""
	}

	name, ports, colon := strings.Cut(word, ":")
	switch {
	case colon && name == "tcp":
		p.Protocol = TCP
	case colon && name == "udp":
		p.Protocol = UDP
	default:
		return Ports{}, "write *, icmp, tcp:PORT, udp:PORT, tcp:FIRST-LAST or tcp:*"
	}
	if ports == "*" {
		p.First = 0
		p.Last = 65535
		return p, ""
	}

	first, last, isRange := strings.Cut(ports, "-")
	if !isRange {
		last = first
	}
	var ok1, ok2 bool
	p.First, ok1 = parsePort(first)
	p.Last, ok2 = parsePort(last)
	switch {
	case !ok1 || !ok2:
		return Ports{}, "ports are 1 to 65535"
	case p.First > p.Last:
		return Ports{}, "the range ends before it begins"
	}
	return p, ""
}

func parsePort(s string) (uint16, bool) {
	if s == "" || s[0] < '1' || s[0] > '9' { // no sign, no leading zero
		return 0, false
	}
	n, err := strconv.ParseUint(s, 10, 16)
	return uint16(n), err == nil
}

// checkReferences checks that the groups and tags in selectors are defined in the text.
func (r *reader) checkReferences() {
	groups := map[string]bool{}
	for _, g := range r.out.Groups {
		groups[g.Name] = true
	}
	tags := map[string]bool{}
	for _, t := range r.out.Tags {
		tags[t.Name] = true
	}

	for s := range r.out.allSelectors() {
		switch {
		case s.Kind == InGroup && !groups[s.Name]:
			r.fail(s.Place, "%s is not defined in \"groups\"", s)
		case s.Kind == WithTag && r.out.declaresTags && !tags[s.Name]:
			r.fail(s.Place, "%s is not declared; a policy with \"tags\" declares every tag it uses", s)
		}
	}
}

// allSelectors yields the selectors of all customers, grants and tests, in the order of the text.
func (p *Policy) allSelectors() func(yield func(Selector) bool) {
	return func(yield func(Selector) bool) {
		for _, c := range p.Customers {
			for _, s := range c.Technicians {
				if !yield(s) {
					return
				}
			}
		}
		for _, g := range p.Grants {
			for _, s := range slices.Concat(g.Src, g.Dst) {
				if !yield(s) {
					return
				}
			}
		}
		for _, t := range p.Tests {
			for _, s := range slices.Concat([]Selector{t.Src}, t.Allow, t.Deny) {
				if !yield(s) {
					return
				}
			}
		}
	}
}
