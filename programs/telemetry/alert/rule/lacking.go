package rule

import (
	"regexp"
	"slices"
	"strings"
)

// newerRulesComment matches the comment in default.yaml that lists the rules which earlier versions
// did not have. A user's copy of the file keeps that comment. So if the user deletes such a rule on
// purpose, the copy still names it, and Lacking does not report it.
var newerRulesComment = regexp.MustCompile(`(?m)^# Newer rules:.*(\n#   .*)*`)

var wordPattern = regexp.MustCompile(`\w+`)

// Lacking returns the newer default rules that f is missing. A rule is not missing if the text of f
// mentions its name anywhere, or if f has an alerting rule with the same expression.
func (f *File) Lacking(defaults *File) []*Rule {
	if f.WithDefaults {
		return nil
	}

	newerNames := wordPattern.FindAllString(newerRulesComment.FindString(defaults.Text), -1)
	fileWords := wordPattern.FindAllString(f.Text, -1)
	return slices.DeleteFunc(slices.Clone(defaults.Rules), func(defaultRule *Rule) bool {
		return !slices.Contains(newerNames, defaultRule.Alert) || slices.Contains(fileWords, defaultRule.Alert) ||
			slices.ContainsFunc(f.Rules, func(r *Rule) bool {
				// An older copy of the expression may lack the matcher that excludes sensors.
				return r.Alert != "" && (r.Query() == defaultRule.Query() || r.Query() == strings.Replace(defaultRule.Query(), `{class!="sensor"}`, "", 1))
			})
	})
}
