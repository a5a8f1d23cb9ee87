package profile

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

// Profile is a parsed profile, which never changes. Its OIDs have a leading dot.
type Profile struct {
	Name, Description string
	// The profile fits a device whose sysObjectID is at or below one of ObjectIDs, and which has a
	// value at or below one of When. An empty list sets no condition.
	ObjectIDs, When []string
	// SysDescr, if any, has to match the device's description too.
	SysDescr *regexp.Regexp
	// Wildcard says that the number which follows When on the device replaces "*" in OIDs.
	Wildcard bool
	Class    string
	// Reader is one of Readers, or empty.
	Reader string
	// Inventory has the keys "vendor", "model", "serial" and "firmware".
	Inventory  map[string]Text
	Metrics    []Metric
	Components []Component
	States     []State
	// Strict means that a value which the Map of a metric or a component lacks is a problem.
	Strict bool
}

// Readers returns the names of the readers in package mib, in the order in which they run.
func Readers() []string {
	return []string{"apc", "eaton", "printer", "ups", "interfaces", "addresses", "entity", "host", "sensors", "cisco-sensors", "poe", "lldp", "bridge"}
}

// Text is a template. It expands to Before, the value of OID in the same row, and After. If Index
// is set, the row's index takes the place of the value.
type Text struct {
	Before, OID, After string
	Index              bool
	// Match, if any, cuts a part out of the value.
	Match *regexp.Regexp
}

// Entry names the values to read: a scalar, or a column with a value for each row.
type Entry struct {
	OID   string
	Name  Text
	Match *regexp.Regexp
	// Where, if it has an OID, leaves out the rows for which it expands to nothing.
	Where Text
}

// Metric turns the values of an entry into series.
type Metric struct {
	Entry
	// Label is empty for a metric with one series.
	Metric, Label string
	Scale         float64
	// Map translates a value's text, in lower case, into a number. If there is a Map, values that
	// it lacks are unknown.
	Map map[string]float64
}

// Component turns the values of an entry into parts that can fail. Components with the same name
// are one part, which has the worst of their healths.
type Component struct {
	Entry
	Kind string
	// Map translates a value's text, in lower case, into "ok", "warning", "failed", "absent" or
	// "unknown".
	Map                   map[string]string
	Detail, Model, Serial Text
}

// State turns the values of an entry into problems. A value that Problems lacks is a problem too.
type State struct {
	Entry
	// Problems is keyed by the value's text in lower case. A healthy value has the zero Problem.
	Problems map[string]Problem
}

// Problem is what is wrong with a device, in English.
type Problem struct {
	Severity kind.Severity
	Text     string
}

// Cut returns the first group of pattern that matches a part of text, or the whole match if the
// pattern has no groups. With a nil pattern it returns all of text.
func Cut(pattern *regexp.Regexp, text string) string {
	if pattern == nil {
		return text
	}
	groups := pattern.FindStringSubmatch(text)
	if len(groups) == 1 {
		return groups[0]
	}
	for i, group := range groups {
		if i > 0 && group != "" {
			return group
		}
	}
	return ""
}

// Summary says in English what the profile reads.
func (p *Profile) Summary() string {
	if p.Description != "" {
		return p.Description
	}
	var parts []string
	if p.Reader != "" {
		parts = append(parts, p.Reader)
	}
	for _, m := range p.Metrics {
		parts = append(parts, m.Metric)
	}
	for _, c := range p.Components {
		parts = append(parts, "health of each "+c.Kind)
	}
	if len(p.States) > 0 {
		parts = append(parts, "states")
	}
	for field := range p.Inventory {
		parts = append(parts, field)
	}
	if p.Class != "" {
		parts = append(parts, "class "+p.Class)
	}
	slices.Sort(parts)
	parts = slices.Compact(parts)
	if len(parts) > 8 {
		parts = append(parts[:7], fmt.Sprintf("and %d more", len(parts)-7))
	}
	return strings.Join(parts, ", ")
}

//go:embed builtin/*.yaml
var builtIn embed.FS

// BuiltIn returns the built-in profiles, sorted by name and without their summaries.
func BuiltIn() (profiles []*agentlessv1.Profile) {
	files, _ := fs.Glob(builtIn, "builtin/*.yaml") // the pattern is valid
	for _, file := range files {
		text, _ := builtIn.ReadFile(file) // Glob has found it
		profiles = append(profiles, &agentlessv1.Profile{Name: strings.TrimSuffix(path.Base(file), ".yaml"), Text: text})
	}
	slices.SortFunc(profiles, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	return profiles
}
