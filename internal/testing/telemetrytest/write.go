package telemetrytest

import (
	"math"
	"slices"
	"time"

	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/encoding/protowire"
)

// Sample is one sample of a remote write.
type Sample struct {
	// Labels holds each label's name followed by its value, sorted by name.
	Labels []string
	At     time.Time
	Value  float64
}

// EncodeWrite returns the body of a request in the Prometheus remote write protocol 1.0.
func EncodeWrite(samples ...Sample) []byte {
	appendField := func(b []byte, n protowire.Number, v []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
	}

	// The request is a protobuf WriteRequest with one TimeSeries for each sample.
	var request, series, b []byte
	for _, s := range samples {
		series = series[:0]
		for pair := range slices.Chunk(s.Labels, 2) {
			b = appendField(appendField(b[:0], 1, []byte(pair[0])), 2, []byte(pair[1]))
			series = appendField(series, 1, b)
		}

		b = protowire.AppendFixed64(protowire.AppendTag(b[:0], 1, protowire.Fixed64Type), math.Float64bits(s.Value))
		b = protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.VarintType), uint64(s.At.UnixMilli()))
		request = appendField(request, 1, appendField(series, 2, b))
	}
	return snappy.Encode(nil, request)
}
