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

// rowsPerPart is how many rows of a long list one goroutine encodes.
const rowsPerPart = 100

// encode returns an answer as JSON. Encoding takes most of the time of a long list, so the rows of one
// that is the answer's first field are taken out of the answer, and encoded on all cores.
func encode(answer proto.Message) ([]byte, error) {
	options := protojson.MarshalOptions{EmitDefaultValues: true}
	m := answer.ProtoReflect()
	fields := m.Descriptor().Fields()
	if fields.Len() == 0 || !isLongList(m, fields.Get(0)) {
		return options.Marshal(answer)
	}

	list := m.Mutable(fields.Get(0)).List()
	parts := make([][]byte, (list.Len()+rowsPerPart-1)/rowsPerPart)
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range parts {
		group.Go(func() (err error) {
			parts[i], err = encodeRows(options, list, i*rowsPerPart, min((i+1)*rowsPerPart, list.Len()))
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	list.Truncate(0)
	withoutRows, err := options.Marshal(answer)
	endOfList := bytes.IndexByte(withoutRows, '[') + 1
	return bytes.Join(slices.Concat([][]byte{withoutRows[:endOfList]}, parts, [][]byte{withoutRows[endOfList:]}), nil), err
}

func isLongList(m protoreflect.Message, field protoreflect.FieldDescriptor) bool {
	return field.IsList() && field.Message() != nil && m.Get(field).List().Len() > rowsPerPart
}

// encodeRows encodes the rows from one position up to another. Each but the list's first follows a comma.
func encodeRows(options protojson.MarshalOptions, list protoreflect.List, from, to int) (text []byte, err error) {
	for i := from; i < to && err == nil; i++ {
		if i > 0 {
			text = append(text, ',')
		}
		text, err = options.MarshalAppend(text, list.Get(i).Message().Interface())
	}
	return text, err
}
