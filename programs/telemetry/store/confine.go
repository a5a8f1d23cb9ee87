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

// ownersPerSelector is the number of IDs that fit into the 16 KiB that VictoriaMetrics allows a
// query by default.
const ownersPerSelector = 200

// ownerPatterns returns regular expressions for the IDs of owners (machines and devices). included
// covers the owners that the reader may see and whose labels satisfy the matchers. excluded covers
// the other machines and sources, and is nil if they cannot be listed.
//
// A whole device set needs only one pattern, since all its IDs begin with its source's ID.
func (q *querier) ownerPatterns(matchers []*labels.Matcher) (included, excluded []string) {
	partition := func(ids []string, labelsByID map[string]labels.Labels) {
		for _, id := range ids {
			if q.scope.Has(id) && matchesAll(labelsByID[id], matchers) {
				included = append(included, id)
			} else {
				excluded = append(excluded, id)
			}
		}
	}
	partition(q.view.machineIDs, q.view.machineLabels)
	partition(q.view.devices.ids, q.view.devices.labels)

	deviceIDs, wholeSources, _ := q.matchDeviceSets(matchers)
	included = append(included, deviceIDs...)
	for _, source := range wholeSources {
		included = append(included, fmt.Sprintf("%s.{%d}", source, len(fleet.DeviceID(source, ""))-len(source)))
	}

	if len(wholeSources) < len(q.view.devices.setSources) && len(matchers) > 0 {
		excluded = nil // the list would have to name single devices
	} else if excluded == nil {
		excluded = []string{}
	}
	return included, excluded
}

// selectsOnlyBuiltIn reports whether the matchers select only warren's own metrics. The series of
// those metrics always have an owner, and their own labels never clash with the roster's labels.
func selectsOnlyBuiltIn(matchers []*labels.Matcher) bool {
	return slices.ContainsFunc(matchersOn(matchers, nameLabel), func(m *labels.Matcher) bool {
		names := acceptedValues(m)
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !strings.HasPrefix(name, "warren_") })
	})
}

// confineMatchers rewrites a selector's matchers for the remote storage, so that they select only
// series that the reader may see. The last matcher of the result is the one on the owners' IDs.
//
// The storage has the labels that a machine had when a sample was sent, so matchers on the roster's
// labels are replaced by IDs. revealsOldLabels is true if the answer could reveal such old labels.
// The selector is then also limited to the reader's customers.
func (q *querier) confineMatchers(matchers []*labels.Matcher, revealsOldLabels bool) []*labels.Matcher {
	var kept, ownerMatchers []*labels.Matcher
	for _, m := range matchers {
		if m.Name == nodeLabel || isRosterLabel(m.Name) && selectsOnlyBuiltIn(matchers) {
			ownerMatchers = append(ownerMatchers, m)
		} else {
			kept = append(kept, m)
			revealsOldLabels = revealsOldLabels || isRosterLabel(m.Name)
		}
	}

	included, excluded := q.ownerPatterns(ownerMatchers)
	if revealsOldLabels && q.scope.Confined() {
		kept = append(kept, regexpMatcher(labels.MatchRegexp, "customer", q.customerPatterns()))
	}
	// A reader who may not see everything gets only the listed owners. scope.All covers the
	// machines and the remote-written series, and readsAll also requires every device without an
	// agent.
	if !q.scope.All || !q.readsAll {
		return append(kept, regexpMatcher(labels.MatchRegexp, nodeLabel, included))
	}

	// The reader may see everything, so a long list of included owners can be replaced by a shorter
	// list of excluded ones. The empty pattern stands for the series without an owner.
	wantsOwnerless := matchesAll(labels.EmptyLabels(), ownerMatchers)
	if len(included) > ownersPerSelector && excluded != nil && len(excluded) < len(included) {
		// This also selects revoked machines, which checkAnswer removes from the answer.
		if !wantsOwnerless {
			excluded = append(excluded, "")
		}
		return append(kept, regexpMatcher(labels.MatchNotRegexp, nodeLabel, excluded))
	}
	if wantsOwnerless {
		included = append(included, "")
	}
	return append(kept, regexpMatcher(labels.MatchRegexp, nodeLabel, included))
}

// customerPatterns returns regular expressions for the customers of the reader's machines, and an
// empty one for series without a customer.
func (q *querier) customerPatterns() []string {
	found := map[string]bool{"": true}
	// Device sets need no visit, because a source and its devices have the same customer.
	for _, id := range slices.Concat(q.view.machineIDs, q.view.devices.ids) {
		if q.scope.Has(id) {
			found[regexp.QuoteMeta(q.view.Machine(id).GetCustomer())] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// confineExpr confines every selector of expr to the reader's scope, in place. It returns false if
// the controller has to evaluate expr itself, for example because expr could forge the labels by
// which answers are checked, or would become too long.
func (q *querier) confineExpr(expr parser.Expr) bool {
	var selectors []*parser.VectorSelector
	var forgesLabels, revealsOldLabels bool
	noteWrittenLabel := func(label parser.Expr) {
		name, isLiteral := label.(*parser.StringLiteral)
		forgesLabels = forgesLabels || !isLiteral || isRosterLabel(name.Val)
	}
	mayBeOutdated := func(label string) bool { return label != nodeLabel && isRosterLabel(label) }

	// Collect the selectors, and check for two risks. The expression forges labels if it can put
	// values of its own choice into the roster's labels. It reveals old labels if its result can
	// depend on the names, sites or customers that machines had when their samples were sent.
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.VectorSelector:
			selectors = append(selectors, n)
		case *parser.AggregateExpr:
			if n.Op == parser.COUNT_VALUES {
				noteWrittenLabel(n.Param)
			}
			revealsOldLabels = revealsOldLabels || n.Without || slices.ContainsFunc(n.Grouping, mayBeOutdated)
		case *parser.BinaryExpr:
			if m := n.VectorMatching; m != nil {
				forgesLabels = forgesLabels || slices.ContainsFunc(m.Include, isRosterLabel)
				revealsOldLabels = revealsOldLabels || slices.ContainsFunc(m.MatchingLabels, func(l string) bool { return m.On && mayBeOutdated(l) || !m.On && isRosterLabel(l) })
			}
		case *parser.Call:
			switch n.Func.Name {
			case "label_replace", "label_join":
				noteWrittenLabel(n.Args[1])
				revealsOldLabels = true
			case "absent", "absent_over_time": // their results have the labels that the selector names
				forgesLabels = true
			}
		}
		return nil
	})
	if forgesLabels || len(selectors) == 0 {
		return false
	}

	size := 0
	for _, s := range selectors {
		if s.Anchored || s.Smoothed { // a remote storage may not know these modifiers
			return false
		}

		// In the remote storage, remote-written series look the same as recorded series. This
		// reader may see the first kind but not the second.
		if q.scope.All && !q.readsAll && !selectsOnlyBuiltIn(s.LabelMatchers) {
			return false
		}

		// The metric name moves into the braces, where no PromQL dialect takes it for a keyword.
		s.Name, s.LabelMatchers = "", q.confineMatchers(s.LabelMatchers, revealsOldLabels)
		if size += len(s.LabelMatchers[len(s.LabelMatchers)-1].Value); size > maxRemoteQuery {
			return false
		}
	}
	return true
}

// keepsLabel reports whether a label of the series that expr selects is present in all its results.
func keepsLabel(expr parser.Expr, label string) bool {
	switch e := expr.(type) {
	case *parser.VectorSelector, *parser.MatrixSelector:
		return true
	case *parser.ParenExpr:
		return keepsLabel(e.Expr, label)
	case *parser.SubqueryExpr:
		return keepsLabel(e.Expr, label)
	case *parser.UnaryExpr:
		return keepsLabel(e.Expr, label)
	case *parser.AggregateExpr:
		// topk and bottomk keep all labels. Other aggregations keep a label if "by" names it, or if
		// "without" does not.
		return keepsLabel(e.Expr, label) && (e.Op == parser.TOPK || e.Op == parser.BOTTOMK || slices.Contains(e.Grouping, label) != e.Without)
	case *parser.Call:
		return e.Type() == parser.ValueTypeVector && slices.ContainsFunc(e.Args, func(arg parser.Expr) bool { return keepsLabel(arg, label) })
	case *parser.BinaryExpr:
		left := keepsLabel(e.LHS, label)
		right := keepsLabel(e.RHS, label)
		matching := e.VectorMatching
		switch {
		case matching == nil: // one side is a scalar
			return left || right
		case e.Op == parser.LOR:
			return left && right
		case matching.Card == parser.CardOneToMany:
			return right
		}
		// A one-to-one match keeps a label only if "on" names it, or if "ignoring" does not.
		return left && (matching.Card != parser.CardOneToOne || slices.Contains(matching.MatchingLabels, label) == matching.On)
	}
	return false
}

// dropsName reports whether the results of expr have no metric name in PromQL. VictoriaMetrics'
// dialect, MetricsQL, keeps the name in more cases.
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
		// Arithmetic and comparisons with "bool" drop the name. Other operators keep the name of
		// the side whose series they return.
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
