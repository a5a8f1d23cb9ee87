package query

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"warren/fleet/series"
)

// serveFederate writes the newest sample of each matching series in Prometheus' text format. It
// leaves out series that are stale or have no sample within the lookback period.
func serveFederate(ctx context.Context, r *request) error {
	samplesByMetric := map[string][]promql.Sample{}
	var it chunkenc.Iterator
	err := r.eachSeries(ctx, storage.SelectHints{Start: r.time - lookback.Milliseconds(), End: r.time}, func(s storage.Series) error {
		newest := promql.Sample{Metric: s.Labels()}
		for it = s.Iterator(it); it.Next() == chunkenc.ValFloat; {
			newest.T, newest.F = it.At()
		}
		if newest.T != 0 && !value.IsStaleNaN(newest.F) {
			name := model.EscapeName(newest.Metric.Get(model.MetricNameLabel), model.UnderscoreEscaping)
			samplesByMetric[name] = append(samplesByMetric[name], newest)
		}
		return it.Err()
	})
	if err != nil {
		return err
	}

	r.w.Header().Set("Content-Type", series.TextContentType)
	w := bufio.NewWriter(r.w)
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	for _, name := range slices.Sorted(maps.Keys(samplesByMetric)) {
		if m, ok := series.LookupBuiltIn(name); ok {
			fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s gauge\n", name, m.Help)
		} else {
			fmt.Fprintf(w, "# TYPE %s untyped\n", name)
		}

		for _, sample := range samplesByMetric[name] {
			var pairs []string
			sample.Metric.Range(func(l labels.Label) {
				if l.Name != model.MetricNameLabel {
					label := strings.ReplaceAll(model.EscapeName(l.Name, model.UnderscoreEscaping), ":", "_")
					pairs = append(pairs, label+`="`+escape.Replace(l.Value)+`"`)
				}
			})
			fmt.Fprintf(w, "%s{%s} %v %d\n", name, strings.Join(pairs, ","), sample.F, sample.T)
		}
	}

	_ = w.Flush() // fails only if the caller has gone
	return nil
}
