package calls

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"warren/internal/nesting"
	"warren/internal/textfile"
	"warren/node/fault"
)

const (
	// MaxBody limits a request, in bytes.
	MaxBody = 1 << 20
	// MaxNesting limits how deep its objects and lists are nested.
	MaxNesting = nesting.MaxDepth
)

// CheckNesting refuses JSON that is nested too deeply, before anything parses it.
func CheckNesting(body []byte) error {
	if nesting.CheckJSON(body, math.MaxInt) != nil {
		return fault.New(fault.Invalid, "the JSON is nested deeper than %d levels", MaxNesting).Try("the form in warren api schema")
	}
	return nil
}

// CheckNoBatch refuses a list of MCP messages, which would run at once and count as one call.
func CheckNoBatch(message []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(message), []byte("[")) {
		return fault.New(fault.Invalid, "the MCP server takes no batch of messages").Try("each message by itself")
	}
	return nil
}

// descriptor returns the call's schema. Importing a generated package registers it, and a test looks each one up.
func (c Call) descriptor() protoreflect.MethodDescriptor {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(c.Method())
	return found.(protoreflect.MethodDescriptor)
}

func newMessage(schema protoreflect.MessageDescriptor) proto.Message {
	found, _ := protoregistry.GlobalTypes.FindMessageByName(schema.FullName()) // registered with its file
	return found.New().Interface()
}

// Decode reads the JSON of a request strictly. The keys in own are not the schema's: their values are
// decoded into the pointers there. An empty body is an empty request.
func (c Call) Decode(body []byte, own map[string]any) (proto.Message, error) {
	body = bytes.TrimSpace(textfile.ByMark(body))
	req := newMessage(c.descriptor().Input())
	if len(body) == 0 {
		return req, nil
	}

	rest, err := takeKeys(body, own)
	if err == nil {
		err = protojson.Unmarshal(rest, req)
	}
	if err != nil {
		// The position is left out, since it is not one in the caller's text.
		cause := regexp.MustCompile(`^proto:.(syntax error )?\(line \d+:\d+\): `).ReplaceAllString(err.Error(), "")
		return nil, fault.New(fault.Invalid, "the request cannot be read, so nothing was done: %.200s", cause).Try("the keys that warren api schema lists for %s", c.Procedure)
	}
	return req, nil
}

// takeKeys decodes some keys of a JSON object into their pointers, and returns the object without them.
func takeKeys(object []byte, into map[string]any) ([]byte, error) {
	in := json.NewDecoder(bytes.NewReader(object))
	if open, err := in.Token(); err != nil || open != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}

	var taken []string
	var rest [][]byte
	for in.More() {
		token, err := in.Token()
		if err != nil {
			return nil, err
		}
		key, _ := token.(string) // an object's keys are strings
		var value json.RawMessage
		if err := in.Decode(&value); err != nil {
			return nil, err
		}

		quotedKey, _ := json.Marshal(key) // never fails for a string
		switch pointer, isOwn := into[key]; {
		case !isOwn:
			rest = append(rest, slices.Concat(quotedKey, []byte(":"), value))
		case slices.Contains(taken, key):
			return nil, errors.New(string(quotedKey) + " is given twice")
		case decodeValue(value, pointer) != nil:
			return nil, fmt.Errorf("%s cannot be %.40s", quotedKey, value)
		default:
			taken = append(taken, key)
		}
	}

	if _, err := in.Token(); err != nil {
		return nil, errors.New("its JSON is cut off")
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is text after its JSON object")
	}
	return slices.Concat([]byte("{"), bytes.Join(rest, []byte(",")), []byte("}")), nil
}

// decodeValue reads a number as the schema's own keys are read, which also take "1" and 1.0.
func decodeValue(value []byte, into any) error {
	number, isNumber := into.(*uint32)
	if !isNumber || string(value) == "null" {
		return json.Unmarshal(value, into)
	}
	var read wrapperspb.UInt32Value
	err := protojson.Unmarshal(value, &read)
	*number = read.GetValue()
	return err
}
