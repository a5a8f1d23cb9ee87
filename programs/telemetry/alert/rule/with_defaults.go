package rule

import (
	"regexp"
	"slices"

	"github.com/prometheus/prometheus/model/rulefmt"

	"warren/programs/telemetry/internal/yamlfile"
)

// withDefaultsLine matches with_defaults, the one key that warren adds to Prometheus' format. It is
// a key and not a comment so that a version of warren that does not know it refuses the file,
// instead of dropping the default rules.
var withDefaultsLine = regexp.MustCompile(`(?m)^with_defaults: *(true|false) *(#.*)?\r?$`)

// cutWithDefaults removes the key with_defaults from text, and reports whether its value was true.
// All lines keep their numbers.
func cutWithDefaults(text string) (rest string, enabled bool) {
	found := withDefaultsLine.FindStringSubmatchIndex(text)
	if found == nil {
		return text, false
	}
	return text[:found[0]] + text[found[1]:], text[found[2]:found[3]] == "true"
}

// remainingDefaults returns the default groups, without each rule that a rule of the same name in
// userGroups replaces.
func remainingDefaults(userGroups []rulefmt.RuleGroup) []rulefmt.RuleGroup {
	replaced := map[string]bool{}
	for _, g := range userGroups {
		for _, r := range g.Rules {
			replaced[r.Alert+r.Record] = true
		}
	}

	var defaults rulefmt.RuleGroups
	_ = yamlfile.Unmarshal(Defaults, &defaults) // the engine does not start unless they are valid
	for i := range defaults.Groups {
		g := &defaults.Groups[i]
		g.Rules = slices.DeleteFunc(g.Rules, func(r rulefmt.Rule) bool { return replaced[r.Alert+r.Record] })
	}
	return defaults.Groups
}
