package receivers

import (
	"maps"
	"slices"
	"strings"

	"warren/internal/outline"
)

// OutlineOf has each receiver of a file with the routes that lead to it, and the file's other keys as
// "settings". It is empty for a text that cannot be read.
func OutlineOf(text []byte) outline.Outline {
	f, err := Parse(text)
	if err != nil || f.isBloated() {
		return nil
	}

	out := outline.Outline{}
	if settings := Fields(f.root); len(settings) > 0 {
		out["settings"] = settings
	}

	conditions := map[string][]string{}
	for _, route := range list(get(f.root, Routes)) {
		text := describeRoute(Fields(route))
		for _, name := range values(route, "to") {
			conditions[name] = append(conditions[name], text)
		}
	}

	for _, n := range list(get(f.root, Receivers)) {
		name := value(n, "name")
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
