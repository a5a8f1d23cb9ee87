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
	// The profile fits a device if its sysObjectID is at or below one of ObjectIDs, and if it has a
	// value at or below one of the OIDs in When. An empty list sets no condition.
	ObjectIDs, When []string
	// SysDescr, if it is not nil, has to match the device's description too.
	SysDescr *regexp.Regexp
	// Wildcard means that the profile's OIDs may contain "*". When then has a single OID, and "*"
	// stands for the number that follows that OID on the device.
	Wildcard bool
	Class    string
	// Reader is one of the names that Readers returns, or empty.
	Reader string
	// Inventory has the keys "vendor", "model", "serial" and "firmware".
	Inventory  map[string]Text
	Metrics    []Metric
	Components []Component
	States     []State
	// Strict means that a value is reported as a problem if the Map of its metric or component does
	// not list it.
	Strict bool
}

// Readers returns the names of the readers in package mib, in the order in which they run.
func Readers() []string {
	return []string{"apc", "eaton", "printer", "ups", "interfaces", "addresses", "entity", "host", "sensors", "cisco-sensors", "poe", "lldp", "bridge"}
}

// Text is a template for a string. It expands to Before, then the value of OID in the current row,
// and then After. If Index is set, the row's index takes the place of the value.
type Text struct {
	Before, OID, After string
	Index              bool
	// Match, if it is not nil, selects the part of the value that is used. See Extract.
	Match *regexp.Regexp
}

// Entry names the values to read: a scalar, or a column with a value for each row.
type Entry struct {
	OID string
	// Name gives each value its name, such as the name of a sensor.
	Name Text
	// Match, if it is not nil, selects the part of each value that is used. See Extract.
	Match *regexp.Regexp
	// Where filters the rows if it has an OID. A row is left out if Where expands to "" for that
	// row.
	Where Text
}

// Metric turns the values of an entry into series.
type Metric struct {
	Entry
	// Metric is the name of the metric. Label is the name of the label that tells its series apart,
	// and is empty for a metric with only one series.
	Metric, Label string
	Scale         float64
	// Map translates a value's text, in lower case, into a number. If Map is not nil, a value that
	// it does not list counts as unknown.
	Map map[string]float64
}

// Component turns the values of an entry into parts of the device that can fail. Components with
// the same name and kind are merged into one part, which gets the worst of their health values.
type Component struct {
	Entry
	Kind string
	// Map translates a value's text, in lower case, into "ok", "warning", "failed", "absent" or
	// "unknown".
	Map                   map[string]string
	Detail, Model, Serial Text
}

// State turns the values of an entry into problems.
type State struct {
	Entry
	// Problems maps a value's text, in lower case, to the problem that the value stands for. A
	// healthy value has the zero Problem. A value that is not in the map is reported as a problem
	// too.
	Problems map[string]Problem
}

// Problem describes a fault of a device. Its Text is in English.
type Problem struct {
	Severity kind.Severity
	Text     string
}

// Extract returns the part of text that pattern selects: the first group that is not empty, or the
// whole match if the pattern has no groups. It returns "" if the pattern does not match, and all of
// text if the pattern is nil.
func Extract(pattern *regexp.Regexp, text string) string {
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

// Summary returns the profile's description. For a profile without one, it lists in English the
// things that the profile reads.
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
var builtInFiles embed.FS

// BuiltIn returns the built-in profiles, sorted by name and without their summaries.
func BuiltIn() (profiles []*agentlessv1.Profile) {
	files, _ := fs.Glob(builtInFiles, "builtin/*.yaml") // the pattern is valid
	for _, file := range files {
		text, _ := builtInFiles.ReadFile(file) // Glob has just found the file
		profiles = append(profiles, &agentlessv1.Profile{Name: strings.TrimSuffix(path.Base(file), ".yaml"), Text: text})
	}
	slices.SortFunc(profiles, func(a, b *agentlessv1.Profile) int { return strings.Compare(a.GetName(), b.GetName()) })
	return profiles
}
