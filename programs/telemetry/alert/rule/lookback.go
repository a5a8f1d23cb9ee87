package rule

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Lookback returns how far back the file's rules read a metric, beyond the five minutes that any
// selector looks back. It returns the largest possible duration if an expression has no fixed
// limit, as with the @ modifier.
func (f *File) Lookback(metric string) (longest time.Duration) {
	excludes := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && !m.Matches(metric) }
	for _, r := range f.Rules {
		parser.Inspect(r.expr, func(node parser.Node, path []parser.Node) error {
			selector, ok := node.(*parser.VectorSelector)
			if !ok || slices.ContainsFunc(selector.LabelMatchers, excludes) {
				return nil
			}

			// Add up the offsets and ranges of the selector and of the expressions around it. An @
			// modifier, or a duration that is itself an expression, leaves the total unknown.
			lookback := r.queryOffset + selector.OriginalOffset
			unbounded := selector.Timestamp != nil || selector.OriginalOffsetExpr != nil
			for _, outer := range path {
				switch outer := outer.(type) {
				case *parser.MatrixSelector:
					lookback += outer.Range
					unbounded = unbounded || outer.RangeExpr != nil
				case *parser.SubqueryExpr:
					lookback += outer.Range + outer.OriginalOffset
					unbounded = unbounded || outer.Timestamp != nil || outer.RangeExpr != nil || outer.OriginalOffsetExpr != nil
				}
			}

			longest = max(longest, lookback)
			if unbounded {
				longest = math.MaxInt64
			}
			return nil
		})
	}
	return longest
}
