package series

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"warren/fleet"
)

// TextContentType is the media type of the output of Text.
const TextContentType = "text/plain; version=0.0.4; charset=utf-8"

// Text returns a reading in Prometheus' text exposition format. It includes the same samples as
// Encode does.
func Text(samples []fleet.Sample) []byte {
	samples = sanitiseSamples(samples)
	slices.SortStableFunc(samples, func(a, b fleet.Sample) int { return strings.Compare(a.Name, b.Name) })

	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	var out []byte
	var metric Metric
	for _, s := range samples {
		if s.Name != metric.Name {
			metric, _ = Lookup(s.Name)
			out = fmt.Appendf(out, "# HELP %s %s\n# TYPE %[1]s gauge\n", metric.Name, metric.Help)
		}
		out = append(out, metric.Name...)
		if metric.Label != "" {
			out = fmt.Appendf(out, `{%s="%s"}`, metric.Label, escape.Replace(s.LabelValue))
		}
		out = append(strconv.AppendFloat(append(out, ' '), s.Value, 'f', -1, 64), '\n')
	}
	return out
}
