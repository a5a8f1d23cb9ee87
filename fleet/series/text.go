package series

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"warren/fleet"
)

// TextContentType is the media type of what Text writes.
const TextContentType = "text/plain; version=0.0.4; charset=utf-8"

// Text writes a reading in Prometheus' text exposition format. It has the same
// samples as Encode's.
func Text(samples []fleet.Sample) []byte {
	samples = clean(samples)
	slices.SortStableFunc(samples, func(a, b fleet.Sample) int { return strings.Compare(a.Name, b.Name) })
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	var out []byte
	var m Metric
	for _, s := range samples {
		if s.Name != m.Name {
			m, _ = Lookup(s.Name)
			out = fmt.Appendf(out, "# HELP %s %s\n# TYPE %[1]s gauge\n", m.Name, m.Help)
		}
		out = append(out, m.Name...)
		if m.Label != "" {
			out = fmt.Appendf(out, `{%s="%s"}`, m.Label, escape.Replace(s.Thing))
		}
		out = append(strconv.AppendFloat(append(out, ' '), s.Value, 'f', -1, 64), '\n')
	}
	return out
}
