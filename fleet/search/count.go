package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/debver"
)

// Counter counts machines by the values of a field. For a list or a map, a machine counts once for
// each entry. A machine whose field is unknown counts under "".
type Counter struct {
	field field
	// key is set if the field is a map and only the entry with this key is counted.
	key string
	// counts maps a value of the field to the number of machines. The key nil stands for unknown.
	counts map[ref.Val]uint32
}

// NewCounter returns a Counter for the field with the given path, with or without the prefix
// "device.". The path of a map may be followed by a dot and one of its keys.
func NewCounter(path string) (*Counter, error) {
	fieldPath := strings.TrimPrefix(path, "device.")
	for _, f := range allFields() {
		switch key, hasKey := strings.CutPrefix(fieldPath, f.path+"."); {
		// A field that cannot be counted is skipped.
		case !f.isCountable():
		// The path names the whole field. "source" is accepted as short for "source.name".
		case f.path == fieldPath, f.path == "source.name" && fieldPath == "source":
			return &Counter{f, "", map[ref.Val]uint32{}}, nil
		case f.kind == "map" && hasKey && key != "":
			return &Counter{f, key, map[ref.Val]uint32{}}, nil
		}
	}
	return nil, invalidArgument("--count-by role, site, tags or os.version; warren devices --fields lists more", "cannot count by %.100q", path)
}

// Needs returns how much must be known of the machines to count them.
func (c *Counter) Needs() Depth { return c.field.depth }

// Add counts one machine.
func (c *Counter) Add(d *Device) { c.addValue(c.field.get(d), 1) }

// addValue counts the given number of machines, whose field has the value v.
func (c *Counter) addValue(v ref.Val, machines uint32) {
	// An unknown value, or a single value, is counted as it is.
	if v == nil || c.field.kind != "list" && c.field.kind != "map" {
		c.counts[v] += machines
		return
	}

	// v is either a list or a map, so one of list and entries is nil. A map is turned into a list:
	// either the value of the one key that is counted, or all its KEY=VALUE pairs.
	list, _ := v.Value().([]string)
	entries, _ := v.Value().(map[string]string)
	switch text, has := entries[c.key]; {
	case c.key != "" && has:
		list = []string{text}
	case c.key != "":
		c.counts[nil] += machines
	case c.field.kind == "map":
		list = formatPairs(entries)
	}
	for _, entry := range list {
		c.counts[types.String(entry)] += machines
	}
}

// Counts returns the counts, sorted by value in natural order, with 9 before 10.
func (c *Counter) Counts() []*fleetv1.SearchCount {
	var out []*fleetv1.SearchCount
	for v, n := range c.counts {
		count := &fleetv1.SearchCount{Count: n, Expression: c.expressionFor(v)}
		if v != nil {
			count.Value = fmt.Sprint(v.Value())
		}
		out = append(out, count)
	}
	return MergeCounts(out, nil)
}

// expressionFor returns the expression that selects the machines that are counted under v.
func (c *Counter) expressionFor(v ref.Val) string {
	path := "device." + c.field.path
	switch {
	case v == nil && c.key != "":
		return fmt.Sprintf("!(has(%s) && %q in %[1]s)", path, c.key)
	case v == nil:
		return "!has(" + path + ")"
	case c.key != "":
		return fmt.Sprintf("%s[%q] == %q", path, c.key, v.Value())
	case c.field.kind == "map":
		return fmt.Sprintf(`%s.exists(key, key + "=" + %[1]s[key] == %q)`, path, v.Value())
	case c.field.kind == "list":
		return fmt.Sprintf("%q in %s", v.Value(), path)
	default:
		return fmt.Sprintf("%s == %#v", path, v.Value())
	}
}

// MergeCounts adds up two lists of counts by the same field, and sorts the result as Counts does.
// It may modify the elements of a and b.
func MergeCounts(a, b []*fleetv1.SearchCount) (out []*fleetv1.SearchCount) {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(a, b *fleetv1.SearchCount) int {
		return cmp.Or(debver.CompareText(a.GetValue(), b.GetValue()), strings.Compare(a.GetValue(), b.GetValue()), strings.Compare(a.GetExpression(), b.GetExpression()))
	})

	for _, c := range all {
		if last := len(out) - 1; last >= 0 && out[last].GetExpression() == c.GetExpression() {
			out[last].Count += c.GetCount()
		} else {
			out = append(out, c)
		}
	}
	return out
}
