package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// CountValues counts the fields and list entries, up to the first malformed field.
func CountValues(body []byte, schema protoreflect.MessageDescriptor) (count int) {
	for ; len(body) > 0; count++ {
		number, kind, size := protowire.ConsumeField(body)
		if size < 0 {
			break
		}
		if f := schema.Fields().ByNumber(number); f != nil && f.Message() != nil && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(body)
			inner, _ := protowire.ConsumeBytes(body[tag:])
			count += CountValues(inner, f.Message())
		}
		body = body[size:]
	}
	return count
}
