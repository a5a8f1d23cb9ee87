package assess

import (
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// rowStatus says how a row counts in an operation's score.
type rowStatus uint8

const (
	// uncounted marks a row that only leads to other rows, such as a vendor, a contract or another
	// operation.
	uncounted rowStatus = iota
	ready
	notReady
	unknown
	// missing marks a link to a row that is removed or hidden.
	missing
)

// scoreNode is a row in the graph of needs. It caches the results of reading the row's fields,
// since many operations need the same rows.
type scoreNode struct {
	row    *book.Row
	status rowStatus
	// needs is valid once expanded is set.
	needs    []*scoreNode
	expanded bool
	// lastWalk is the number of the last walk that has reached this node.
	lastWalk int
	// blocker caches the result of describeBlocker. It is nil until a score lists this row.
	blocker *registerv1.ReadinessBlocker
}

// scorer works out the readiness of operations, with one breadth-first walk for each.
type scorer struct {
	graph graph
	nodes map[nodeKey]*scoreNode
	// currentWalk is the number of the current walk, and queue holds the nodes that this walk has
	// reached.
	currentWalk int
	queue       []*scoreNode
}

// nodeKey identifies a scoreNode. A row has two nodes if one link to it makes it count for the
// score, and another link to it does not.
type nodeKey struct {
	id      book.ID
	counted bool
}

// nodeFor returns the node of a row, and makes the node if necessary. r is nil for a link to a
// removed or hidden row. The node for such a link never replaces a cached node, because other links
// may reach a row with the same ID.
func (s *scorer) nodeFor(key nodeKey, r *book.Row) *scoreNode {
	if n := s.nodes[key]; n != nil && n.row == r {
		return n
	}

	n := &scoreNode{row: r, status: unknown}
	switch {
	case r == nil:
		n.status = missing
		n.expanded = true
	case !key.counted:
		n.status = uncounted
	case len(notReadyReasons(s.graph, r)) > 0:
		n.status = notReady
	case isReady(s.graph, r):
		n.status = ready
	}

	if s.nodes[key] == nil || r != nil {
		s.nodes[key] = n
	}
	return n
}

// expandNode fills in n.needs.
func (s *scorer) expandNode(n *scoreNode) {
	n.expanded = true
	for field, r := range s.graph.Needs(n.row) {
		n.needs = append(n.needs, s.nodeFor(nodeKey{id: r.ID, counted: countsForScore(field, r)}, r))
	}
	for _, id := range s.graph.MissingNeeds(n.row) {
		n.needs = append(n.needs, s.nodeFor(nodeKey{id: id, counted: true}, nil))
	}
}

// scoreOperation returns the readiness of an operation. The result has no percentage unless at
// least one row that the operation needs is known to be ready or not ready.
func (s *scorer) scoreOperation(operation *book.Row) *registerv1.OperationReadiness {
	result := &registerv1.OperationReadiness{Operation: impact.Brief(operation)}
	var countByStatus [missing + 1]uint32

	s.currentWalk++
	start := s.nodeFor(nodeKey{id: operation.ID}, operation)
	start.lastWalk = s.currentWalk
	s.queue = append(s.queue[:0], start)

	for i := 0; i < len(s.queue); i++ {
		n := s.queue[i]
		countByStatus[n.status]++
		if n.status == notReady && len(result.GetBlockers()) < maxBlockers {
			if n.blocker == nil {
				n.blocker = describeBlocker(s.graph, n.row)
			}
			result.Blockers = append(result.Blockers, n.blocker)
		}
		if n.status == unknown && len(result.GetUnassessed()) < maxBlockers {
			result.Unassessed = append(result.Unassessed, impact.Brief(n.row))
		}

		if !n.expanded {
			s.expandNode(n)
		}
		for _, next := range n.needs {
			if next.lastWalk != s.currentWalk {
				next.lastWalk = s.currentWalk
				s.queue = append(s.queue, next)
			}
		}
	}

	result.Ready = countByStatus[ready]
	result.NotReady = countByStatus[notReady]
	result.Unknown = countByStatus[unknown] + countByStatus[missing]
	result.Missing = countByStatus[missing]
	if known := result.GetReady() + result.GetNotReady(); known > 0 {
		result.Percent = new(100 * result.GetReady() / (known + result.GetUnknown()))
	}
	return result
}
