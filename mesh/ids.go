package mesh

import (
	"bytes"
	"slices"

	"warren/mesh/identity"
)

// ByID orders NodeIDs.
func ByID(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) }

// Sorted sorts ids in place, and gives them without repetitions.
func Sorted(ids []identity.NodeID) []identity.NodeID {
	slices.SortFunc(ids, ByID)
	return slices.Compact(ids)
}

// Among tells whether id is one of the sorted ones.
func Among(sorted []identity.NodeID, id identity.NodeID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, ByID)
	return found
}
