package mesh

import (
	"bytes"
	"slices"

	"warren/mesh/identity"
)

// ByID compares two node IDs bytewise, for sorting.
func ByID(a, b identity.NodeID) int { return bytes.Compare(a[:], b[:]) }

// Sorted sorts ids in place, and returns them without duplicates.
func Sorted(ids []identity.NodeID) []identity.NodeID {
	slices.SortFunc(ids, ByID)
	return slices.Compact(ids)
}

// Among reports whether a sorted slice contains id.
func Among(sorted []identity.NodeID, id identity.NodeID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, ByID)
	return found
}
