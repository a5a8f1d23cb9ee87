package snmp

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/snmp/profile"
)

// CheckProfile says in English what a profile reads, or on which line it cannot be used.
func CheckProfile(text []byte) (summary string, err error) {
	p, err := profile.Parse("", text)
	if err != nil {
		return "", err
	}
	return p.Summary(), nil
}

// BuiltInProfiles gives them by name, with their summaries.
func BuiltInProfiles() []*agentlessv1.Profile {
	all := profile.BuiltIn()
	for i, p := range builtIn() {
		all[i].Summary = p.Summary()
	}
	return all
}

// builtIn are parsed once, and shared by all sources.
var builtIn = sync.OnceValue(func() (out []*profile.Profile) { //nolint:gochecknoglobals // it never changes
	for _, file := range profile.BuiltIn() {
		p, err := profile.Parse(file.GetName(), file.GetText())
		if err != nil {
			panic(fmt.Sprintf("built-in profile %s: %v", file.GetName(), err))
		}
		out = append(out, p)
	}
	return out
})

// profiles gives all in the order in which they are read, so that the first to give a value
// counts: the users' own, those for one maker, and those with a reader. A user's profile replaces
// the built-in one of its name. broken are the users' that this release cannot read.
func profiles(own []*agentlessv1.Profile) (all []*profile.Profile, broken map[string]error) {
	broken = map[string]error{}
	for _, file := range own {
		if p, err := profile.Parse(file.GetName(), file.GetText()); err != nil {
			broken[file.GetName()] = err
		} else {
			all = append(all, p)
		}
	}
	for _, p := range builtIn() {
		if !slices.ContainsFunc(all, func(other *profile.Profile) bool { return other.Name == p.Name }) {
			all = append(all, p)
		}
	}
	order := profile.Readers()
	slices.SortStableFunc(all, func(a, b *profile.Profile) int {
		return cmp.Compare(slices.Index(order, a.Reader), slices.Index(order, b.Reader))
	})
	return all, broken
}
