package receivers

import (
	"maps"
	"slices"
	"strings"

	"warren/internal/outline"
)

// OutlineOf returns an outline of a receivers file, for comparing it with another version. The
// outline has an entry for each receiver, with the routes that lead to it, and an entry "settings"
// for the file's other keys. It is nil if text cannot be parsed, or is too large with its aliases
// expanded.
func OutlineOf(text []byte) outline.Outline {
	f, err := Parse(text)
	if err != nil || f.isBloated() {
		return nil
	}

	out := outline.Outline{}
	if settings := Fields(f.root); len(settings) > 0 {
		out["settings"] = settings
	}

	// conditions maps a receiver's name to the descriptions of the routes that lead to it.
	conditions := map[string][]string{}
	for _, route := range listItems(nodeAt(f.root, Routes)) {
		description := describeRoute(Fields(route))
		for _, name := range stringsAt(route, "to") {
			conditions[name] = append(conditions[name], description)
		}
	}

	for _, n := range listItems(nodeAt(f.root, Receivers)) {
		name := stringAt(n, "name")
		fields := Fields(n)
		delete(fields, "name")
		delete(fields, TicketsSince)
		slices.Sort(conditions[name])
		conditions[name] = slices.Compact(conditions[name])
		fields[Routes] = strings.Join(conditions[name], "; ")
		out["receiver "+name] = fields
	}
	return out
}

// describeRoute returns a route's conditions as a phrase. It modifies fields.
func describeRoute(fields map[string]string) string {
	delete(fields, "to")
	if len(fields) == 0 {
		return "everything"
	}

	var conditions []string
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		conditions = append(conditions, key+" "+strings.ReplaceAll(fields[key], "\n", " or "))
	}
	return strings.Join(conditions, " and ")
}
