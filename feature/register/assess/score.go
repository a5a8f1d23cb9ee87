package assess

import (
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// standing is how a row counts in a score.
type standing uint8

const (
	// passed is a row that only leads to others: a supplier, its contract, another operation.
	passed standing = iota
	ready
	notReady
	unknown
	// missing is a link to a row that is gone or hidden.
	missing
)

// node is a row whose fields have been read, since many operations need the same rows.
type node struct {
	row      *book.Row
	standing standing
	needs    []*node
	expanded bool
	// walk is the last one that has reached it.
	walk    int
	blocker *registerv1.ReadinessBlocker
}

// scorer works out the readiness of operations, one after the other.
type scorer struct {
	graph graph
	nodes map[nodeKey]*node
	walk  int
	queue []*node
}

// nodeKey identifies a node. A row has two where one link makes it count for the score, and
// another only leads through it.
type nodeKey struct {
	id      book.ID
	counted bool
}

// node takes a nil row for a link that leads nowhere.
func (s *scorer) node(id nodeKey, r *book.Row) *node {
	if n := s.nodes[id]; n != nil && n.row == r {
		return n
	}
	n := &node{row: r, standing: unknown}
	switch {
	case r == nil:
		n.standing, n.expanded = missing, true
	case !id.counted:
		n.standing = passed
	case len(reasons(s.graph, r)) > 0:
		n.standing = notReady
	case isReady(s.graph, r):
		n.standing = ready
	}
	if s.nodes[id] == nil || r != nil {
		s.nodes[id] = n
	}
	return n
}

func (s *scorer) expand(n *node) {
	n.expanded = true
	for key, r := range s.graph.Needs(n.row) {
		n.needs = append(n.needs, s.node(nodeKey{r.ID, counts(key, r)}, r))
	}
	for _, id := range s.graph.Missing(n.row) {
		n.needs = append(n.needs, s.node(nodeKey{id, true}, nil))
	}
}

func (s *scorer) score(operation *book.Row) *registerv1.OperationReadiness {
	out := &registerv1.OperationReadiness{Operation: impact.Brief(operation)}
	var tally [missing + 1]uint32
	s.walk++
	s.queue = append(s.queue[:0], s.node(nodeKey{id: operation.ID}, operation))
	s.queue[0].walk = s.walk
	for i := 0; i < len(s.queue); i++ {
		n := s.queue[i]
		tally[n.standing]++
		if n.standing == notReady && len(out.GetBlockers()) < maxBlockers {
			if n.blocker == nil {
				n.blocker = blocker(s.graph, n.row)
			}
			out.Blockers = append(out.Blockers, n.blocker)
		}
		if n.standing == unknown && len(out.GetUnassessed()) < maxBlockers {
			out.Unassessed = append(out.Unassessed, impact.Brief(n.row))
		}
		if !n.expanded {
			s.expand(n)
		}
		for _, next := range n.needs {
			if next.walk != s.walk {
				next.walk = s.walk
				s.queue = append(s.queue, next)
			}
		}
	}
	out.Ready = tally[ready]
	out.NotReady = tally[notReady]
	out.Unknown = tally[unknown] + tally[missing]
	out.Missing = tally[missing]
	if known := tally[ready] + tally[notReady]; known > 0 {
		out.Percent = new(100 * tally[ready] / (known + out.GetUnknown()))
	}
	return out
}
