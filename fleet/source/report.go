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
	// MaxReport is in bytes before compression.
	MaxReport = 8 << 20
	// MaxSeries bounds one poll of one device. A poller reports what it leaves out.
	MaxSeries = 10_000
	// MaxLabels bounds the labels of one series.
	MaxLabels = 30
	// maxValues bounds the fields and list entries of a report.
	maxValues = 300_000
)

// Encode makes a report an entry of the outbox.
func Encode(r *agentlessv1.Report) ([]byte, error) {
	plain, err := proto.Marshal(r)
	if err != nil {
		return nil, err
	}
	if tooLarge(plain) {
		return nil, errTooLarge
	}
	return s2.Encode(nil, plain), nil
}

var errTooLarge = errors.New("the report is too large")

func tooLarge(plain []byte) bool {
	const smallestValue = 2 // bytes
	return len(plain) > MaxReport ||
		len(plain) > maxValues*smallestValue && wire.CountValues(plain, new(agentlessv1.Report).ProtoReflect().Descriptor()) > maxValues
}

// Decode reads an entry from a poller that need not be honest. It checks only the size.
func Decode(entry []byte) (*agentlessv1.Report, error) {
	if size, err := s2.DecodedLen(entry); err != nil || size > MaxReport {
		return nil, errors.New("the report is malformed or too large")
	}
	plain, err := s2.Decode(nil, entry)
	if err != nil {
		return nil, fmt.Errorf("the report is malformed: %w", err)
	}
	if tooLarge(plain) {
		return nil, errTooLarge
	}
	r := &agentlessv1.Report{}
	return r, proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(plain, r)
}
