package outline

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Outline maps the name of each item in a file to the item's keys and values.
type Outline map[string]map[string]string

// Change describes an item that differs between two outlines.
type Change struct {
	Name string
	// Before is nil for an item that was added, and After is nil for one that was removed.
	Before, After map[string]string
}

// Compare returns the items that differ, sorted by name.
func Compare(before, after Outline) []Change {
	var changes []Change
	for _, name := range keysOfBoth(before, after) {
		_, existed := before[name]
		_, exists := after[name]
		if existed != exists || !maps.Equal(before[name], after[name]) {
			changes = append(changes, Change{name, before[name], after[name]})
		}
	}
	return changes
}

// Keys returns the keys whose values differ, sorted.
func (c Change) Keys() []string {
	return slices.DeleteFunc(keysOfBoth(c.Before, c.After), func(key string) bool { return c.Before[key] == c.After[key] })
}

// String describes the change in one line. The line includes the changed values, unless the item
// was removed.
func (c Change) String() string {
	if c.After == nil {
		return "- " + c.Name
	}

	sign := "~"
	if c.Before == nil {
		sign = "+"
	}

	var details []string
	for _, key := range c.Keys() {
		if c.Before == nil {
			details = append(details, fmt.Sprintf("%s %s", key, quoteValue(c.After[key])))
		} else {
			details = append(details, fmt.Sprintf("%s %s -> %s", key, quoteValue(c.Before[key]), quoteValue(c.After[key])))
		}
	}
	return fmt.Sprintf("%s %s: %s", sign, c.Name, strings.Join(details, ", "))
}

func quoteValue(value string) string {
	if value == "" {
		return "none"
	}
	return `"` + strings.Join(strings.Fields(value), " ") + `"`
}

func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
