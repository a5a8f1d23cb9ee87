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
	// packFrom is how many devices without an agent a job has for their leaves to be packed.
	// Older members read smaller jobs.
	packFrom = 1000
	// maxLeaf bounds an encoded leaf of such a device, in bytes.
	maxLeaf = 384
)

// pack compresses the leaves of devices without an agent with DEFLATE (RFC 1951). Their
// nodes follow from the rest, and are left out. Since they share poller and source, about
// 20 bytes remain of each.
func pack(leaves []*jobv1.Target) []byte {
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

// unpack undoes pack, for a job with at most so many targets.
func unpack(packed []byte, targets int) ([]*jobv1.Target, error) {
	if len(packed) == 0 {
		return nil, nil
	}
	most := int64(targets) * maxLeaf
	encoded, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), most))
	var leaves []*jobv1.Target
	// One by one, since megabytes of empty leaves would take a hundred times their size.
	for len(encoded) > 0 && err == nil && len(leaves) < targets {
		_, _, size := protowire.ConsumeField(encoded)
		one := &jobv1.SignedJob{}
		p := &jobv1.Polled{}
		if size < 0 || proto.Unmarshal(encoded[:size], one) != nil || len(one.GetTargets()) != 1 || proto.Unmarshal(one.GetTargets()[0].GetSealed(), p) != nil {
			break
		}
		id := TargetOf(p)
		leaves = append(leaves, &jobv1.Target{Node: id[:], Sealed: one.GetTargets()[0].GetSealed()})
		encoded = encoded[size:]
	}
	if err != nil || len(encoded) > 0 {
		return nil, invalid("the packed targets are damaged")
	}
	return leaves, nil
}
