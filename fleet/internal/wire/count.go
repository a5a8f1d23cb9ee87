package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// CountValues returns the number of fields and list entries in an encoded message, including those
// of nested messages. It stops at the first malformed field.
func CountValues(body []byte, schema protoreflect.MessageDescriptor) (count int) {
	for ; len(body) > 0; count++ {
		number, wireType, size := protowire.ConsumeField(body)
		if size < 0 {
			break
		}

		if f := schema.Fields().ByNumber(number); f != nil && f.Message() != nil && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(body)
			inner, _ := protowire.ConsumeBytes(body[tagSize:])
			count += CountValues(inner, f.Message())
		}
		body = body[size:]
	}
	return count
}
