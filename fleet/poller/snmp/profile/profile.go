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
	"warren/fleet/poller/kind"
)

// Profile is never changed once it is parsed. Its OIDs have a leading dot.
type Profile struct {
	Name, Description string
	// It fits a device whose sysObjectID is at or below one of ObjectIDs, if there are any,
	// and which has a value at or below one of When, if there are any.
	ObjectIDs, When []string
	// SysDescr, if any, has to match the device's description too.
	SysDescr *regexp.Regexp
	// Wildcard says that the number which follows When on the device replaces "*" in OIDs.
	Wildcard bool
	Class    string
	// Reader is one of Readers, or empty.
	Reader string
	// Inventory is by "vendor", "model", "serial" and "firmware".
	Inventory  map[string]Text
	Metrics    []Metric
	Components []Component
	States     []State
	// Strict makes a problem of a value that the Map of a metric or a component lacks.
	Strict bool
}

// Readers are the names of the readers in package mib, in the order in which they run.
func Readers() []string {
	return []string{"apc", "eaton", "printer", "ups", "interfaces", "addresses", "entity", "host", "sensors", "cisco-sensors", "poe", "lldp", "bridge"}
}

// Text is Before, the value of OID in the same row (or the row's index), and After.
type Text struct {
	Before, OID, After string
	Index              bool
	// Match, if any, cuts a part out of the value.
	Match *regexp.Regexp
}

// Entry is a scalar, or a column with a value for each row.
type Entry struct {
	OID   string
	Name  Text
	Match *regexp.Regexp
	// Where, if it has an OID, leaves out the rows in which it is empty.
	Where Text
}

// Metric makes series of an entry.
type Metric struct {
	Entry
	// Label is empty for a metric with one series.
	Metric, Label string
	Scale         float64
	// Map is by the value's text in lower case. Where there is one, other values are unknown.
	Map map[string]float64
}

// Component makes parts that can fail of an entry. Those of one name are one part, with the
// worst health.
type Component struct {
	Entry
	Kind string
	// Map gives "ok", "warning", "failed" or "absent", by the value's text in lower case.
	Map                   map[string]string
	Detail, Model, Serial Text
}

// State makes problems of an entry. A value that Problems lacks is one too.
type State struct {
	Entry
	// Problems is by the value's text in lower case. A healthy value has the zero Problem.
	Problems map[string]Problem
}

// Problem is what is wrong with a device, in English.
type Problem struct {
	Severity kind.Severity
	Text     string
}

// Cut gives the first group that has matched, or else the whole match. Without a pattern it
// gives all of text.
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
	if parts = slices.Compact(parts); len(parts) > 8 {
		parts = append(parts[:7], fmt.Sprintf("and %d more", len(parts)-7))
	}
	return strings.Join(parts, ", ")
}

//go:embed builtin/*.yaml
var builtIn embed.FS

// BuiltIn gives the built-in profiles by name, without their summaries.
func BuiltIn() (out []*agentlessv1.Profile) {
	files, _ := fs.Glob(builtIn, "builtin/*.yaml") // the pattern is valid
	for _, file := range files {
		text, _ := builtIn.ReadFile(file) // Glob has found it
		out = append(out, &agentlessv1.Profile{Name: strings.TrimSuffix(path.Base(file), ".yaml"), Text: text})
	}
	slices.SortFunc(out, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}
