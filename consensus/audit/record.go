package audit

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

const (
	// MaxRecord bounds the canonical bytes of a record.
	MaxRecord = 16 << 10
	// MaxText limits each text in a record, in bytes. Longer texts are truncated.
	MaxText = 1024

	maxParties = 32
	maxValues  = 32
)

// ErrRecord means that the bytes are not the canonical encoding of a valid record.
var ErrRecord = errors.New("audit record not acceptable")

// Encode returns the canonical protobuf encoding of r: fields in order of number, zero values
// omitted. The Merkle tree hashes these bytes, so they are written by hand, because the output of a
// library could change with its version.
func Encode(r *warrenv1.AuditRecord) []byte {
	var b []byte
	b = appendNumber(b, 1, r.GetSequence())
	b = appendNumber(b, 2, uint64(r.GetTime()))
	b = appendNumber(b, 3, r.GetRevision())
	b = appendNumber(b, 4, uint64(r.GetAct()))

	for _, p := range r.GetActors() {
		b = appendMessage(b, 5, encodeParty(p))
	}
	if r.GetTarget() != nil {
		b = appendMessage(b, 6, encodeParty(r.GetTarget()))
	}
	for _, v := range r.GetBefore() {
		b = appendMessage(b, 7, encodeValue(v))
	}
	for _, v := range r.GetAfter() {
		b = appendMessage(b, 8, encodeValue(v))
	}

	b = appendText(b, 9, r.GetReason())
	b = appendText(b, 10, string(r.GetStatement()))
	if r.GetNote() != nil {
		b = appendMessage(b, 11, encodeStatement(r.GetNote()))
	}
	b = appendNumber(b, 12, r.GetMissing())
	return appendNumber(b, 13, protowire.EncodeBool(r.GetAnew()))
}

func encodeParty(p *warrenv1.AuditParty) []byte {
	b := appendNumber(nil, 1, uint64(p.GetKind()))
	b = appendText(b, 2, string(p.GetId()))
	return appendText(b, 3, p.GetName())
}

func encodeValue(v *warrenv1.AuditValue) []byte {
	return appendText(appendText(nil, 1, v.GetName()), 2, v.GetValue())
}

func encodeStatement(s *warrenv1.Statement) []byte {
	b := appendText(appendText(nil, 1, s.GetType()), 2, string(s.GetPayload()))
	for _, sig := range s.GetSignatures() {
		b = appendMessage(b, 3, appendText(appendText(nil, 1, string(sig.GetKey())), 2, string(sig.GetSignature())))
	}
	return b
}

func appendNumber(b []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendText(b []byte, field protowire.Number, v string) []byte {
	if v == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func appendMessage(b []byte, field protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

// Decode parses a record, and accepts only the encoding that Encode writes. Errors wrap ErrRecord.
func Decode(raw []byte) (*warrenv1.AuditRecord, error) {
	if len(raw) > MaxRecord {
		return nil, fmt.Errorf("%w: %d bytes, over %d", ErrRecord, len(raw), MaxRecord)
	}

	r := &warrenv1.AuditRecord{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 8}).Unmarshal(raw, r); err != nil {
		return nil, errors.Join(ErrRecord, err)
	}

	switch {
	case len(r.GetActors()) > maxParties || len(r.GetBefore()) > maxValues || len(r.GetAfter()) > maxValues:
		return nil, fmt.Errorf("%w: %d actors, %d and %d values", ErrRecord, len(r.GetActors()), len(r.GetBefore()), len(r.GetAfter()))
	case r.GetAct() <= 0 || warrenv1.AuditAct_name[int32(r.GetAct())] == "":
		return nil, fmt.Errorf("%w: act %d", ErrRecord, r.GetAct())
	case !bytes.Equal(Encode(r), raw):
		return nil, fmt.Errorf("%w: not its canonical bytes", ErrRecord)
	}
	return r, nil
}

// Cut truncates s to MaxText bytes, ending with an ellipsis if it was longer.
func Cut(s string) string {
	if len(s) <= MaxText {
		return s
	}

	end := MaxText - len("…")
	for end > 0 && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + "…"
}
