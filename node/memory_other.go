//go:build !linux && !windows

package node

// idleGCPercent is the GOGC value of an idle node.
const idleGCPercent = 5

// binaryPages does nothing on this OS, which is left to evict the unused pages of warren's binary.
type binaryPages struct{}

func findBinaryPages() binaryPages { return binaryPages{} }

func (binaryPages) evict() {}
