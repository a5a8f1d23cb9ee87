package rule

import (
	"regexp"
	"slices"
	"strings"
)

// laterDefaults finds the comment in which the default rules list those that earlier versions
// did not have. A copy keeps the comment, so a rule that was taken out of it is still named.
var laterDefaults = regexp.MustCompile(`(?m)^# Newer rules:.*(\n#   .*)*`)

var word = regexp.MustCompile(`\w+`)

// Lacking lists the newer rules of defaults that f names nowhere, and for which it has no
// rule with the same expression.
func (f *File) Lacking(defaults *File) []*Rule {
	if f.WithDefaults {
		return nil
	}
	newer := word.FindAllString(laterDefaults.FindString(defaults.Text), -1)
	named := word.FindAllString(f.Text, -1)
	return slices.DeleteFunc(slices.Clone(defaults.Rules), func(d *Rule) bool {
		return !slices.Contains(newer, d.Alert) || slices.Contains(named, d.Alert) ||
			slices.ContainsFunc(f.Rules, func(r *Rule) bool {
				return r.Alert != "" && (r.Query() == d.Query() || r.Query() == strings.Replace(d.Query(), `{class!="sensor"}`, "", 1))
			})
	})
}
