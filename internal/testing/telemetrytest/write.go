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
	// Labels are names and values in turn, sorted by name.
	Labels []string
	At     time.Time
	Value  float64
}

// EncodeWrite makes the body of a request of remote write 1.0.
func EncodeWrite(samples ...Sample) []byte {
	field := func(b []byte, n protowire.Number, v []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
	}
	var request, series, b []byte
	for _, s := range samples {
		series = series[:0]
		for pair := range slices.Chunk(s.Labels, 2) {
			b = field(field(b[:0], 1, []byte(pair[0])), 2, []byte(pair[1]))
			series = field(series, 1, b)
		}
		b = protowire.AppendFixed64(protowire.AppendTag(b[:0], 1, protowire.Fixed64Type), math.Float64bits(s.Value))
		b = protowire.AppendVarint(protowire.AppendTag(b, 2, protowire.VarintType), uint64(s.At.UnixMilli()))
		request = field(request, 1, field(series, 2, b))
	}
	return snappy.Encode(nil, request)
}
