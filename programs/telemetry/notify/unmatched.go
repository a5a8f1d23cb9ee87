package notify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/fleet/receivers"
)

// unmatchedValue is a value in a route's condition that matches nothing as it is written, such as a
// misspelt severity or the short name of a site.
type unmatchedValue struct {
	// key names the condition: "severity", "alert", "site" or "customer".
	key, value string
	// candidates are the sites or customers that the value may stand for.
	candidates []string
	// reason explains the mistake if there are no candidates.
	reason string
}

func (u unmatchedValue) String() string {
	var quoted []string
	for _, candidate := range u.candidates {
		quoted = append(quoted, strconv.Quote(candidate))
	}

	switch len(quoted) {
	case 0:
		return u.reason
	case 1:
		return fmt.Sprintf("the %s %q has to be stored as %s; apply the file again", u.key, u.value, quoted[0])
	}
	return fmt.Sprintf("the %s %q is ambiguous; write %s", u.key, u.value, strings.Join(quoted, " or "))
}

// findUnmatched returns the unmatched values in a route that leads to the given receiver.
func (env parserEnv) findUnmatched(rt route, to *receiver) []unmatchedValue {
	var unmatched []unmatchedValue
	// check collects the values of one condition that do not match. A value matches if it is its
	// own only candidate.
	check := func(key string, values []string, candidatesOf func(value string) []string, reasonFormat string) {
		for _, value := range values {
			if candidates := candidatesOf(value); !slices.Equal(candidates, []string{value}) {
				unmatched = append(unmatched, unmatchedValue{key, value, candidates, fmt.Sprintf(reasonFormat, value)})
			}
		}
	}
	lookUpIn := func(known []string) func(string) []string {
		return func(value string) []string {
			if conditionAllows(known, value) {
				return []string{value}
			}
			return nil
		}
	}

	if to.getsTickets {
		check("site", rt.sites, func(string) []string { return nil }, "tickets are selected by customer only; remove the site %q")
	} else {
		severities := append([]string{"critical", "warning", "info"}, env.severities...)
		check("severity", rt.severities, lookUpIn(severities), "no default rule has the severity %q; they use critical, warning and info")
		check("alert", rt.alerts, lookUpIn(env.alerts), "no rule is named %q; warren alerts rules show prints them")
	}
	if env.places == nil {
		return unmatched
	}

	customers := rt.customers
	if env.customer != "" {
		customers = []string{env.customer}
	}
	siteReason := "no machine has the site %q"
	if len(customers) > 0 {
		siteReason += " at the route's customer"
	}

	if !to.getsTickets {
		check("site", rt.sites, func(value string) []string { return env.places.Sites(value, customers) }, siteReason)
	}
	check("customer", rt.customers, env.places.Customers, "no machine has the customer %q")
	return unmatched
}

// fatalValues returns the unmatched values that keep the route from ever matching, because their
// condition has no other value that matches.
func (r route) fatalValues(unmatched []unmatchedValue) []unmatchedValue {
	matchingByKey := map[string]int{"severity": len(r.severities), "alert": len(r.alerts), "site": len(r.sites), "customer": len(r.customers)}
	for _, u := range unmatched {
		matchingByKey[u.key]--
	}
	return slices.DeleteFunc(slices.Clone(unmatched), func(u unmatchedValue) bool { return matchingByKey[u.key] > 0 })
}

// reportUnmatched reports the unmatched values of a route. An ambiguous value is an error. Any
// other is only a warning, because the rule or the machine may be added later. A value with exactly
// one candidate is replaced by that candidate when the file is signed.
func (p *parser) reportUnmatched(fields map[string]*yaml.Node, rt route, to *receiver) {
	var remaining []unmatchedValue
	for _, u := range p.env.findUnmatched(rt, to) {
		line := fields[u.key].Line
		switch {
		case len(u.candidates) == 1:
			p.addWarning("line %d: the %s %q is stored as %q", line, u.key, u.value, u.candidates[0])
			continue
		case len(u.candidates) > 1 && !p.env.isInCurrentFile(u):
			p.addError(line, "%s", u)
		default:
			p.addWarning("line %d: %s", line, u)
		}
		remaining = append(remaining, u)
	}

	if fatal := rt.fatalValues(remaining); len(fatal) > 0 {
		p.addWarning("line %d: as it is, this route to %q can never match", fields[fatal[0].key].Line, to.name)
	}
}

// isInCurrentFile reports whether the current receivers file already has the value. Such a value
// must not block other edits to the file.
func (env parserEnv) isInCurrentFile(u unmatchedValue) bool {
	file, err := receivers.Parse(env.currentFile.GetBody())
	return err == nil && slices.Contains(file.RouteValues(u.key), u.value)
}

// deadRouteReasons explains why routes to a receiver of the current file can never match.
func (env parserEnv) deadRouteReasons(to *receiver) []string {
	var reasons []string
	for _, rt := range to.routes {
		for _, u := range rt.fatalValues(env.findUnmatched(rt, to)) {
			reasons = append(reasons, u.String())
		}
	}
	return slices.Compact(reasons)
}
