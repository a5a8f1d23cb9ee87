package snmp

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/snmp/profile"
)

// CheckProfile returns an English summary of what a profile reads, or an error that names the line
// at which it cannot be used.
func CheckProfile(text []byte) (summary string, err error) {
	p, err := profile.Parse("", text)
	if err != nil {
		return "", err
	}
	return p.Summary(), nil
}

// BuiltInProfiles returns the built-in profiles with their summaries, sorted by name.
func BuiltInProfiles() []*agentlessv1.Profile {
	all := profile.BuiltIn()
	for i, p := range builtIn() {
		all[i].Summary = p.Summary()
	}
	return all
}

// builtIn returns the built-in profiles, which are parsed once and shared by all sources.
var builtIn = sync.OnceValue(func() (parsed []*profile.Profile) { //nolint:gochecknoglobals // it never changes
	for _, file := range profile.BuiltIn() {
		p, err := profile.Parse(file.GetName(), file.GetText())
		if err != nil {
			panic(fmt.Sprintf("built-in profile %s: %v", file.GetName(), err))
		}
		parsed = append(parsed, p)
	}
	return parsed
})

// orderedProfiles returns all profiles in the order in which they are read, which matters because
// the first to give a value counts: the users' own, the built-in ones for one maker, and then those
// with a reader. A user's profile replaces the built-in one of the same name. broken holds the
// errors of the users' profiles that this release cannot parse.
func orderedProfiles(own []*agentlessv1.Profile) (all []*profile.Profile, broken map[string]error) {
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
