package calls

import (
	"bytes"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// rowsPerChunk is how many rows of a long list one goroutine encodes.
const rowsPerChunk = 100

// encodeAnswer returns an answer as JSON. Encoding takes most of the time of a call that returns a
// long list. So if the answer's first field is such a list, its rows are encoded in parallel, and
// removed from answer.
func encodeAnswer(answer proto.Message) ([]byte, error) {
	options := protojson.MarshalOptions{EmitDefaultValues: true}
	m := answer.ProtoReflect()
	fields := m.Descriptor().Fields()
	if fields.Len() == 0 || !isLongList(m, fields.Get(0)) {
		return options.Marshal(answer)
	}

	list := m.Mutable(fields.Get(0)).List()
	chunks := make([][]byte, (list.Len()+rowsPerChunk-1)/rowsPerChunk)
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range chunks {
		group.Go(func() (err error) {
			chunks[i], err = encodeRows(options, list, i*rowsPerChunk, min((i+1)*rowsPerChunk, list.Len()))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	// Encode the answer with an empty list, and insert the rows. The list is the first field, so
	// the first "[" opens it.
	list.Truncate(0)
	withoutRows, err := options.Marshal(answer)
	insertAt := bytes.IndexByte(withoutRows, '[') + 1
	return bytes.Join(slices.Concat([][]byte{withoutRows[:insertAt]}, chunks, [][]byte{withoutRows[insertAt:]}), nil), err
}

func isLongList(m protoreflect.Message, field protoreflect.FieldDescriptor) bool {
	return field.IsList() && field.Message() != nil && m.Get(field).List().Len() > rowsPerChunk
}

// encodeRows encodes the rows in the range [from, to). It puts a comma before each row except row
// 0.
func encodeRows(options protojson.MarshalOptions, list protoreflect.List, from, to int) (text []byte, err error) {
	for i := from; i < to && err == nil; i++ {
		if i > 0 {
			text = append(text, ',')
		}
		text, err = options.MarshalAppend(text, list.Get(i).Message().Interface())
	}
	return text, err
}
