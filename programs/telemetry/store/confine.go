package store

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet"
)

// ownersPerSelector fit into the 16 KiB that VictoriaMetrics allows a query by default.
const ownersPerSelector = 200

// patterns gives regular expressions for the IDs of the owners that the reader may see and that
// have some labels, and for those of the other machines and sources. A device set
// takes one pattern, since all its IDs begin with its source's.
// out is nil where the others cannot be listed.
func (q *querier) patterns(matchers []*labels.Matcher) (in, out []string) {
	sort := func(ids []string, labelsOf map[string]labels.Labels) {
		for _, id := range ids {
			if q.scope.Has(id) && matches(labelsOf[id], matchers) {
				in = append(in, id)
			} else {
				out = append(out, id)
			}
		}
	}
	sort(q.view.ids, q.view.labels)
	sort(q.view.devices.ids, q.view.devices.labels)
	named, whole, _ := q.matchDeviceSets(matchers)
	in = append(in, named...)
	for _, source := range whole {
		in = append(in, fmt.Sprintf("%s.{%d}", source, len(fleet.DeviceID(source, ""))-len(source)))
	}
	if len(whole) < len(q.view.devices.sources) && len(matchers) > 0 {
		out = nil // it would have to name single devices
	} else if out == nil {
		out = []string{}
	}
	return in, out
}

// ours reports whether a selector names only warren's own metrics. Their series always have an owner,
// and no labels of their own that the roster gives too.
func ours(matchers []*labels.Matcher) bool {
	return slices.ContainsFunc(on(matchers, nameLabel), func(m *labels.Matcher) bool {
		names := valuesOf(m)
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !strings.HasPrefix(name, "warren_") })
	})
}

// confine returns the matchers with which the remote storage selects what the reader asks for and may see.
// The storage has the labels that a machine had when a sample was sent, so matchers on the roster's
// labels are replaced by IDs. formerLabels is true if the answer could reveal such old labels.
func (q *querier) confine(matchers []*labels.Matcher, formerLabels bool) []*labels.Matcher {
	var kept, ofOwner []*labels.Matcher
	for _, m := range matchers {
		if m.Name == nodeLabel || fromRoster(m.Name) && ours(matchers) {
			ofOwner = append(ofOwner, m)
		} else {
			kept = append(kept, m)
			formerLabels = formerLabels || fromRoster(m.Name)
		}
	}
	in, out := q.patterns(ofOwner)
	if formerLabels && q.scope.Confined() {
		kept = append(kept, oneOf(labels.MatchRegexp, "customer", q.customers()))
	}
	if !q.scope.All || !q.readsAll {
		return append(kept, oneOf(labels.MatchRegexp, nodeLabel, in))
	}
	ownerless := matches(labels.EmptyLabels(), ofOwner)
	if len(in) > ownersPerSelector && out != nil && len(out) < len(in) {
		// This also selects revoked machines, which check removes from the answer.
		if !ownerless {
			out = append(out, "")
		}
		return append(kept, oneOf(labels.MatchNotRegexp, nodeLabel, out))
	}
	if ownerless {
		in = append(in, "")
	}
	return append(kept, oneOf(labels.MatchRegexp, nodeLabel, in))
}

// customers gives patterns for the customers of the reader's machines, and for none.
func (q *querier) customers() []string {
	found := map[string]bool{"": true}
	for _, id := range slices.Concat(q.view.ids, q.view.devices.ids) { // a source has its devices' customer
		if q.scope.Has(id) {
			found[regexp.QuoteMeta(q.view.Machine(id).GetCustomer())] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// rewrite confines every selector of an expression. It gives false if the controller has to evaluate
// the expression: if the expression can forge labels by which answers are checked, or is too long.
func (q *querier) rewrite(expr parser.Expr) bool {
	var selectors []*parser.VectorSelector
	var forges, formerLabels bool
	writes := func(label parser.Expr) {
		name, plain := label.(*parser.StringLiteral)
		forges = forges || !plain || fromRoster(name.Val)
	}
	other := func(label string) bool { return label != nodeLabel && fromRoster(label) }
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.VectorSelector:
			selectors = append(selectors, n)
		case *parser.AggregateExpr:
			if n.Op == parser.COUNT_VALUES {
				writes(n.Param)
			}
			formerLabels = formerLabels || n.Without || slices.ContainsFunc(n.Grouping, other)
		case *parser.BinaryExpr:
			if m := n.VectorMatching; m != nil {
				forges = forges || slices.ContainsFunc(m.Include, fromRoster)
				formerLabels = formerLabels || slices.ContainsFunc(m.MatchingLabels, func(l string) bool { return m.On && other(l) || !m.On && fromRoster(l) })
			}
		case *parser.Call:
			switch n.Func.Name {
			case "label_replace", "label_join":
				writes(n.Args[1])
				formerLabels = true
			case "absent", "absent_over_time": // they give the labels that the selector names
				forges = true
			}
		}
		return nil
	})
	if forges || len(selectors) == 0 {
		return false
	}
	size := 0
	for _, s := range selectors {
		if s.Anchored || s.Smoothed { // a remote storage may not know these modifiers
			return false
		}
		// In the remote storage, remote-written series cannot be told from recorded ones.
		if q.scope.All && !q.readsAll && !ours(s.LabelMatchers) {
			return false
		}
		// The name moves into the braces, where no dialect takes it for a keyword.
		s.Name, s.LabelMatchers = "", q.confine(s.LabelMatchers, formerLabels)
		if size += len(s.LabelMatchers[len(s.LabelMatchers)-1].Value); size > maxRemoteQuery {
			return false
		}
	}
	return true
}

// keeps reports whether all results of an expression have a label if the series that it selects do.
func keeps(expr parser.Expr, label string) bool {
	switch e := expr.(type) {
	case *parser.VectorSelector, *parser.MatrixSelector:
		return true
	case *parser.ParenExpr:
		return keeps(e.Expr, label)
	case *parser.SubqueryExpr:
		return keeps(e.Expr, label)
	case *parser.UnaryExpr:
		return keeps(e.Expr, label)
	case *parser.AggregateExpr:
		return keeps(e.Expr, label) && (e.Op == parser.TOPK || e.Op == parser.BOTTOMK || slices.Contains(e.Grouping, label) != e.Without)
	case *parser.Call:
		return e.Type() == parser.ValueTypeVector && slices.ContainsFunc(e.Args, func(arg parser.Expr) bool { return keeps(arg, label) })
	case *parser.BinaryExpr:
		left := keeps(e.LHS, label)
		right := keeps(e.RHS, label)
		m := e.VectorMatching
		switch {
		case m == nil: // one side is a scalar
			return left || right
		case e.Op == parser.LOR:
			return left && right
		case m.Card == parser.CardOneToMany:
			return right
		}
		return left && (m.Card != parser.CardOneToOne || slices.Contains(m.MatchingLabels, label) == m.On)
	}
	return false
}

// dropsName reports whether PromQL's results have no metric name. MetricsQL keeps it more often.
func dropsName(expr parser.Expr) bool {
	switch e := expr.(type) {
	case *parser.ParenExpr:
		return dropsName(e.Expr)
	case *parser.Call:
		if slices.Contains([]string{"last_over_time", "first_over_time", "sort", "sort_desc"}, e.Func.Name) {
			return dropsName(e.Args[0])
		}
		return !strings.HasPrefix(e.Func.Name, "label_")
	case *parser.SubqueryExpr:
		return dropsName(e.Expr)
	case *parser.AggregateExpr:
		return (e.Op == parser.TOPK || e.Op == parser.BOTTOMK) && dropsName(e.Expr)
	case *parser.BinaryExpr:
		switch {
		case e.ReturnBool, !e.Op.IsComparisonOperator() && !e.Op.IsSetOperator():
			return true
		case e.Op == parser.LOR:
			return dropsName(e.LHS) && dropsName(e.RHS)
		case e.LHS.Type() == parser.ValueTypeScalar, e.VectorMatching != nil && e.VectorMatching.Card == parser.CardOneToMany:
			return dropsName(e.RHS)
		}
		return dropsName(e.LHS)
	}
	return false
}
