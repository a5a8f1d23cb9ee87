package job

import (
	"bytes"
	"compress/flate"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

const (
	// packThreshold is the number of targets without an agent from which a job stores their leaves
	// compressed. Smaller jobs gain little from that.
	packThreshold = 1000
	// maxLeaf is the largest size of such a target's encoded leaf, in bytes.
	maxLeaf = 384
)

// packLeaves compresses the leaves (entries in a job's list of targets) of devices without an agent
// with DEFLATE (RFC 1951). The Node field can be derived, and is left out. Since the leaves share
// poller and source, about 20 bytes remain of each.
func packLeaves(leaves []*jobv1.Target) []byte {
	bare := &jobv1.SignedJob{Targets: make([]*jobv1.Target, len(leaves))}
	for i, leaf := range leaves {
		bare.Targets[i] = &jobv1.Target{Sealed: leaf.GetSealed()}
	}

	// Nothing here fails: the message has only bytes, and the buffer is in memory.
	encoded, _ := proto.Marshal(bare)
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression)
	_, _ = w.Write(encoded)
	_ = w.Close()
	return out.Bytes()
}

// unpackLeaves reverses packLeaves. It accepts at most maxTargets leaves.
func unpackLeaves(packed []byte, maxTargets int) ([]*jobv1.Target, error) {
	if len(packed) == 0 {
		return nil, nil
	}

	limit := int64(maxTargets) * maxLeaf
	encoded, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), limit))
	var leaves []*jobv1.Target
	// Decode leaf by leaf, since megabytes of empty leaves would take a hundred times their size in
	// memory.
	for len(encoded) > 0 && err == nil && len(leaves) < maxTargets {
		_, _, size := protowire.ConsumeField(encoded)
		wrapper := &jobv1.SignedJob{}
		p := &jobv1.Polled{}
		isOneLeaf := size >= 0 && proto.Unmarshal(encoded[:size], wrapper) == nil && len(wrapper.GetTargets()) == 1
		if !isOneLeaf || proto.Unmarshal(wrapper.GetTargets()[0].GetSealed(), p) != nil {
			break
		}

		id := TargetOf(p)
		leaves = append(leaves, &jobv1.Target{Node: id[:], Sealed: wrapper.GetTargets()[0].GetSealed()})
		encoded = encoded[size:]
	}

	if err != nil || len(encoded) > 0 {
		return nil, invalidf("the packed targets are damaged")
	}
	return leaves, nil
}
