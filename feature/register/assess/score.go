package assess

import (
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// standing says how a row counts in an operation's score.
type standing uint8

const (
	// uncounted is for a row that only leads to others: a supplier, its contract, another operation.
	uncounted standing = iota
	ready
	notReady
	unknown
	// missing is for a link to a row that is removed or hidden.
	missing
)

// scoreNode is a row in the graph of needs. It caches what was read from the row's fields, since many
// operations need the same rows.
type scoreNode struct {
	row      *book.Row
	standing standing
	// needs is filled once expanded is set.
	needs    []*scoreNode
	expanded bool
	// lastWalk is the number of the last walk that has reached this node.
	lastWalk int
	// blocker is made when the first score lists this row.
	blocker *registerv1.ReadinessBlocker
}

// scorer works out the readiness of operations, with one breadth-first walk for each.
type scorer struct {
	graph graph
	nodes map[nodeKey]*scoreNode
	// walk is the number of the current walk, and queue has the nodes that it has reached.
	walk  int
	queue []*scoreNode
}

// nodeKey identifies a scoreNode. A row has two nodes if one link makes it count for the score, and
// another link only leads through it.
type nodeKey struct {
	id      book.ID
	counted bool
}

// nodeFor returns the node of a row, and makes it if necessary. r is nil for a link that leads
// nowhere. The node of such a link does not replace the node of a row that other links reach.
func (s *scorer) nodeFor(key nodeKey, r *book.Row) *scoreNode {
	if n := s.nodes[key]; n != nil && n.row == r {
		return n
	}
	n := &scoreNode{row: r, standing: unknown}
	switch {
	case r == nil:
		n.standing = missing
		n.expanded = true
	case !key.counted:
		n.standing = uncounted
	case len(notReadyReasons(s.graph, r)) > 0:
		n.standing = notReady
	case isReady(s.graph, r):
		n.standing = ready
	}
	if s.nodes[key] == nil || r != nil {
		s.nodes[key] = n
	}
	return n
}

// expand fills n.needs.
func (s *scorer) expand(n *scoreNode) {
	n.expanded = true
	for field, r := range s.graph.Needs(n.row) {
		n.needs = append(n.needs, s.nodeFor(nodeKey{id: r.ID, counted: countsForScore(field, r)}, r))
	}
	for _, id := range s.graph.Missing(n.row) {
		n.needs = append(n.needs, s.nodeFor(nodeKey{id: id, counted: true}, nil))
	}
}

// score returns the readiness of an operation. It has no percentage while nothing that the operation
// needs is known to be ready or not ready.
func (s *scorer) score(operation *book.Row) *registerv1.OperationReadiness {
	result := &registerv1.OperationReadiness{Operation: impact.Brief(operation)}
	var byStanding [missing + 1]uint32
	s.walk++
	start := s.nodeFor(nodeKey{id: operation.ID}, operation)
	start.lastWalk = s.walk
	s.queue = append(s.queue[:0], start)
	for i := 0; i < len(s.queue); i++ {
		n := s.queue[i]
		byStanding[n.standing]++
		if n.standing == notReady && len(result.GetBlockers()) < maxBlockers {
			if n.blocker == nil {
				n.blocker = describeBlocker(s.graph, n.row)
			}
			result.Blockers = append(result.Blockers, n.blocker)
		}
		if n.standing == unknown && len(result.GetUnassessed()) < maxBlockers {
			result.Unassessed = append(result.Unassessed, impact.Brief(n.row))
		}
		if !n.expanded {
			s.expand(n)
		}
		for _, next := range n.needs {
			if next.lastWalk != s.walk {
				next.lastWalk = s.walk
				s.queue = append(s.queue, next)
			}
		}
	}
	result.Ready = byStanding[ready]
	result.NotReady = byStanding[notReady]
	result.Unknown = byStanding[unknown] + byStanding[missing]
	result.Missing = byStanding[missing]
	if known := result.GetReady() + result.GetNotReady(); known > 0 {
		result.Percent = new(100 * result.GetReady() / (known + result.GetUnknown()))
	}
	return result
}
