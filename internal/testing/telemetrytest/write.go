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

	// The request is a protobuf WriteRequest with one TimeSeries (field 1) for each sample. A
	// TimeSeries has labels (1) and samples (2). A label has a name (1) and a value (2), and a
	// sample has a value (1) and a time (2).
	var request, series, field []byte
	for _, s := range samples {
		series = series[:0]
		for pair := range slices.Chunk(s.Labels, 2) {
			field = appendField(appendField(field[:0], 1, []byte(pair[0])), 2, []byte(pair[1]))
			series = appendField(series, 1, field)
		}

		field = protowire.AppendFixed64(protowire.AppendTag(field[:0], 1, protowire.Fixed64Type), math.Float64bits(s.Value))
		field = protowire.AppendVarint(protowire.AppendTag(field, 2, protowire.VarintType), uint64(s.At.UnixMilli()))
		request = appendField(request, 1, appendField(series, 2, field))
	}
	return snappy.Encode(nil, request)
}
