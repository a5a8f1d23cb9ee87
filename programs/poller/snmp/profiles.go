package snmp

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/snmp/profile"
)

// CheckProfile parses a profile and returns an English summary of the values that it reads. If the
// profile cannot be used, the error names the faulty line.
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
	for i, p := range parsedBuiltIns() {
		all[i].Summary = p.Summary()
	}
	return all
}

// parsedBuiltIns returns the built-in profiles, which are parsed once and shared by all sources.
var parsedBuiltIns = sync.OnceValue(func() (parsed []*profile.Profile) { //nolint:gochecknoglobals // it never changes
	for _, file := range profile.BuiltIn() {
		p, err := profile.Parse(file.GetName(), file.GetText())
		if err != nil {
			panic(fmt.Sprintf("built-in profile %s: %v", file.GetName(), err))
		}
		parsed = append(parsed, p)
	}
	return parsed
})

// orderedProfiles returns all profiles in the order in which they are read. The order matters,
// because the first profile to give a value wins. The users' profiles come first, then the built-in
// profiles for particular makers, and last all profiles that name a reader. A user's profile
// replaces the built-in profile of the same name.
//
// parseErrors maps the name of each user's profile that this release cannot parse to its error.
func orderedProfiles(userProfiles []*agentlessv1.Profile) (all []*profile.Profile, parseErrors map[string]error) {
	parseErrors = map[string]error{}
	for _, file := range userProfiles {
		if p, err := profile.Parse(file.GetName(), file.GetText()); err != nil {
			parseErrors[file.GetName()] = err
		} else {
			all = append(all, p)
		}
	}

	for _, p := range parsedBuiltIns() {
		if !slices.ContainsFunc(all, func(other *profile.Profile) bool { return other.Name == p.Name }) {
			all = append(all, p)
		}
	}

	// A profile without a reader has the index -1, and so sorts first.
	order := profile.Readers()
	slices.SortStableFunc(all, func(a, b *profile.Profile) int {
		return cmp.Compare(slices.Index(order, a.Reader), slices.Index(order, b.Reader))
	})
	return all, parseErrors
}
