package report

import (
	"context"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/mesh/identity"
)

// parseGroup splits a selector's word of the form tag:T, site:S or customer:C. kind is "" for any
// other word.
func parseGroup(word string) (kind, name string) {
	kind, name, ok := strings.Cut(strings.TrimSpace(word), ":")
	if !ok || !slices.Contains([]string{"tag", "site", "customer"}, kind) {
		return "", ""
	}
	return kind, name
}

// unmatchedGroups returns the tags, sites and customers in a selector that match none of the
// machines.
func unmatchedGroups(selector []string, machines []*fleetv1.SearchHit) []string {
	return slices.DeleteFunc(slices.Clone(selector), func(word string) bool {
		kind, name := parseGroup(word)
		g := map[string]fleet.Groups{"tag": {Tags: []string{name}}, "site": {Sites: []string{name}}, "customer": {Customers: []string{name}}}[kind]
		// Leave out a word that names no group, or whose group has a machine.
		return kind == "" || slices.ContainsFunc(machines, func(hit *fleetv1.SearchHit) bool {
			return g.Match(hit.GetRecord().GetTags(), hit.GetRecord().GetSite(), hit.GetRecord().GetCustomer())
		})
	})
}

// suggestGroup returns the tag, site or customer that a mistyped word most likely means, or "" if
// none is similar. It considers only the groups of machines that the reader may read.
func (src Source) suggestGroup(ctx context.Context, word string) string {
	kind, name := parseGroup(word)
	if kind == "" {
		return ""
	}

	readable, _, _ := src.selectMachines(ctx, nil) // an error only costs the suggestion
	names := map[string][]string{}
	for _, hit := range readable {
		r := hit.GetRecord()
		names["customer"] = append(names["customer"], identity.CustomerCode(r.GetCustomer()))
		names["site"] = append(names["site"], identity.ShortSite(r.GetSite(), r.GetCustomer()))
		names["tag"] = append(names["tag"], r.GetTags()...)
	}

	// Try groups of the word's own kind first.
	for _, kind := range []string{kind, "customer", "site", "tag"} {
		candidates := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names[kind]))), func(s string) bool { return s == "" })
		switch near := identity.Nearest(name, candidates); {
		case strings.Contains(near, " "):
			return "'" + kind + ":" + near + "'"
		case near != "":
			return kind + ":" + near
		}
	}
	return ""
}
