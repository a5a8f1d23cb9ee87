package job

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// ReplaceInScope returns a copy of a scope that names successor wherever it named old. scope may
// be nil.
func ReplaceInScope(scope *jobv1.Scope, old, successor identity.NodeID) *jobv1.Scope {
	scope = proto.CloneOf(scope)
	for i, node := range scope.GetNodes() {
		if bytes.Equal(node, old[:]) {
			scope.Nodes[i] = successor[:]
		}
	}
	return scope
}
