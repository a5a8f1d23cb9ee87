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

// Counter counts machines by the values of a field. A machine counts once for each
// entry of a list or a map, and under "" where the field is unknown.
type Counter struct {
	field field
	// key is set where one entry of a map is counted.
	key    string
	counts map[ref.Val]uint32
}

// NewCounter takes a field's path, with or without "device.", or that of a map and one of its keys.
func NewCounter(path string) (*Counter, error) {
	short := strings.TrimPrefix(path, "device.")
	for _, f := range fields() {
		switch key, below := strings.CutPrefix(short, f.path+"."); {
		case !f.countable():
		case f.path == short, f.path == "source.name" && short == "source":
			return &Counter{f, "", map[ref.Val]uint32{}}, nil
		case f.kind == "map" && below && key != "":
			return &Counter{f, key, map[ref.Val]uint32{}}, nil
		}
	}
	return nil, invalid("--count-by role, site, tags or os.version; warren devices --fields lists more", "cannot count by %.100q", path)
}

// Needs is what must be known of the machines.
func (c *Counter) Needs() Depth { return c.field.depth }

// Add counts one machine.
func (c *Counter) Add(d *Device) { c.add(c.field.get(d), 1) }

func (c *Counter) add(v ref.Val, times uint32) {
	if v == nil || c.field.kind != "list" && c.field.kind != "map" {
		c.counts[v] += times
		return
	}
	list, _ := v.Value().([]string)
	entries, _ := v.Value().(map[string]string)
	switch text, has := entries[c.key]; {
	case c.key != "" && has:
		list = []string{text}
	case c.key != "":
		c.counts[nil] += times
	case c.field.kind == "map":
		list = pairs(entries)
	}
	for _, entry := range list {
		c.counts[types.String(entry)] += times
	}
}

// Counts are sorted by value, with 9 before 10.
func (c *Counter) Counts() []*fleetv1.SearchCount {
	var out []*fleetv1.SearchCount
	for v, n := range c.counts {
		count := &fleetv1.SearchCount{Count: n, Expression: c.expression(v)}
		if v != nil {
			count.Value = fmt.Sprint(v.Value())
		}
		out = append(out, count)
	}
	return MergeCounts(out, nil)
}

// expression is for the machines that are counted under v.
func (c *Counter) expression(v ref.Val) string {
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

// MergeCounts adds up counts by one field, and sorts them as Counts does. It changes them.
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
