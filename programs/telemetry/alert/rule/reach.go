package rule

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Reach is how far back the file's rules read a metric, beyond the five minutes that any selector
// looks back. It is the longest duration where an expression does not tell.
func (f *File) Reach(metric string) (reach time.Duration) {
	excludes := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && !m.Matches(metric) }
	for _, r := range f.Rules {
		parser.Inspect(r.expr, func(node parser.Node, path []parser.Node) error {
			selector, ok := node.(*parser.VectorSelector)
			if !ok || slices.ContainsFunc(selector.LabelMatchers, excludes) {
				return nil
			}
			back := r.offset + selector.OriginalOffset
			open := selector.Timestamp != nil || selector.OriginalOffsetExpr != nil
			for _, outer := range path {
				switch outer := outer.(type) {
				case *parser.MatrixSelector:
					back += outer.Range
					open = open || outer.RangeExpr != nil
				case *parser.SubqueryExpr:
					back += outer.Range + outer.OriginalOffset
					open = open || outer.Timestamp != nil || outer.RangeExpr != nil || outer.OriginalOffsetExpr != nil
				}
			}
			reach = max(reach, back)
			if open {
				reach = math.MaxInt64
			}
			return nil
		})
	}
	return reach
}
