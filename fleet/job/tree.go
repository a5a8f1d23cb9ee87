package job

import (
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	jobv1 "warren/api/warren/job/v1"
)

// tree is the Merkle tree (RFC 6962) over a job's targets. Errors from tlog are ignored: it fails
// only if a hash cannot be read, and all hashes are in memory.
type tree struct {
	size   int64
	hashes []tlog.Hash
}

func newTree(targets []*jobv1.Target) (t tree) {
	for _, target := range targets {
		more, _ := tlog.StoredHashes(t.size, slices.Concat(target.GetNode(), target.GetSealed()), t)
		t.size++
		t.hashes = append(t.hashes, more...)
	}
	return t
}

// ReadHashes implements tlog.HashReader.
func (t tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	out := make([]tlog.Hash, len(indexes))
	for i, at := range indexes {
		out[i] = t.hashes[at]
	}
	return out, nil
}

// rootHash returns the hash of the whole tree, or nil if the tree is empty.
func (t tree) rootHash() []byte {
	if t.size == 0 {
		return nil
	}
	root, _ := tlog.TreeHash(t.size, t)
	return root[:]
}

func (t tree) inclusionProof(index int) (out [][]byte) {
	proof, _ := tlog.ProveRecord(t.size, int64(index), t)
	for _, hash := range proof {
		out = append(out, hash[:])
	}
	return out
}

// provesTarget reports whether an assignment proves that node is among the manifest's targets.
func provesTarget(m *jobv1.Manifest, a *jobv1.Assignment, node []byte) bool {
	var proof tlog.RecordProof
	for _, hash := range a.GetProof() {
		if len(hash) != tlog.HashSize {
			return false
		}
		proof = append(proof, tlog.Hash(hash))
	}

	leaf := tlog.RecordHash(slices.Concat(node, a.GetSealed()))
	return tlog.CheckRecord(proof, int64(m.GetTargetCount()), tlog.Hash(m.GetTargetsRoot()), int64(a.GetIndex()), leaf) == nil
}
