package source

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/internal/wire"
)

// The limits of reports.
const (
	// MaxReport is the maximum size of a report in bytes, before compression.
	MaxReport = 8 << 20
	// MaxSeries is the maximum number of series in one poll of one device. A poller reports how
	// many series it left out.
	MaxSeries = 10_000
	// MaxLabels is the maximum number of labels of one series.
	MaxLabels = 30
	// maxValues is the maximum number of fields and list entries in a report.
	maxValues = 300_000
)

// Encode marshals and compresses a report, to be queued in the outbox.
func Encode(r *agentlessv1.Report) ([]byte, error) {
	marshalled, err := proto.Marshal(r)
	if err != nil {
		return nil, err
	}
	if isTooLarge(marshalled) {
		return nil, errTooLarge
	}
	return s2.Encode(nil, marshalled), nil
}

var errTooLarge = errors.New("the report is too large")

// isTooLarge reports whether a marshalled report exceeds MaxReport or maxValues. It counts the
// values only if the report is long enough to hold too many.
func isTooLarge(marshalled []byte) bool {
	const minValueSize = 2 // bytes
	return len(marshalled) > MaxReport ||
		len(marshalled) > maxValues*minValueSize && wire.CountValues(marshalled, new(agentlessv1.Report).ProtoReflect().Descriptor()) > maxValues
}

// Decode returns the report in an outbox entry that Encode has made. The entry is untrusted input.
// Decode checks the report's size, but not its content.
func Decode(entry []byte) (*agentlessv1.Report, error) {
	if size, err := s2.DecodedLen(entry); err != nil || size > MaxReport {
		return nil, errors.New("the report is malformed or too large")
	}

	marshalled, err := s2.Decode(nil, entry)
	if err != nil {
		return nil, fmt.Errorf("the report is malformed: %w", err)
	}
	if isTooLarge(marshalled) {
		return nil, errTooLarge
	}

	r := &agentlessv1.Report{}
	return r, proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(marshalled, r)
}
