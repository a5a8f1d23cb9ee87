package rule

import (
	"regexp"
	"slices"

	"github.com/prometheus/prometheus/model/rulefmt"

	"warren/programs/telemetry/internal/yamlfile"
)

// withDefaults is the one key that warren adds to Prometheus' format. It is a key and no comment,
// so that a version without it refuses the file and does not drop the default rules.
var withDefaults = regexp.MustCompile(`(?m)^with_defaults: *(true|false) *(#.*)?\r?$`)

// cutWithDefaults returns a text without that key, in which all lines keep their numbers.
func cutWithDefaults(text string) (rest string, set bool) {
	found := withDefaults.FindStringSubmatchIndex(text)
	if found == nil {
		return text, false
	}
	return text[:found[0]] + text[found[1]:], text[found[2]:found[3]] == "true"
}

// defaultsBeside returns the default groups, without the rules that own groups replace by name.
func defaultsBeside(own []rulefmt.RuleGroup) []rulefmt.RuleGroup {
	replaced := map[string]bool{}
	for _, g := range own {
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
